# Alerting rules for katydid. The label `job` is Prometheus's own and identifies the fleet; a katydid job is `name`.
# Every scraped node reports the whole fleet, so each rule first aggregates away the `instance` label.
groups:
  - name: katydid
    rules:
      - alert: KatydidUnreachable
        expr: max by (job) (up{job=~"katydid.*"}) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} can be scraped, so its other alerts cannot fire"
          next: "katydid status"

      # No `for` is needed: a job does not count as failing while a retry is pending.
      # While a node is offline, both job rules leave the jobs that only lack a node to KatydidNodeDown.
      - alert: KatydidJobFailing
        expr: >-
          max by (job, name) (
            katydid_job_failing unless (katydid_job_outage == 1 and on (job, instance) katydid_node_up == 0)
          ) > 0
          unless max by (job, name) (katydid_job_paused) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} failed, or could not run"
          next: "katydid why {{ $labels.name }}"

      - alert: KatydidJobLongWithoutSuccess
        expr: >-
          time() - max by (job, name) (katydid_job_last_success_timestamp_seconds) > 50 * 3600
          and max by (job, name) (
            katydid_job_failing unless (katydid_job_outage == 1 and on (job, instance) katydid_node_up == 0)
          ) > 0
          unless max by (job, name) (katydid_job_paused) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.name }} is failing, and has not succeeded for more than two days"
          next: "katydid runs {{ $labels.name }}"

      - alert: KatydidNodeDown
        expr: max by (job, node) (katydid_node_up) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is offline"
          next: "katydid members"

      - alert: KatydidFleetSplit
        expr: count by (job) (min by (job, node) (katydid_node_up) < max by (job, node) (katydid_node_up))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The scraped nodes disagree on which nodes are up (network partition): jobs may run twice"
          next: "katydid members"

      # Both voter rules go by the node that sees the most voters: in a partition, only that side can run the jobs.
      - alert: KatydidVoterMajorityAtRisk
        expr: max by (job) (katydid_voters_available - (katydid_voters_needed > 0)) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One more failure of a voter would block all at-most-once jobs"
          next: "katydid voters"

      - alert: KatydidVoterMajorityLost
        expr: max by (job) (katydid_voters_available - (katydid_voters_needed > 0)) < 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The voters have no majority, so all at-most-once jobs are blocked"
          next: "katydid voters"

      - alert: KatydidNodeSilent
        expr: >-
          max by (job, node) (katydid_node_answered) == 0
          and max by (job, node) (katydid_node_up) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is up but reports no metrics: it is slow, its TCP port is blocked, or it runs an older version"
          next: "katydid members"

      - alert: KatydidNodeRestarting
        expr: max by (job, node) (resets(katydid_uptime_seconds[1h])) > 3
        labels: {severity: warning}
        annotations:
          summary: "The agent of {{ $labels.node }} keeps restarting"
          next: "katydid status"

      - alert: KatydidClockWrong
        expr: >-
          min by (job, node) (katydid_clock_trusted) == 0
          or max by (job, node) (abs(katydid_clock_offset_seconds)) > 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.node }} is not trusted, or is more than 2 s off from the other nodes"
          next: "katydid clock"

      - alert: KatydidTimeZonesDiffer
        expr: max by (job) (katydid_time_zones_differing) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Nodes have different rules for a time zone that a job uses; update tzdata"
          next: "katydid doctor"

      - alert: KatydidStorageFailing
        expr: min by (job, node) (katydid_storage_ok) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.node }} is full or failing"
          next: "katydid status"

      # The storage limit is `agent --store-size`: by default about a tenth of the disk, and at most 250 MiB.
      - alert: KatydidDiskLow
        expr: min by (job, node) (katydid_disk_free_bytes < katydid_storage_limit_bytes / 2)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.node }} is nearly full"
          next: "df"

      - alert: KatydidRunsLate
        expr: histogram_quantile(0.9, max by (job, node, le) (rate(katydid_lateness_seconds_bucket[15m]))) > 60
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "One run in ten starts more than a minute late on {{ $labels.node }}"
          next: "katydid queue"

      - alert: KatydidRunsWaiting
        expr: max by (job, node) (katydid_runs_waiting) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The queue of {{ $labels.node }} has not been empty for an hour"
          next: "katydid queue"
