# alerts.yml - input for `promtool test rules` (test_metrics.py): alerts that take hours to fire, and cases that must
# not fire.
rule_files: [../../../tools/prometheus/katydid.rules.yml]
evaluation_interval: 5m
tests:
  - name: a job that last succeeded 49 hours ago fails and recovers, as reported by two nodes
    interval: 5m
    input_series:
      - {series: 'katydid_job_failing{job="katydid",instance="a",name="backup"}', values: 0x1 1x11 0x2}
      - {series: 'katydid_job_failing{job="katydid",instance="b",name="backup"}', values: 0x1 1x11 0x2}
      - {series: 'katydid_job_last_success_timestamp_seconds{job="katydid",instance="a",name="backup"}', values: -176400x13 4200x2}
      - {series: 'katydid_job_failing{job="katydid",instance="a",name="monthly"}', values: 0x16}
      - {series: 'katydid_job_last_success_timestamp_seconds{job="katydid",instance="a",name="monthly"}', values: -2000000x16}
      - {series: 'katydid_job_failing{job="katydid",instance="a",name="resting"}', values: 1x16}
      - {series: 'katydid_job_paused{job="katydid",instance="a",name="resting"}', values: 1x16}
      - {series: 'katydid_job_last_success_timestamp_seconds{job="katydid",instance="a",name="resting"}', values: -2000000x16}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 5m, exp_samples: []}
      - expr: &firing count by (alertname, name, node) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples: [{labels: '{alertname="KatydidJobFailing",name="backup"}', value: 1}]
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="KatydidJobFailing",name="backup"}', value: 1}
          - {labels: '{alertname="KatydidJobLongWithoutSuccess",name="backup"}', value: 1}
      - {expr: ALERTS, eval_time: 75m, exp_samples: []}

  - name: one node is offline, one rebooted, one is unresponsive, and one is partitioned
    interval: 5m
    input_series:
      - {series: 'katydid_node_up{job="katydid",instance="a",node="away"}', values: 0x6}
      - {series: 'katydid_node_answered{job="katydid",instance="a",node="away"}', values: 0x6}
      - {series: 'katydid_node_up{job="katydid",instance="a",node="rebooted"}', values: 1 1 1 1 0 0 1}
      - {series: 'katydid_node_up{job="katydid",instance="a",node="silent"}', values: 1x6}
      - {series: 'katydid_node_answered{job="katydid",instance="a",node="silent"}', values: 0x6}
      - {series: 'katydid_node_up{job="katydid",instance="a",node="cut"}', values: 0x6}
      - {series: 'katydid_node_up{job="katydid",instance="b",node="cut"}', values: 1x6}
    promql_expr_test:
      - {expr: *firing, eval_time: 0m, exp_samples: []}
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="KatydidNodeDown",node="away"}', value: 1}
          - {labels: '{alertname="KatydidNodeSilent",node="silent"}', value: 1}
          - {labels: '{alertname="KatydidFleetSplit"}', value: 1}

  - name: three voters fail one by one, while one node is cut off and another fleet has no voters
    interval: 5m
    input_series:
      - {series: 'katydid_voters_needed{job="katydid",instance="a",node="a"}', values: 2x9}
      - {series: 'katydid_voters_available{job="katydid",instance="a",node="a"}', values: 3x3 2x3 1x1}
      - {series: 'katydid_voters_needed{job="katydid",instance="b",node="cut"}', values: 2x9}
      - {series: 'katydid_voters_available{job="katydid",instance="b",node="cut"}', values: 0x9}
      - {series: 'katydid_voters_needed{job="katydid-lab",instance="c",node="c"}', values: 0x9}
      - {series: 'katydid_voters_available{job="katydid-lab",instance="c",node="c"}', values: 0x9}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 15m, exp_samples: []}
      - {expr: *firing, eval_time: 35m, exp_samples: [{labels: '{alertname="KatydidVoterMajorityAtRisk"}', value: 1}]}
      - {expr: *firing, eval_time: 45m, exp_samples: [{labels: '{alertname="KatydidVoterMajorityLost"}', value: 1}]}

  - name: a dead node raises one alert for all its jobs, and a job that stays failing after its return raises its own
    interval: 5m
    input_series:
      - {series: 'katydid_node_up{job="katydid",instance="a",node="dead"}', values: 0x4 1x2}
      - {series: 'katydid_job_failing{job="katydid",instance="a",name="hourly"}', values: 1x4 0x2}
      - {series: 'katydid_job_outage{job="katydid",instance="a",name="hourly"}', values: 1x4 0x2}
      - {series: 'katydid_job_failing{job="katydid",instance="b",name="hourly"}', values: 0x7}
      - {series: 'katydid_job_outage{job="katydid",instance="b",name="hourly"}', values: 0x7}
      - {series: 'katydid_job_failing{job="katydid",instance="a",name="weekly"}', values: 1x4 0x2}
      - {series: 'katydid_job_outage{job="katydid",instance="a",name="weekly"}', values: 1x4 0x2}
      - {series: 'katydid_job_last_success_timestamp_seconds{job="katydid",instance="a",name="weekly"}', values: -500000x7}
      - {series: 'katydid_job_failing{job="katydid",instance="a",name="missed"}', values: 1x7}
      - {series: 'katydid_job_outage{job="katydid",instance="a",name="missed"}', values: 1x7}
      - {series: 'katydid_job_failing{job="katydid",instance="a",name="broken"}', values: 1x4 0x2}
      - {series: 'katydid_job_outage{job="katydid",instance="a",name="broken"}', values: 0x7}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KatydidNodeDown",node="dead"}', value: 1}
          - {labels: '{alertname="KatydidJobFailing",name="broken"}', value: 1}
      - {expr: *firing, eval_time: 30m, exp_samples: [{labels: '{alertname="KatydidJobFailing",name="missed"}', value: 1}]}

  - name: one node that can be scraped is enough
    interval: 5m
    input_series:
      - {series: 'up{job="katydid",instance="a"}', values: 0x6}
      - {series: 'up{job="katydid",instance="b"}', values: 1x3 0x2}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 15m, exp_samples: []}
      - {expr: *firing, eval_time: 30m, exp_samples: [{labels: '{alertname="KatydidUnreachable"}', value: 1}]}

  - name: one node exceeds every threshold and another stays just within them
    interval: 5m
    input_series:
      - {series: 'katydid_uptime_seconds{job="katydid",node="bad"}', values: 9 8 9 8 9 8 9 8 9 8 9 8 9 8 9}
      - {series: 'katydid_uptime_seconds{job="katydid",node="fair"}', values: 9000+300x7 10+300x6}
      - {series: 'katydid_clock_offset_seconds{job="katydid",node="bad"}', values: -3x14}
      - {series: 'katydid_clock_offset_seconds{job="katydid",node="fair"}', values: 1x14}
      - {series: 'katydid_clock_trusted{job="katydid",node="unsure"}', values: 0x14}
      - {series: 'katydid_time_zones_differing{job="katydid",node="bad"}', values: 1x14}
      - {series: 'katydid_storage_ok{job="katydid",node="bad"}', values: 0x14}
      - {series: 'katydid_storage_ok{job="katydid",node="fair"}', values: 1x14}
      - {series: 'katydid_disk_free_bytes{job="katydid",node="bad"}', values: 40x14}
      - {series: 'katydid_disk_free_bytes{job="katydid",node="fair"}', values: 60x14}
      - {series: 'katydid_storage_limit_bytes{job="katydid",node="bad"}', values: 100x14}
      - {series: 'katydid_storage_limit_bytes{job="katydid",node="fair"}', values: 100x14}
      - {series: 'katydid_runs_waiting{job="katydid",node="bad"}', values: 2x14}
      - {series: 'katydid_runs_waiting{job="katydid",node="fair"}', values: 9x6 0 9x6}
      - {series: 'katydid_lateness_seconds_bucket{job="katydid",node="bad",le="60.0"}', values: 0+80x14}
      - {series: 'katydid_lateness_seconds_bucket{job="katydid",node="bad",le="300.0"}', values: 0+100x14}
      - {series: 'katydid_lateness_seconds_bucket{job="katydid",node="bad",le="+Inf"}', values: 0+100x14}
      - {series: 'katydid_lateness_seconds_bucket{job="katydid",node="fair",le="60.0"}', values: 0+95x14}
      - {series: 'katydid_lateness_seconds_bucket{job="katydid",node="fair",le="300.0"}', values: 0+100x14}
      - {series: 'katydid_lateness_seconds_bucket{job="katydid",node="fair",le="+Inf"}', values: 0+100x14}
    promql_expr_test:
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="KatydidNodeRestarting",node="bad"}', value: 1}
          - {labels: '{alertname="KatydidClockWrong",node="bad"}', value: 1}
          - {labels: '{alertname="KatydidClockWrong",node="unsure"}', value: 1}
          - {labels: '{alertname="KatydidTimeZonesDiffer"}', value: 1}
          - {labels: '{alertname="KatydidStorageFailing",node="bad"}', value: 1}
          - {labels: '{alertname="KatydidDiskLow",node="bad"}', value: 1}
          - {labels: '{alertname="KatydidRunsWaiting",node="bad"}', value: 1}
          - {labels: '{alertname="KatydidRunsLate",node="bad"}', value: 1}
