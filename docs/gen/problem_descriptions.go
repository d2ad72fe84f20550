package gen

// problemDescriptions has an entry for each code of status.ProblemKinds.
var problemDescriptions = map[string]problemDescription{
	"kernel_differs": {
		meaning: "The director can't write the IPVS table, or its rules for source NAT or firewall marks.",
		reason:  "{1 step} of {1} failed: {-A -t 192.0.2.10:80 -s twos}: no such scheduler or persistence engine in this kernel: {twos}",
	},
	"kernel_unreadable": {
		meaning: "The status lacks weights and connections, because reading the IPVS table failed.",
		reason:  "read the IPVS table: the IPVS table kept changing while it was read",
	},
	"loop_stuck": {
		meaning: "A part of the daemon has not responded for 10 s: `director`, `checker` or `addresses`.",
		args:    []any{"checker"},
	},
	"job_crashed": {
		meaning: "A [background job](security.md#what-a-crash-can-stop) has hit a bug; `about` is its name. Balancing continues. " +
			"The problem ends 90 s after the last panic.",
		args:   []any{"dashboard"},
		reason: "{runtime error: index out of range}",
	},
	"table_stale": {
		meaning: "The director has not compared the IPVS table with the desired one for 15 s.",
	},
	"state_not_saved": {
		meaning: "Writing to the state directory fails or hangs, so a restart could lose drains. " +
			"Commands still take effect, with a warning. The director repeats the write until it succeeds. " +
			"The event journal and [unconfirmed or refused configurations](apply.md) aren't covered.",
		reason: "the disk does not respond",
	},
	"file_refused": {
		meaning: "The configuration was [refused or rolled back](apply.md), or a rollback was refused.",
		reason:  `{/etc/ipvsd/ipvsd.toml:4}: unknown key {"sheduler"}; did you mean {"scheduler"?}`,
	},
	"no_holder": {
		meaning: "No director is active for a group of VIPs.",
		args:    []any{"default"},
		reason:  "only {1} of {3} directors are connected, not the majority",
	},
	"director_lost": {
		meaning: "Another director is unreachable, or is in `join` but was never seen.",
		args:    []any{"lb2", "dead"},
		reason:  "can't connect: {no route to host}",
	},
	"director_stopped": {
		meaning: "ipvsd was stopped on another director, which left the cluster cleanly.",
		args:    []any{"lb2"},
	},
	"director_degraded": {
		meaning: "A `[[cluster.track]]` fails on a director.",
		args:    []any{"lb2"},
		reason:  "{haproxy} isn't running {}(it can't be active)",
	},
	"files_differ": {
		meaning: "Another director's configuration differs in parts that must be equal.",
		args:    []any{"lb2"},
	},
	"names_differ": {
		meaning: "The configurations differ only in real servers' names, so one name may mean two servers.",
		args:    []any{"lb2"},
	},
	"hash_tables_differ": {
		meaning: "With `holders = \"all\"`, another director may pick a different real server for the same client.",
		args:    []any{"lb2"},
	},
	"lists_differ": {
		meaning: "[Discovery](discovery.md) has given another director a different list for more than three minutes.",
		args:    []any{"lb2"},
	},
	"cannot_take_over": {
		meaning: "Another director is active, and this one has a hard fault.",
		args:    []any{"default"},
		reason:  "interface {eth0} has no carrier",
	},
	"would_not_serve": {
		meaning: "A director [lacks something that another one " +
			"serves](cluster.md#prove-a-standby-before-you-need-it), or its clients failed after a failover.",
		args:   []any{"lb2", "default"},
		reason: "{web}: no real server is up; {lb1} is ready to serve it",
	},
	"sync_fails": {
		meaning: "Connections are not copied between the directors, although `[cluster.sync]` is enabled.",
		reason:  "there is no interface {eth1} for multicast",
	},
	"cluster": {
		meaning: "The directors can't join each other properly, or a part of connection sync fails. " +
			"[`kind`](#fields-for-programs) says which.",
		reason: "the director at {192.0.2.4:7946} uses a different cluster key: give both the same [cluster] key_file",
	},
	"more_problems": {
		meaning: "Another director has more problems than it sends.",
		args:    []any{12},
	},
	"shadow_unreadable": {
		meaning: "[The shadow](shadow.md) can't read the IPVS table, so it compares nothing.",
		reason:  "read the IPVS table: not permitted: changing IPVS needs root or CAP_NET_ADMIN",
	},
	"shadow_differs": {
		meaning: "The IPVS table differs from the one that the shadow would write.",
		args:    []any{"{2 differences}"},
	},
	"doctor": {
		meaning: "The director's own run of [`ipvsd doctor`](doctor.md) found something that stops clients. " +
			"The finding has the fix.",
		reason: "{net.ipv4.ip_forward}: is {0}, but should be {1}; otherwise the director drops the replies of real servers with nat",
	},
	"gateway_stays": {
		meaning: "The cluster has real servers with `nat`, but moves [no gateway address](forwarding.md#nat) for them.",
		reason: "{10.0.0.0/24}: the real servers with nat in this subnet have no VIP as their gateway; " +
			"after a failover, their replies still go to this director, and all clients fail",
	},
	"address_conflict": {
		meaning: "Another machine answers ARP or neighbor solicitations for a VIP that this director has.",
		args:    []any{"192.0.2.10/32"},
		reason:  "{192.0.2.11 (52:54:00:12:34:56)}",
	},
	"address_missing": {
		meaning: "This director can't add a VIP, or no director is active for it.",
		args:    []any{"192.0.2.10/32"},
		reason:  "no director holds it: only {1} of {3} directors are connected, not the majority",
	},
	"address_error": {
		meaning: "A VIP is not missing, but something else fails, such as its route or gratuitous ARP.",
		args:    []any{"192.0.2.10/32", "added"},
		reason: `add the route {"default via 198.51.100.1"}: the gateway is in no subnet of this machine; give the VIP ` +
			"a prefix length that includes it, or add onlink to the route",
	},
	"not_serving": {
		meaning: "Neither a real server nor a fallback takes new clients of a virtual service. The kernel refuses them by ICMP; " +
			"where that doesn't arrive, they get no answer.",
		args:   []any{"web"},
		reason: "no real server is up",
	},
	"on_fallback": {
		meaning: "Too few real servers are usable, so new clients get the `fallback`.",
		args:    []any{"web"},
		reason:  "no real server is up",
	},
	"clients_fail": {
		meaning: "The checks pass, but [clients' connections fail](#when-clients-count-as-failing). The fix names the likely cause.",
		args:    []any{"web"},
		reason:  "their connections to {192.0.2.10:80} are refused by {web1 (192.0.2.11:80)}",
	},
	"not_cut": {
		meaning: "A real server on the director's own machine was taken out, but [keeps connections](drain.md#how-connections-are-cut). " +
			"With `exclusive`, two servers may get writes.",
		args:   []any{"db"},
		reason: "the kernel can't cut {5 connections} to {192.0.2.11:5432} on this machine: {operation not supported}",
	},
	"all_fail_open": {
		meaning: "No real server passes its check, and [`fail_open`](pool.md) keeps them in service.",
		args:    []any{"web"},
		reason:  "fail_open: {4} of {4} real servers fail and are kept in service, for {9m0s} more at most",
	},
	"fail_open": {
		meaning: "Many real servers fail their checks at once, and `fail_open` keeps them in service.",
		args:    []any{"web"},
		reason:  "fail_open: {3} of {4} real servers fail and are kept in service, for {9m0s} more at most",
	},
	"discovery_fails": {
		meaning: "A [source of real servers](discovery.md#when-the-source-fails) gives no usable list. The last good one stays in use.",
		args:    []any{"web", "{dns web.example.org}"},
		reason:  "the list is empty; still in use: {2 real servers}",
	},
	"discovery_vanished": {
		meaning: "More than half of the real servers left a source's list at once, which may be a fault of the source.",
		args:    []any{"web", 3, 4, "{file /run/ipvsd/web.json}"},
	},
	"discovery_refused": {
		meaning: "An entry in a source's list can't be used, or the source itself reports a problem.",
		args:    []any{"web", "{file /run/ipvsd/web.json}"},
		reason:  "{192.0.2.20:80} is the fallback of {web}; to make it a real server too, add it to the configuration file",
	},
	"real_down": {
		meaning: "A real server fails its health check. With `exclusive`, that is not reported.",
		args:    []any{"web", "{web1 (192.0.2.11:80)}"},
		reason:  "{connection refused}",
	},
	"real_down_here": {
		meaning: "With `holders = \"all\"`, a real server fails its check on this director and passes it on others.",
		args:    []any{"web", "{web1 (192.0.2.11:80)}"},
		reason:  "{no route to host}; up on {lb2}, so the path from this director is at fault",
	},
	"real_no_account": {
		meaning: "A MySQL or MariaDB server [has lost its account for the director's address](databases.md#error-1130-host-is-not-allowed-to-connect), " +
			"but another one of its tier still has one.",
		args:   []any{"{db}", "{db2 (192.0.2.12:3306)}"},
		reason: "it answers this director with MySQL error 1130, unlike another server",
	},
	"real_rejects_director": {
		meaning: "A database serves although it [has no account for the director's address](databases.md#error-1130-host-is-not-allowed-to-connect), " +
			"unlike another one of its tier.",
		args: []any{"{db}", "{db2 (192.0.2.12:3306)}"},
	},
	"real_flaps": {
		meaning: "A real server went down too often, so [`damping`](pool.md) keeps it out.",
		args: []any{
			"web", "{web1 (192.0.2.11:80)}",
			"flapping: more than {5} failures within {10m0s}, out until it is stable for {10m0s} ({3m20s} left)",
		},
	},
	"real_lacks_vip": {
		meaning: "A real server with `dr` [doesn't answer at the VIP](pool.md#a-server-without-the-vip).",
		args:    []any{"web", "{web1 (192.0.2.11:80)}", "{192.0.2.10}"},
		reason:  "it is suspended, so other servers get its clients",
	},
	"real_unknown": {
		meaning: "The first check of a real server has not ended, or the director can't run it.",
		args:    []any{"web", "{web1 (192.0.2.11:80)}"},
	},
	"checks_void": {
		meaning: "A check has had only [void results](checks.md#void-checks) for 45 s. Its last verdict stays.",
		args:    []any{"web", "{2 real servers}"},
		reason:  "its source {192.0.2.5} is not an address of this director",
	},
	"check_overdue": {
		meaning: "The last result of a check is older than `interval` + 2 × `timeout` + 5 s.",
		args:    []any{"web", "{web1 (192.0.2.11:80)}"},
	},
	"on_trial": {
		meaning: "The running configuration is [rolled back](apply.md#how-a-trial-ends) unless you confirm it.",
		reason:  "{root} applied it; it is rolled back at {12:05:00}",
	},
	"doctor_findings": {
		meaning: "The director's own run of `ipvsd doctor` has findings, but none that stops clients.",
		args:    []any{"{2 findings}"},
	},
	"certificate_expires": {
		meaning: "A real server's certificate has expired, or has less than 14 days and less than a quarter of its lifetime left.",
		args:    []any{"{web-tls}", "{web1 (192.0.2.11:443)}", "expires soon"},
		reason:  "valid until {2027-01-10 12:00}",
	},
	"witnesses_silent": {
		meaning: "A takeover [needs a witness](cluster.md#who-may-be-active-quorum), and none in `witnesses` has answered for 8 s.",
		reason:  "no answer from {192.0.2.1}",
	},
	"gateway_silent": {
		meaning: "The same as `witnesses_silent`, if `witnesses` is not set.",
		reason:  "no answer from {192.0.2.1}",
	},
	"required_hook_failed": {
		meaning: "The last run of the hook `active` has failed, and `[cluster.hooks]` has `required = true`.",
		args:    []any{"active"},
		reason:  "{group default}: {exit status 1}",
	},
	"hook_failed": {
		meaning: "The last run of a hook [has failed](notices.md#when-a-hook-or-a-notification-fails).",
		args:    []any{"reload"},
		reason:  "file: {exit status 1}",
	},
	"notification_failed": {
		meaning: "The last mail or webhook request [has failed](notices.md#when-a-hook-or-a-notification-fails).",
		args:    []any{"webhook"},
		reason:  "the server answers {502 Bad Gateway}",
	},
	"task_failed": {
		meaning: "The director continues without [a task](#tasks) whose last attempt has failed.",
		args:    []any{"maintenance_dir"},
		reason:  "{open /run/maintenance: permission denied}",
	},
	"problems_unknown": {
		meaning: "Another director is alive, but didn't answer in time.",
		args:    []any{"lb2"},
	},
}
