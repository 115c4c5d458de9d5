# Alerts for katydid. The label `job` is Prometheus's own and stands for the fleet; a job of katydid is `name`.
# Every node that is scraped tells of all, so each rule first takes one value of those that differ in `instance` alone.
groups:
  - name: katydid
    rules:
      - alert: KatydidUnreachable
        expr: max by (job) (up{job=~"katydid.*"}) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} can be scraped, so no other alert of it can fire"
          next: "katydid status"

      # Without `for`: a job is not failing while another attempt is to follow.
      - alert: KatydidJobFailing
        expr: >-
          max by (job, name) (katydid_job_failing) > 0
          unless max by (job, name) (katydid_job_paused) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} failed, or could not run"
          next: "katydid why {{ $labels.name }}"

      - alert: KatydidJobLongWithoutSuccess
        expr: >-
          time() - max by (job, name) (katydid_job_last_success_timestamp_seconds) > 50 * 3600
          and max by (job, name) (katydid_job_failing) > 0
          unless max by (job, name) (katydid_job_paused) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.name }} is failing, and has not ended well for more than two days"
          next: "katydid runs {{ $labels.name }}"

      - alert: KatydidNodeDown
        expr: max by (job, node) (katydid_node_up) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is away"
          next: "katydid members"

      - alert: KatydidFleetSplit
        expr: count by (job) (min by (job, node) (katydid_node_up) < max by (job, node) (katydid_node_up))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The nodes that are scraped do not see the same nodes: jobs may run twice"
          next: "katydid members"

      - alert: KatydidNodeSilent
        expr: >-
          max by (job, node) (katydid_node_answered) == 0
          and max by (job, node) (katydid_node_up) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is alive and tells no metrics: it is slow, its TCP port is closed, or its version is older"
          next: "katydid members"

      - alert: KatydidNodeRestarting
        expr: max by (job, node) (resets(katydid_uptime_seconds[1h])) > 3
        labels: {severity: warning}
        annotations:
          summary: "The agent of {{ $labels.node }} starts again and again"
          next: "katydid status"

      - alert: KatydidClockWrong
        expr: >-
          min by (job, node) (katydid_clock_trusted) == 0
          or max by (job, node) (abs(katydid_clock_offset_seconds)) > 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.node }} is not trusted, or seconds from those of the others"
          next: "katydid clock"

      - alert: KatydidStorageFailing
        expr: min by (job, node) (katydid_storage_ok) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.node }} is full or broken"
          next: "katydid status"

      # The limit is a tenth of the disk and 250 MiB at most.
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
