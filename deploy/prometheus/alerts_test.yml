# promtool test rules alerts_test.yml: each alert of alerts.yml, when it doesn't fire
# yet and when it does. Samples are 15 s apart; "0x4" is 0 and four more of it.
# Labels are the whole set that an alert has: its texts can name no other.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  # IpvsdDirectorDown: of two directors, the second stops
  - interval: 15s
    input_series:
      - {series: 'up{job="ipvsd-web",instance="lb1"}', values: '1x40'}
      - {series: 'up{job="ipvsd-web",instance="lb2"}', values: '1x10 0x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdDirectorDown",alertstate="firing"}', eval_time: 3m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdDirectorDown",alertstate="firing"}', eval_time: 5m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdDirectorDown",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb2"}', value: 1}]}
  # IpvsdAllDirectorsDown: one of two directors has stopped, then the other; a single director stops
  - interval: 15s
    input_series:
      - {series: 'up{job="ipvsd-web",instance="lb1"}', values: '1x20 0x30'}
      - {series: 'up{job="ipvsd-web",instance="lb2"}', values: '0x50'}
      - {series: 'up{job="ipvsd-mail",instance="lb3"}', values: '1x20 0x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdAllDirectorsDown",alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdAllDirectorsDown",alertstate="firing"}', eval_time: 7m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdAllDirectorsDown",alertstate="firing",severity="critical",job="ipvsd-web"}', value: 1}, {labels: 'ALERTS{alertname="IpvsdAllDirectorsDown",alertstate="firing",severity="critical",job="ipvsd-mail"}', value: 1}]}
  # A pair whose standby runs no daemon: a move of 45 s, then no daemon at all, beside a healthy pair and a healthy cluster
  - interval: 15s
    input_series:
      - {series: 'up{job="ipvsd-web",instance="lb1",standby_daemon="stopped"}', values: '1x20 0x39'}
      - {series: 'up{job="ipvsd-web",instance="lb2",standby_daemon="stopped"}', values: '0x23 1x16 0x19'}
      - {series: 'up{job="ipvsd-mail",instance="lb3",standby_daemon="stopped"}', values: '1x60'}
      - {series: 'up{job="ipvsd-mail",instance="lb4",standby_daemon="stopped"}', values: '0x60'}
      - {series: 'up{job="ipvsd-dns",instance="lb5"}', values: '1x60'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[10m])', eval_time: 10m, exp_samples: []}
      - {expr: 'ALERTS', eval_time: 12m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdAllDirectorsDown",alertstate="firing",severity="critical",job="ipvsd-web",standby_daemon="stopped"}', value: 1}]}
  # IpvsdNoDirectorScraped: another job is there, a director only at first
  - interval: 15s
    input_series:
      - {series: 'up{job="node",instance="lb1"}', values: '1x60'}
      - {series: 'up{job="ipvsd-web",instance="lb1"}', values: '1x10 stale'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdNoDirectorScraped",alertstate="firing"}', eval_time: 7m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdNoDirectorScraped",alertstate="firing"}', eval_time: 9m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdNoDirectorScraped",alertstate="firing",severity="warning"}', value: 1}]}
  # IpvsdRestartsOften: two starts anew, then a third
  - interval: 15s
    input_series:
      - {series: 'process_start_time_seconds{job="ipvsd-web",instance="lb1"}', values: '1000x10 1300x10 1600x10 1900x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdRestartsOften",alertstate="firing"}', eval_time: 8m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRestartsOften",alertstate="firing"}', eval_time: 9m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdRestartsOften",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdNotReady: a start takes a minute, the next doesn't end
  - interval: 15s
    input_series:
      - {series: 'ipvsd_ready{job="ipvsd-web",instance="lb1"}', values: '0x4 1x10 0x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdNotReady",alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdNotReady",alertstate="firing"}', eval_time: 8m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdNotReady",alertstate="firing"}', eval_time: 9m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdNotReady",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdKernelNotAsWanted: as wanted, then no more; the other director never
  - interval: 15s
    input_series:
      - {series: 'ipvsd_kernel_synced_timestamp_seconds{job="ipvsd-web",instance="lb1"}', values: '0+15x10 150x30'}
      - {series: 'ipvsd_kernel_programmed{job="ipvsd-web",instance="lb1"}', values: '1x40'}
      - {series: 'ipvsd_kernel_programmed{job="ipvsd-web",instance="lb2"}', values: '1x20 0x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdKernelNotAsWanted",alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdKernelNotAsWanted",alertstate="firing"}', eval_time: 5m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdKernelNotAsWanted",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb1"}', value: 1}]}
      - {expr: 'ALERTS{alertname="IpvsdKernelNotAsWanted",alertstate="firing"}', eval_time: 7m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdKernelNotAsWanted",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb1"}', value: 1}, {labels: 'ALERTS{alertname="IpvsdKernelNotAsWanted",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb2"}', value: 1}]}
  # IpvsdKernelDriftRepeats: wiped once; then changed again and again
  - interval: 15s
    input_series:
      - {series: 'ipvsd_kernel_drift_total{job="ipvsd-web",instance="lb1",kind="real_changed"}', values: '0x4 1x4 2x4 3x10'}
      - {series: 'ipvsd_kernel_drift_total{job="ipvsd-web",instance="lb1",kind="real_missing"}', values: '0x4 10x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdKernelDriftRepeats",alertstate="firing"}', eval_time: 2m30s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdKernelDriftRepeats",alertstate="firing"}', eval_time: 4m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdKernelDriftRepeats",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",kind="real_changed"}', value: 1}]}
  # IpvsdReloadRefused: refused, then mended within a minute; then refused
  - interval: 15s
    input_series:
      - {series: 'ipvsd_config_last_reload_successful{job="ipvsd-web",instance="lb1"}', values: '1x4 0x2 1x10 0x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdReloadRefused",alertstate="firing"}', eval_time: 2m30s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdReloadRefused",alertstate="firing"}', eval_time: 6m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdReloadRefused",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdAddressMissing: missing for 30 s, then for good
  - interval: 15s
    input_series:
      - {series: 'ipvsd_address_present{job="ipvsd-web",instance="lb1",address="192.0.2.105",interface="eth0"}', values: '1x4 0x2 1x10 0x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdAddressMissing",alertstate="firing"}', eval_time: 2m30s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdAddressMissing",alertstate="firing"}', eval_time: 6m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdAddressMissing",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb1",address="192.0.2.105",interface="eth0"}', value: 1}]}
  # IpvsdAddressConflict: for one scrape, then for long
  - interval: 15s
    input_series:
      - {series: 'ipvsd_address_conflict{job="ipvsd-web",instance="lb1",address="192.0.2.10/32",interface="eth0"}', values: '0x3 1 0x3 1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdAddressConflict",alertstate="firing"}', eval_time: 90s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdAddressConflict",alertstate="firing"}', eval_time: 3m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdAddressConflict",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb1",address="192.0.2.10/32",interface="eth0"}', value: 1}]}
  # IpvsdAddressRemovedRepeatedly: twice, then a third time
  - interval: 15s
    input_series:
      - {series: 'ipvsd_address_repaired_total{job="ipvsd-web",instance="lb1",address="192.0.2.105",interface="eth0"}', values: '0x4 1x4 2x10 3x10'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdAddressRemovedRepeatedly",alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdAddressRemovedRepeatedly",alertstate="firing"}', eval_time: 6m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdAddressRemovedRepeatedly",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",address="192.0.2.105",interface="eth0"}', value: 1}]}
  # IpvsdScrapeErrors: one error in a while, then with each scrape
  - interval: 15s
    input_series:
      - {series: 'ipvsd_scrape_errors_total{job="ipvsd-web",instance="lb1"}', values: '0x10 1x40 1+1x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdScrapeErrors",alertstate="firing"}', eval_time: 12m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdScrapeErrors",alertstate="firing"}', eval_time: 20m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdScrapeErrors",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdDoctorFinding: a note is no alarm, a warning is
  - interval: 15s
    input_series:
      - {series: 'ipvsd_doctor_findings{job="ipvsd-web",instance="lb1",check="clock",severity="note"}', values: '1x100'}
      - {series: 'ipvsd_doctor_findings{job="ipvsd-web",instance="lb1",check="rp_filter",severity="warning"}', values: '0x8 2x100'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdDoctorFinding",alertstate="firing"}', eval_time: 15m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdDoctorFinding",alertstate="firing"}', eval_time: 18m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdDoctorFinding",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",check="rp_filter"}', value: 1}]}
  # Failed work: one alert for each, also if two directors show it; IpvsdProblem only for the witnesses
  - interval: 15s
    input_series:
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="required_hook_failed",director="lb1",severity="critical"}', values: '1x70'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb2",code="required_hook_failed",director="lb1",severity="critical"}', values: '1x70'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="hook_failed",director="lb1",severity="info"}', values: '1x70'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb2",code="hook_failed",director="lb1",severity="info"}', values: '1x70'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="notification_failed",director="lb1",severity="info"}', values: '1x70'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb2",code="notification_failed",director="lb1",severity="info"}', values: '1x70'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="task_failed",director="lb1",severity="info"}', values: '1x70'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb2",code="task_failed",director="lb1",severity="info"}', values: '1x70'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="gateway_silent",director="lb1",severity="info"}', values: '1x70'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb2",code="gateway_silent",director="lb1",severity="info"}', values: '1x70'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="witnesses_silent",director="lb1",severity="warning"}', values: '1x70'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb2",code="witnesses_silent",director="lb1",severity="warning"}', values: '1x70'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdRequiredHookFailed",alertstate="firing"}', eval_time: 15s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRequiredHookFailed",alertstate="firing"}', eval_time: 16m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdRequiredHookFailed",alertstate="firing",severity="critical",job="ipvsd-web",director="lb1"}', value: 1}]}
      - {expr: 'ALERTS{alertname="IpvsdHookFailed",alertstate="firing"}', eval_time: 15s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdHookFailed",alertstate="firing"}', eval_time: 16m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdHookFailed",alertstate="firing",severity="warning",job="ipvsd-web",director="lb1"}', value: 1}]}
      - {expr: 'ALERTS{alertname="IpvsdNotificationFailed",alertstate="firing"}', eval_time: 15s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdNotificationFailed",alertstate="firing"}', eval_time: 16m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdNotificationFailed",alertstate="firing",severity="warning",job="ipvsd-web",director="lb1"}', value: 1}]}
      - {expr: 'ALERTS{alertname="IpvsdTaskFailed",alertstate="firing"}', eval_time: 15s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdTaskFailed",alertstate="firing"}', eval_time: 16m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdTaskFailed",alertstate="firing",severity="warning",job="ipvsd-web",director="lb1"}', value: 1}]}
      - {expr: 'ALERTS{alertname="IpvsdGatewaySilent",alertstate="firing"}', eval_time: 15s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdGatewaySilent",alertstate="firing"}', eval_time: 16m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdGatewaySilent",alertstate="firing",severity="info",job="ipvsd-web",director="lb1"}', value: 1}]}
      - {expr: 'ALERTS{alertname="IpvsdProblem",alertstate="firing"}', eval_time: 16m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdProblem",alertstate="firing",severity="warning",job="ipvsd-web",code="witnesses_silent"}', value: 1}]}
  # IpvsdProblem: once for a problem that two directors show; not for one with its own alert, a planned one, or a notice
  - interval: 15s
    input_series:
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="real_down",director="lb2",severity="warning"}', values: '1x40'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="director_stopped",director="lb1",severity="warning"}', values: '1x40'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="on_trial",director="lb2",severity="info"}', values: '1x40'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="state_not_saved",director="lb2",severity="warning"}', values: '_x8 1x40'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb2",code="state_not_saved",director="lb2",severity="warning"}', values: '_x8 1x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdProblem",alertstate="firing"}', eval_time: 6m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdProblem",alertstate="firing"}', eval_time: 8m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdProblem",alertstate="firing",severity="warning",job="ipvsd-web",code="state_not_saved"}', value: 1}]}
  # IpvsdWouldNotServe: once for a director that two report; not for one that is unknown
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_would_serve{job="ipvsd-web",instance="lb1",director="lb2",group="default"}', values: '1x8 0x40'}
      - {series: 'ipvsd_cluster_would_serve{job="ipvsd-web",instance="lb2",director="lb2",group="default"}', values: '1x8 0x40'}
      - {series: 'ipvsd_cluster_would_serve{job="ipvsd-web",instance="lb1",director="lb3",group="default"}', values: '-1x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdWouldNotServe",alertstate="firing"}', eval_time: 3m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdWouldNotServe",alertstate="firing"}', eval_time: 5m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdWouldNotServe",alertstate="firing",severity="warning",job="ipvsd-web",director="lb2",group="default"}', value: 1}]}
  # IpvsdVersionsDiffer: an upgrade that takes an hour, and one that stops half-way
  - interval: 15s
    input_series:
      - {series: 'ipvsd_build_info{job="ipvsd-web",instance="lb1",version="1.0.0"}', values: '1x120 stale'}
      - {series: 'ipvsd_build_info{job="ipvsd-web",instance="lb1",version="1.1.0"}', values: '_x121 1x1400'}
      - {series: 'ipvsd_build_info{job="ipvsd-web",instance="lb2",version="1.0.0"}', values: '1x360 stale _x360 1x800'}
      - {series: 'ipvsd_build_info{job="ipvsd-web",instance="lb2",version="1.1.0"}', values: '_x361 1x360 stale'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdVersionsDiffer",alertstate="firing"}', eval_time: 2h50m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdVersionsDiffer",alertstate="firing"}', eval_time: 5h50m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdVersionsDiffer",alertstate="firing"}', eval_time: 6h10m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdVersionsDiffer",alertstate="firing",severity="info",job="ipvsd-web"}', value: 1}]}
  # IpvsdVirtualServiceDown: down on the standby, on the active director with a fallback, and without
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_active{job="ipvsd-web",instance="lb1"}', values: '1x40'}
      - {series: 'ipvsd_cluster_active{job="ipvsd-web",instance="lb2"}', values: '0x40'}
      - {series: 'ipvsd_virtual_up{job="ipvsd-web",instance="lb1",virtual="web"}', values: '1x10 0x30'}
      - {series: 'ipvsd_virtual_up{job="ipvsd-web",instance="lb2",virtual="web"}', values: '0x40'}
      - {series: 'ipvsd_virtual_fallback{job="ipvsd-web",instance="lb1",virtual="web"}', values: '0x10 1x10 0x20'}
      - {series: 'ipvsd_virtual_fallback{job="ipvsd-web",instance="lb2",virtual="web"}', values: '0x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdVirtualServiceDown",alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdVirtualServiceDown",alertstate="firing"}', eval_time: 4m30s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdVirtualServiceDown",alertstate="firing"}', eval_time: 6m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdVirtualServiceDown",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
  # IpvsdVirtualServiceDown: the checks pass, but all agents ask for weight 0
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_active{job="ipvsd-web",instance="lb1"}', values: '1x10'}
      - {series: 'ipvsd_virtual_up{job="ipvsd-web",instance="lb1",virtual="web"}', values: '1x10'}
      - {series: 'ipvsd_virtual_serving{job="ipvsd-web",instance="lb1",virtual="web"}', values: '0x10'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdVirtualServiceDown",alertstate="firing"}', eval_time: 2m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdVirtualServiceDown",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
  # IpvsdClientsFail: for one scrape, then for long
  - interval: 15s
    input_series:
      - {series: 'ipvsd_virtual_clients_failing{job="ipvsd-web",instance="lb1",virtual="web"}', values: '0x3 1 0x3 1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdClientsFail",alertstate="firing"}', eval_time: 90s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdClientsFail",alertstate="firing"}', eval_time: 3m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdClientsFail",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
  # IpvsdVirtualServiceOnFallback: on the standby, then on the active director
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_active{job="ipvsd-web",instance="lb1"}', values: '1x40'}
      - {series: 'ipvsd_cluster_active{job="ipvsd-web",instance="lb2"}', values: '0x40'}
      - {series: 'ipvsd_virtual_fallback{job="ipvsd-web",instance="lb1",virtual="web"}', values: '0x10 1x30'}
      - {series: 'ipvsd_virtual_fallback{job="ipvsd-web",instance="lb2",virtual="web"}', values: '1x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdVirtualServiceOnFallback",alertstate="firing"}', eval_time: 2m30s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdVirtualServiceOnFallback",alertstate="firing"}', eval_time: 4m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdVirtualServiceOnFallback",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
  # IpvsdFailOpen: at once
  - interval: 15s
    input_series:
      - {series: 'ipvsd_virtual_fail_open{job="ipvsd-web",instance="lb1",virtual="web"}', values: '0x4 1x10'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdFailOpen",alertstate="firing"}', eval_time: 1m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdFailOpen",alertstate="firing"}', eval_time: 1m15s, exp_samples: [{labels: 'ALERTS{alertname="IpvsdFailOpen",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
  # IpvsdDiscoveryVanished: at once
  - interval: 15s
    input_series:
      - {series: 'ipvsd_discovery_vanished{job="ipvsd-web",instance="lb1",virtual="web"}', values: '0x4 6x4'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdDiscoveryVanished",alertstate="firing"}', eval_time: 1m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdDiscoveryVanished",alertstate="firing"}', eval_time: 1m15s, exp_samples: [{labels: 'ALERTS{alertname="IpvsdDiscoveryVanished",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
  # IpvsdDiscoveryFailing: for a minute, then for good
  - interval: 15s
    input_series:
      - {series: 'ipvsd_discovery_failing{job="ipvsd-web",instance="lb1",virtual="web"}', values: '0x4 1x4 0x4 1x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdDiscoveryFailing",alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdDiscoveryFailing",alertstate="firing"}', eval_time: 9m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdDiscoveryFailing",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
  # IpvsdFewRealServers: half are up, then a third, then none (another alert's)
  - interval: 15s
    input_series:
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '1x100 0x20'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '1x20 0x100'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.3:80"}', values: '0x120'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="db",real="10.0.0.1:5432"}', values: '1x120'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="db",real="10.0.0.2:5432"}', values: '0x120'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="db",real="10.0.0.3:5432"}', values: '0x120'}
      - {series: 'ipvsd_virtual_exclusive{job="ipvsd-web",instance="lb1",virtual="db"}', values: '1x120'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdFewRealServers",alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdFewRealServers",alertstate="firing"}', eval_time: 11m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdFewRealServers",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
      - {expr: 'ALERTS{alertname="IpvsdFewRealServers",alertstate="firing"}', eval_time: 27m, exp_samples: []}
  # IpvsdFewRealServers: an operator and an agent take two of three out, and forget them
  - interval: 15s
    input_series:
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '1x130'}
      - {series: 'ipvsd_real_server_weight{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '1x130'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '1x130'}
      - {series: 'ipvsd_real_server_weight{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '1x9 0x120'}
      - {series: 'ipvsd_real_server_disabled{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '0x9 1x120'}
      - {series: 'ipvsd_real_server_draining{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '0x130'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.3:80"}', values: '1x130'}
      - {series: 'ipvsd_real_server_weight{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.3:80"}', values: '1x9 0x120'}
      - {series: 'ipvsd_real_server_agent_drains{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.3:80"}', values: '_x10 1x120'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdFewRealServers",alertstate="firing"}', eval_time: 16m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdFewRealServers",alertstate="firing"}', eval_time: 18m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdFewRealServers",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
  # IpvsdFewRealServers: the same for an update of 14 minutes, during which they are down
  - interval: 15s
    input_series:
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '1x130'}
      - {series: 'ipvsd_real_server_weight{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '1x130'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '1x11 0x52 1x70'}
      - {series: 'ipvsd_real_server_weight{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '1x9 0x55 1x70'}
      - {series: 'ipvsd_real_server_disabled{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '0x9 1x55 0x70'}
      - {series: 'ipvsd_real_server_draining{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '0x130'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.3:80"}', values: '1x11 0x52 1x70'}
      - {series: 'ipvsd_real_server_weight{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.3:80"}', values: '1x9 0x55 1x70'}
      - {series: 'ipvsd_real_server_agent_drains{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.3:80"}', values: '_x10 1x55 stale'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdFewRealServers",alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdFewRealServers",alertstate="firing"}', eval_time: 16m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdFewRealServers",alertstate="firing"}', eval_time: 18m, exp_samples: []}
  # IpvsdRealServerDown: down for one director only; out by a person, draining; down for all; drained by its agent; a replica
  - interval: 15s
    input_series:
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '1x10 0x50'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb2",virtual="web",real="10.0.0.1:80"}', values: '1x20 0x40'}
      - {series: 'ipvsd_real_server_disabled{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '0x20 1x8 0x40'}
      - {series: 'ipvsd_real_server_disabled{job="ipvsd-web",instance="lb2",virtual="web",real="10.0.0.1:80"}', values: '0x20 1x8 0x40'}
      - {series: 'ipvsd_real_server_draining{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '0x28 1x8 0x30'}
      - {series: 'ipvsd_real_server_draining{job="ipvsd-web",instance="lb2",virtual="web",real="10.0.0.1:80"}', values: '0x28 1x8 0x30'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '0x60'}
      - {series: 'ipvsd_real_server_agent_drains{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '1x60'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="db",real="10.0.0.3:5432"}', values: '0x60'}
      - {series: 'ipvsd_virtual_exclusive{job="ipvsd-web",instance="lb1",virtual="db"}', values: '1x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdRealServerDown",alertstate="firing"}', eval_time: 4m45s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRealServerDown",alertstate="firing"}', eval_time: 6m45s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRealServerDown",alertstate="firing"}', eval_time: 8m45s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRealServerDown",alertstate="firing"}', eval_time: 11m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdRealServerDown",alertstate="firing",severity="warning",job="ipvsd-web",virtual="web",real="10.0.0.1:80"}', value: 1}]}
  # IpvsdRealServerDisputed: both agree, then not
  - interval: 15s
    input_series:
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '0x20 1x40'}
      - {series: 'ipvsd_real_server_up{job="ipvsd-web",instance="lb2",virtual="web",real="10.0.0.1:80"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdRealServerDisputed",alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRealServerDisputed",alertstate="firing"}', eval_time: 11m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdRealServerDisputed",alertstate="firing",severity="warning",job="ipvsd-web",virtual="web",real="10.0.0.1:80"}', value: 1}]}
  # IpvsdRealServerFlapping: two failures, then a third, then none for long; another one is damped
  - interval: 15s
    input_series:
      - {series: 'ipvsd_real_server_failures_total{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '0 2x20 3x80'}
      - {series: 'ipvsd_real_server_damped{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '0x40 1x20 0x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdRealServerFlapping",alertstate="firing"}', eval_time: 30s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRealServerFlapping",alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRealServerFlapping",alertstate="firing"}', eval_time: 7m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdRealServerFlapping",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', value: 1}]}
      - {expr: 'ALERTS{alertname="IpvsdRealServerFlapping",alertstate="firing"}', eval_time: 11m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdRealServerFlapping",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', value: 1}, {labels: 'ALERTS{alertname="IpvsdRealServerFlapping",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', value: 1}]}
      - {expr: 'ALERTS{alertname="IpvsdRealServerFlapping",alertstate="firing"}', eval_time: 17m, exp_samples: []}
  # IpvsdRealServerFlapping: old failures; a restart of the director; four crashes between two scrapes
  - interval: 15s
    input_series:
      - {series: 'ipvsd_real_server_failures_total{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '7x10 8x10 0x20 4x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdRealServerFlapping",alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRealServerFlapping",alertstate="firing"}', eval_time: 11m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdRealServerFlapping",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', value: 1}]}
  # IpvsdChecksOverdue: for a minute, then for good
  - interval: 15s
    input_series:
      - {series: 'ipvsd_virtual_checks_overdue{job="ipvsd-web",instance="lb1",virtual="web"}', values: '0x4 3x4 0x10 3x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdChecksOverdue",alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdChecksOverdue",alertstate="firing"}', eval_time: 8m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdChecksOverdue",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
  # IpvsdChecksVoid: none; then all of one real server
  - interval: 15s
    input_series:
      - {series: 'ipvsd_checks_total{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80",result="void"}', values: '0x20 0+1x100'}
      - {series: 'ipvsd_checks_total{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80",result="ok"}', values: '0+1x120'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdChecksVoid",alertstate="firing"}', eval_time: 14m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdChecksVoid",alertstate="firing"}', eval_time: 16m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdChecksVoid",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
  # IpvsdCertificateExpires: 14 days and 5 minutes, then less than 14
  - interval: 15s
    input_series:
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '1209900x100'}
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb2",virtual="web",real="10.0.0.1:80"}', values: '1209900x100'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdCertificateExpires",alertstate="firing"}', eval_time: 14m45s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdCertificateExpires",alertstate="firing"}', eval_time: 15m45s, exp_samples: [{labels: 'ALERTS{alertname="IpvsdCertificateExpires",alertstate="firing",severity="warning",job="ipvsd-web",virtual="web",real="10.0.0.1:80"}', value: 1}]}
  # IpvsdCertificateExpiresSoon: 2 days and 5 minutes, then less than 2
  - interval: 15s
    input_series:
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '173100x100'}
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb2",virtual="web",real="10.0.0.1:80"}', values: '173100x100'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdCertificateExpiresSoon",alertstate="firing"}', eval_time: 14m45s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdCertificateExpiresSoon",alertstate="firing"}', eval_time: 15m45s, exp_samples: [{labels: 'ALERTS{alertname="IpvsdCertificateExpiresSoon",alertstate="firing",severity="critical",job="ipvsd-web",virtual="web",real="10.0.0.1:80"}', value: 1}]}
  # IpvsdCertificateExpires, IpvsdCertificateExpiresSoon: the label real has the lifetime and the days left
  - interval: 15s
    input_series:
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="6 days, 2 left"}', values: '172800+0x60'}
      - {series: 'ipvsd_certificate_lifetime_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="6 days, 2 left"}', values: '518400+0x60'}
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="6 days, 1 left"}', values: '86400+0x60'}
      - {series: 'ipvsd_certificate_lifetime_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="6 days, 1 left"}', values: '518400+0x60'}
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="6 days, 0.5 left"}', values: '43200+0x60'}
      - {series: 'ipvsd_certificate_lifetime_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="6 days, 0.5 left"}', values: '518400+0x60'}
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="6 days, expired"}', values: '-86400+0x60'}
      - {series: 'ipvsd_certificate_lifetime_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="6 days, expired"}', values: '518400+0x60'}
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="90 days, 15 left"}', values: '1296000+0x60'}
      - {series: 'ipvsd_certificate_lifetime_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="90 days, 15 left"}', values: '7776000+0x60'}
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="90 days, 13 left"}', values: '1123200+0x60'}
      - {series: 'ipvsd_certificate_lifetime_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="90 days, 13 left"}', values: '7776000+0x60'}
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="365 days, 15 left"}', values: '1296000+0x60'}
      - {series: 'ipvsd_certificate_lifetime_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="365 days, 15 left"}', values: '31536000+0x60'}
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="365 days, 3 left"}', values: '259200+0x60'}
      - {series: 'ipvsd_certificate_lifetime_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="365 days, 3 left"}', values: '31536000+0x60'}
      - {series: 'ipvsd_certificate_expiry_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="365 days, 1 left"}', values: '86400+0x60'}
      - {series: 'ipvsd_certificate_lifetime_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="365 days, 1 left"}', values: '31536000+0x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdCertificateExpires",alertstate="firing"}', eval_time: 12m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdCertificateExpires",alertstate="firing",severity="warning",job="ipvsd-web",virtual="web",real="6 days, 1 left"}', value: 1}, {labels: 'ALERTS{alertname="IpvsdCertificateExpires",alertstate="firing",severity="warning",job="ipvsd-web",virtual="web",real="6 days, 0.5 left"}', value: 1}, {labels: 'ALERTS{alertname="IpvsdCertificateExpires",alertstate="firing",severity="warning",job="ipvsd-web",virtual="web",real="6 days, expired"}', value: 1}, {labels: 'ALERTS{alertname="IpvsdCertificateExpires",alertstate="firing",severity="warning",job="ipvsd-web",virtual="web",real="90 days, 13 left"}', value: 1}, {labels: 'ALERTS{alertname="IpvsdCertificateExpires",alertstate="firing",severity="warning",job="ipvsd-web",virtual="web",real="365 days, 3 left"}', value: 1}, {labels: 'ALERTS{alertname="IpvsdCertificateExpires",alertstate="firing",severity="warning",job="ipvsd-web",virtual="web",real="365 days, 1 left"}', value: 1}]}
      - {expr: 'ALERTS{alertname="IpvsdCertificateExpiresSoon",alertstate="firing"}', eval_time: 12m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdCertificateExpiresSoon",alertstate="firing",severity="critical",job="ipvsd-web",virtual="web",real="6 days, 0.5 left"}', value: 1}, {labels: 'ALERTS{alertname="IpvsdCertificateExpiresSoon",alertstate="firing",severity="critical",job="ipvsd-web",virtual="web",real="6 days, expired"}', value: 1}, {labels: 'ALERTS{alertname="IpvsdCertificateExpiresSoon",alertstate="firing",severity="critical",job="ipvsd-web",virtual="web",real="365 days, 1 left"}', value: 1}]}
  # IpvsdDrainPastDeadline: 30 s are ours, two minutes aren't
  - interval: 15s
    input_series:
      - {series: 'ipvsd_real_server_drain_deadline_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '300x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdDrainPastDeadline",alertstate="firing"}', eval_time: 5m30s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdDrainPastDeadline",alertstate="firing"}', eval_time: 7m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdDrainPastDeadline",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', value: 1}]}
  # IpvsdDrainEndless: for 11 hours; one has a deadline, the other none
  - interval: 15s
    input_series:
      - {series: 'ipvsd_real_server_draining{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '1x50'}
      - {series: 'ipvsd_real_server_drain_deadline_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '99999x50'}
      - {series: 'ipvsd_real_server_draining{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '1x50'}
      - {series: 'ipvsd_real_server_state_since_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '-42900x50'}
      - {series: 'ipvsd_real_server_state_since_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '-42900x50'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdDrainEndless",alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdDrainEndless",alertstate="firing"}', eval_time: 6m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdDrainEndless",alertstate="firing",severity="info",job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', value: 1}]}
  # IpvsdRealServerForgotten: disabled for 7 days, beside one that is up for as long
  - interval: 15s
    input_series:
      - {series: 'ipvsd_real_server_disabled{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '1x50'}
      - {series: 'ipvsd_real_server_disabled{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '0x50'}
      - {series: 'ipvsd_real_server_state_since_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', values: '-604500x50'}
      - {series: 'ipvsd_real_server_state_since_timestamp_seconds{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.2:80"}', values: '-604500x50'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdRealServerForgotten",alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRealServerForgotten",alertstate="firing"}', eval_time: 6m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdRealServerForgotten",alertstate="firing",severity="info",job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.1:80"}', value: 1}]}
  # IpvsdNoActiveDirector: a failover, then none
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_group_active{job="ipvsd-web",instance="lb1",group="web"}', values: '1x10 0x40'}
      - {series: 'ipvsd_cluster_group_active{job="ipvsd-web",instance="lb2",group="web"}', values: '0x11 1x20 0x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdNoActiveDirector",alertstate="firing"}', eval_time: 3m15s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdNoActiveDirector",alertstate="firing"}', eval_time: 9m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdNoActiveDirector",alertstate="firing",severity="critical",job="ipvsd-web",group="web"}', value: 1}]}
  # IpvsdTwoActiveDirectors: a hand-over seen in the middle, then two
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_group_active{job="ipvsd-web",instance="lb1",group="web"}', values: '1x11 0x10 1x20'}
      - {series: 'ipvsd_cluster_group_active{job="ipvsd-web",instance="lb2",group="web"}', values: '0x10 1x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdTwoActiveDirectors",alertstate="firing"}', eval_time: 3m15s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdTwoActiveDirectors",alertstate="firing"}', eval_time: 6m30s, exp_samples: [{labels: 'ALERTS{alertname="IpvsdTwoActiveDirectors",alertstate="firing",severity="critical",job="ipvsd-web",group="web"}', value: 1}]}
  # IpvsdMemberLost: all alive, a silent moment, then dead
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_members{job="ipvsd-web",instance="lb1",state="alive"}', values: '2x50'}
      - {series: 'ipvsd_cluster_members{job="ipvsd-web",instance="lb1",state="silent"}', values: '0x4 1x2 0x50'}
      - {series: 'ipvsd_cluster_members{job="ipvsd-web",instance="lb1",state="dead"}', values: '0x20 1x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdMemberLost",alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdMemberLost",alertstate="firing"}', eval_time: 8m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdMemberLost",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdFailover: active since the start; then the other one
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_transitions_total{job="ipvsd-web",instance="lb1",to="active"}', values: '1x40'}
      - {series: 'ipvsd_cluster_transitions_total{job="ipvsd-web",instance="lb2",to="active"}', values: '0x20 1x20'}
      - {series: 'ipvsd_cluster_transitions_total{job="ipvsd-web",instance="lb2",to="suspect"}', values: '0x10 1x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdFailover",alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdFailover",alertstate="firing"}', eval_time: 6m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdFailover",alertstate="firing",severity="info",job="ipvsd-web",instance="lb2",to="active"}', value: 1}]}
  # IpvsdRoleFlaps: twice within an hour, then five times
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_transitions_total{job="ipvsd-web",instance="lb1",to="active"}', values: '0x20 1x20 2x20 3x4 4x4 5x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdRoleFlaps",alertstate="firing"}', eval_time: 14m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRoleFlaps",alertstate="firing"}', eval_time: 18m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdRoleFlaps",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",to="active"}', value: 1}]}
  # IpvsdRoleFlaps: four restarts; one failover of four groups
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_transitions_total{job="ipvsd-web",instance="lb1",to="active"}', values: '1 1 0 1 1 0 1 1 0 1 0 1x20'}
      - {series: 'ipvsd_cluster_transitions_total{job="ipvsd-web",instance="lb2",to="active"}', values: '0x10 4x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdRoleFlaps",alertstate="firing"}', eval_time: 6m, exp_samples: []}
  # IpvsdConfigSkew: while a new file is rolled out, then for good
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_config_skew{job="ipvsd-web",instance="lb1"}', values: '0x4 1x20 0x4 1x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdConfigSkew",alertstate="firing"}', eval_time: 6m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdConfigSkew",alertstate="firing"}', eval_time: 18m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdConfigSkew",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdHashTableSkew: during a reload, then for good
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_hash_table_skew{job="ipvsd-web",instance="lb1"}', values: '0x4 1x4 0x4 1x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdHashTableSkew",alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdHashTableSkew",alertstate="firing"}', eval_time: 6m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdHashTableSkew",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdRealServerDownHere: until other directors see it down, too; then for good
  - interval: 15s
    input_series:
      - {series: 'ipvsd_real_server_down_here{job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.11:80"}', values: '_x4 1x1 stale _x10 1x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdRealServerDownHere",alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdRealServerDownHere",alertstate="firing"}', eval_time: 6m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdRealServerDownHere",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web",real="10.0.0.11:80"}', value: 1}]}
  # IpvsdDiscoverySkew: for a minute, then for good
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_discovery_skew{job="ipvsd-web",instance="lb1"}', values: '0x4 1x4 0x4 1x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdDiscoverySkew",alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdDiscoverySkew",alertstate="firing"}', eval_time: 9m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdDiscoverySkew",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdClusterProblem: for a minute, then for good
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_problems{job="ipvsd-web",instance="lb1"}', values: '0x4 1x4 0x4 2x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdClusterProblem",alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdClusterProblem",alertstate="firing"}', eval_time: 9m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdClusterProblem",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdSyncNotRunning: for a minute, then for good
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_sync_running{job="ipvsd-web",instance="lb1"}', values: '1x4 0x4 1x4 0x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdSyncNotRunning",alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdSyncNotRunning",alertstate="firing"}', eval_time: 6m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdSyncNotRunning",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdStandbyKnowsLittle: after a start, then for good
  - interval: 15s
    input_series:
      - {series: 'ipvsd_cluster_sync_known_ratio{job="ipvsd-web",instance="lb1"}', values: '0.1x20 0.9x20 0.4x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdStandbyKnowsLittle",alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdStandbyKnowsLittle",alertstate="firing"}', eval_time: 21m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdStandbyKnowsLittle",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdConnectionFlood: web gets a flood, shop a rush of clients, and dns always has one packet for each flow
  - interval: 15s
    input_series:
      - {series: 'ipvsd_virtual_connections_total{job="ipvsd-web",instance="lb1",virtual="web"}', values: '0+1500x279 420000+300000x40'}
      - {series: 'ipvsd_virtual_packets_in_total{job="ipvsd-web",instance="lb1",virtual="web"}', values: '0+15000x279 4200000+315000x40'}
      - {series: 'ipvsd_virtual_connections_total{job="ipvsd-web",instance="lb1",virtual="shop"}', values: '0+1500x279 420000+300000x40'}
      - {series: 'ipvsd_virtual_packets_in_total{job="ipvsd-web",instance="lb1",virtual="shop"}', values: '0+15000x279 4200000+3000000x40'}
      - {series: 'ipvsd_virtual_connections_total{job="ipvsd-web",instance="lb1",virtual="dns"}', values: '0+300000x320'}
      - {series: 'ipvsd_virtual_packets_in_total{job="ipvsd-web",instance="lb1",virtual="dns"}', values: '0+300000x320'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdConnectionFlood",alertstate="firing"}', eval_time: 69m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdConnectionFlood",alertstate="firing"}', eval_time: 73m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdConnectionFlood",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1",virtual="web"}', value: 1}]}
  # IpvsdConnectionTableCrowded, IpvsdConnectionTableFull: a flood fills the table
  - interval: 15s
    input_series:
      - {series: 'ipvsd_connection_table_memory_ratio{job="ipvsd-web",instance="lb1"}', values: '0.1x7 0.3x7 0.76 0.6x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdConnectionTableCrowded",alertstate="firing"}', eval_time: 1m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdConnectionTableCrowded",alertstate="firing"}', eval_time: 3m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdConnectionTableCrowded",alertstate="firing",severity="warning",job="ipvsd-web",instance="lb1"}', value: 1}]}
      - {expr: 'ALERTS{alertname="IpvsdConnectionTableFull",alertstate="firing"}', eval_time: 3m, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdConnectionTableFull",alertstate="firing"}', eval_time: 5m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdConnectionTableFull",alertstate="firing",severity="critical",job="ipvsd-web",instance="lb1"}', value: 1}]}
  # IpvsdCriticalProblem: once for a problem that two directors show; not for that of a standby, which is a warning
  - interval: 15s
    input_series:
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="doctor",director="lb2",severity="warning"}', values: '1x20'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb1",code="doctor",director="lb1",severity="critical"}', values: '_x8 1x12'}
      - {series: 'ipvsd_problems{job="ipvsd-web",instance="lb2",code="doctor",director="lb1",severity="critical"}', values: '_x8 1x12'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="IpvsdCriticalProblem",alertstate="firing"}', eval_time: 2m45s, exp_samples: []}
      - {expr: 'ALERTS{alertname="IpvsdCriticalProblem",alertstate="firing"}', eval_time: 3m, exp_samples: [{labels: 'ALERTS{alertname="IpvsdCriticalProblem",alertstate="firing",severity="critical",job="ipvsd-web",code="doctor"}', value: 1}]}
