package keepalived

// unsupported are keywords that are not converted. A word that ends in * matches
// all keywords with this prefix.
type unsupported struct {
	words string
	text  string // what the operator can do instead, or "" if ipvsd does not need the setting
}

// differs begins a text about a difference that needs no action on most machines.
const differs = "note: "

// Texts about settings whose loss can cause an outage.
const (
	noVirtualMAC = "ipvsd has no virtual MAC: a VIP gets the MAC address of the active director, so neighbors that ignore " +
		"gratuitous ARP or have a static entry lose it in a failover; check those, and everything that uses keepalived's interface " +
		"(dev, firewall rules, sysctls, scripts)"
	fixedARP = differs + "ipvsd sends gratuitous ARP several times in the first 4 s and then every 60 s; " +
		"test a failover if a switch or router needs it later, more often or more slowly"
	silentLonger = "ipvsd fails over sooner when adverts stop; if your machines or network can pause for longer, " +
		"write profile = \"relaxed\" in [cluster]"
	noPolling = "ipvsd relies on the kernel's carrier; if the driver reports none, write a [[cluster.track]] with gateway"
)

const (
	noScripts = "ipvsd runs programs as its own user"
	asRouted  = "checks follow the routing table; write source = \"ADDRESS\" in [virtual.check], " +
		"or path = \"vip\" in [virtual.check] to check through the VIP, as clients connect"
)

// Keywords of each block that are converted; see
// docs/migrating-from-keepalived.md.
const (
	globalKept = "lvs_flush_on_stop lvs_sync_daemon lvs_timeouts default_interface notification_email notification_email_from smtp_server smtp_alert smtp_alert_checker smtp_alert_vrrp rs_init_notifies " +
		"nftables_ipvs nftables_ipvs_start_fwmark"
	instanceKept = "interface priority advert_int nopreempt preempt preempt_delay unicast_src_ip mcast_src_ip unicast_peer virtual_ipaddress " +
		"virtual_ipaddress_excluded track_interface track_script track_process notify notify_master notify_backup notify_fault notify_stop " +
		"authentication lvs_sync_daemon_interface virtual_routes virtual_rules smtp_alert"
	syncKept    = "group track_interface track_script track_process notify notify_master notify_backup notify_fault notify_stop smtp_alert"
	scriptKept  = "script interval timeout weight rise fall user"
	processKept = "process weight full_command"
	virtualKept = "quorum hysteresis lvs_sched lb_algo lvs_method lb_kind protocol persistence_timeout persistence_granularity persistence_engine ops " +
		"flag-1 flag-2 flag-3 sh-port sh-fallback mh-port mh-fallback snmp_name virtualhost delay_loop connect_timeout retry delay_before_retry weight " +
		"inhibit_on_failure ip_family sorry_server sorry_server_lvs_method quorum_up quorum_down alpha smtp_alert real_server"
	realKept  = "weight lvs_method lb_kind uthreshold lthreshold inhibit_on_failure virtualhost delay_loop connect_timeout retry delay_before_retry notify_up notify_down alpha smtp_alert "
	urlKept   = "path digest status_code virtualhost regex regex_options"
	checkKept = "bindto connect_ip connect_port connect_timeout retry nb_get_retry delay_before_retry delay_loop url virtualhost helo_name host type name " +
		"payload require_reply min_reply_length max_reply_length misc_path misc_timeout alpha"
)

var topWords = []unsupported{
	{"static_ipaddress static_routes static_rules track_group", "keepalived removes these when it stops, and ipvsd doesn't add them; " +
		"move them to the machine's network configuration first"},
	{"track_file vrrp_track_file", "write a [[cluster.track]] with file"},
	{"bfd_instance", "ipvsd has no BFD; it detects a failed director by its own messages; for a gateway write a [[cluster.track]]"},
	{"net_namespace net_namespace_ipvs namespace_with_ipsets", "start ipvsd in the network namespace: NetworkNamespacePath= in its systemd unit"},
	{"garp_group", fixedARP},
	{"linkbeat_interfaces linkbeat_use_polling", noPolling},
	{"interface_up_down_delays", differs + "ipvsd doesn't wait when an interface loses its carrier, so a short loss causes a failover"},
	{"instance", differs + "if several keepalived processes run on this machine, import all their files together; " +
		"one ipvsd serves them all"},
	{"use_pid_dir child_wait_time", ""},
}

const sslKept = "certificate key"

var sslWords = []unsupported{
	{"ca", "keepalived verifies no certificate with it; to verify them write ca_file and verify in [virtual.check]"},
	{"password", "ipvsd can't read an encrypted key; decrypt it with openssl pkey, and name that file in client_key"},
}

var globalWords = []unsupported{
	{"snmp_* enable_snmp_* enable_traps", "ipvsd has no SNMP; its metrics are at /metrics"},
	{"enable_dbus dbus_*", "ipvsd has no D-Bus; use \"ipvsd status --json\" or its metrics"},
	{"*notify_fifo* notify_fifo* vrrp_notify_fifo* lvs_notify_fifo* fifo_*", "ipvsd has no notify FIFO; write programs to [hooks] for changes of real servers and virtual services, and to [cluster.hooks] for changes of the director's role"},
	{"startup_script* shutdown_script*", "write it as ExecStartPre=+PROGRAM or ExecStopPost=+PROGRAM to a drop-in of ipvsd's systemd unit"},
	{"reload_time_file reload_repeat reload_file", "ipvsd reloads on SIGHUP, or by itself with autoreload = true in [director]"},
	{"net_namespace* namespace_with_ipsets", "start ipvsd in the network namespace: NetworkNamespacePath= in its systemd unit"},
	{"vmac_*", noVirtualMAC},
	{"vrrp_garp_* vrrp_gna_*", fixedARP},
	{"vrrp_down_timer_adverts", silentLonger},
	{"linkbeat_use_polling", noPolling},
	{"vrrp_startup_delay", "ipvsd has no startup delay; if the network needs time after a boot, " +
		"write ExecStartPre=/bin/sleep SECONDS to a drop-in of its systemd unit"},
	{"vrrp_priority vrrp_rt_priority vrrp_no_swap", differs + "ipvsd runs with normal CPU priority; on a busy machine write Nice= and " +
		"MemorySwapMax=0 to a drop-in of its systemd unit, or profile = \"relaxed\" in [cluster]"},
	{"script_user", differs + noScripts + ", which must be able to run them and to read their files"},
	{"router_id lvs_id smtp_helo_name smtp_connect_timeout no_email_faults no_checker_emails enable_script_security lvs_flush " +
		"lvs_netlink_* process_monitor_* checker_log_all_failures nftables nftables_priority nftables_counters nftables_ifindex " +
		"nftables_ipvs_priority " +
		"dynamic_interfaces reload_check_config checker_priority bfd_* max_auto_priority min_auto_priority_delay checker_no_swap " +
		"checker_cpu_affinity checker_rt_priority checker_rlimit_* process_name* checker_process_name use_symlink_paths tmp_config_directory " +
		"config_save_dir umask data_use_instance random_seed json_version include_check vrrp_* log_unknown_vrids disable_local_igmp", ""},
}

var instanceWords = []unsupported{
	{"no_accept", "ipvsd can't block packets to the VIPs; the active director accepts them"},
	{"track_file", "write a [[cluster.track]] with file"},
	{"track_bfd", "ipvsd has no BFD; write a [[cluster.track]] with gateway"},
	{"use_vmac* vmac_xmit_base use_ipvlan", noVirtualMAC},
	{"vrf", differs + "directors communicate in the VRF of their address in join, and a VIP is in the VRF of its interface; " +
		"real servers in a VRF need a rule, see docs/addresses.md"},
	{"garp_*", fixedARP},
	{"down_timer_adverts", silentLonger},
	{"linkbeat_use_polling", noPolling},
	{"dont_track_primary", "a director gives up a VIP whose interface has no carrier; " +
		"if that is a direct cable between the directors, put the VIP on a different interface"},
	{"lvs_sync_daemon_inteface", "keepalived 2.2 ignores this old spelling; did you mean lvs_sync_daemon_interface?"},
	{"notify_deleted", "ipvsd runs no hook when a reload removes VIPs, except for reload in [hooks]"},
	{"notify_master_rx_lower_pri", "[cluster.hooks] has active, standby, fault and stop only"},
	{"notify_priority_changes", "ipvsd has no notify FIFO"},
	{"state virtual_router_id version strict_mode native_ipv6 accept mcast_dst_ip unicast_ttl check_unicast_src unicast_fault_no_peer " +
		"old_unicast_checksum skip_check_adv_addr lower_prio_no_advert higher_prio_send_advert kernel_rx_buf_size debug " +
		"track_src_ip promote_secondaries global_tracking sync_group_tracking_weight", ""},
}

var scriptWords = []unsupported{
	{"init_fail", differs + "ipvsd ignores the script until its first result, " +
		"so a starting director may be active until the script fails"},
}

var processWords = []unsupported{
	{"quorum quorum_max param_match", "for ipvsd one process of that name is enough"},
	{"delay fork_delay terminate_delay", "ipvsd looks for the process every second; write rise and fall to delay a change"},
}

var virtualWords = []unsupported{
	{"omega", "ipvsd runs no program of [virtual.hooks] when it stops; write it as ExecStopPost=+PROGRAM to a drop-in of its systemd unit"},
	{"sorry_server_inhibit", "ipvsd adds and removes the fallback instead of setting its weight to 0"},
	{"bind_if bindto bind_port fwmark", asRouted},
	{"ha_suspend warmup nat_mask log_all_failures", ""},
}

var realWords = []unsupported{
	{"BFD_CHECK", "ipvsd has no BFD"},
	{"FILE_CHECK", "write a [[virtual.check]] with type = \"file\"; its file has a word such as \"50%\" or \"drain\", not keepalived's number"},
	{"snmp_name warmup log_all_failures", ""},
}

var checkWords = []unsupported{
	{"bind_if bind_port fwmark", asRouted},
	{"misc_dynamic", "write dynamic_weight = true in [virtual.check], " +
		"and weight = 100 in its real servers to get the same weights as with keepalived"},
	{"user", noScripts},
	{"warmup log_all_failures http_protocol fast_recovery enable_sni tls_compliant", ""},
}

var urlWords = []unsupported{
	{"regex_no_match", "ipvsd can't check that a pattern is missing in the answer; the pattern isn't imported"},
	{"regex_min_offset regex_max_offset", "ipvsd compares the whole answer"},
	{"regex_stack tls_compliant", ""},
}
