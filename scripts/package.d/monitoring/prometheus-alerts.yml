# Alert rules for Prometheus. They expect that the job "vortex" reads /_/metrics of each machine with a key that may
# read everything, and another job /_/api/status/metrics of some machines.
groups:
  - name: vortex
    rules:
      - alert: VortexCritical
        expr: max(vortex_cluster_health{health="critical"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Operations fail, or data is at risk; run 'vortex doctor'"
      - alert: VortexMachineDown
        expr: up{job="vortex"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond; run 'vortex doctor'"
      - alert: VortexNodeDown
        # A machine with a failed disk still responds.
        expr: min(vortex_members_known{health="dead"} - ignoring (health) vortex_members_in_maintenance) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes are dead; 'vortex doctor' names them"
      - alert: VortexLongMaintenance
        expr: max(vortex_members_in_maintenance) > 0
        for: 4h
        labels: {severity: warning}
        annotations:
          summary: "A machine has been in maintenance for hours; 'vortex doctor' names it"
      - alert: VortexPartitionsWithoutLeader
        expr: vortex_raft_groups_leaderless > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.node $labels.instance }} has partitions without a leader, so some files are unavailable; run 'vortex doctor'"
      - alert: VortexMetadataDamaged
        expr: vortex_raft_groups_damaged > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.node $labels.instance }} has damaged replicas of metadata; check its disk"
      - alert: VortexChunksDamaged
        # The counter appears with the first damage.
        expr: >-
          increase(vortex_value_store_damaged_total[1h]) > 0
          or (vortex_value_store_damaged_total unless vortex_value_store_damaged_total offset 1h)
        labels: {severity: warning}
        annotations:
          summary: "{{ or $labels.node $labels.instance }} has found damaged copies of chunks; check its disk"
      - alert: VortexChunksLost
        expr: sum(vortex_chunks_lost) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} chunks have no copy, so some files are unreadable; run 'vortex doctor'"
      - alert: VortexTierFailing
        expr: max by (tier) (max_over_time(vortex_tier_failing[2m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The store of tier {{ $labels.tier }} cannot be used; run 'vortex doctor'"
      - alert: VortexMetadataUnreadable
        expr: sum(vortex_raft_groups_stopped) > 0 or sum(vortex_chunk_records_unreadable) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A node cannot decode some metadata; run 'vortex doctor'"
      - alert: VortexChunksEndangered
        expr: sum(vortex_chunks_endangered) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "One more failure may lose {{ $value }} chunks; run 'vortex doctor'"
      - alert: VortexRepairStalled
        expr: sum(vortex_chunks_under_replicated) > 0 and sum(rate(vortex_background_copied_bytes_total[15m])) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} chunks lack copies, and none are being made; run 'vortex doctor'"
      - alert: VortexSpaceLow
        expr: vortex_space_free_ratio < 0.15 or vortex_disk_nearly_full > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ or $labels.node $labels.instance }} has little space left; delete files or add a node"
      - alert: VortexDiskFull
        expr: vortex_raft_groups_disk_full > 0
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ or $labels.node $labels.instance }} is full; delete files or add a node"
      - alert: VortexMetadataCongested
        expr: rate(vortex_records_congested_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ or $labels.node $labels.instance }} cannot write metadata as fast as it changes; put it on an SSD"
      - alert: VortexChunkIndexFilling
        expr: vortex_space_chunk_index_ratio > 0.8
        labels: {severity: warning}
        annotations:
          summary: "{{ or $labels.node $labels.instance }} will soon refuse chunks; give it a larger --metadata-memory"
      - alert: VortexMetadataDamageFound
        expr: increase(vortex_metadata_damage_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ or $labels.node $labels.instance }} has found damaged metadata; check its disk, and run vortex doctor"
      - alert: VortexJobFails
        expr: vortex_job_failing > 0
        labels: {severity: warning}
        annotations:
          summary: "The job {{ $labels.background_job }} keeps failing on {{ or $labels.node $labels.instance }}; run vortex jobs"
      - alert: VortexJobStalled
        expr: vortex_job_stalled > 0
        labels: {severity: warning}
        annotations:
          summary: "The job {{ $labels.background_job }} makes no progress on {{ or $labels.node $labels.instance }}; run vortex doctor"
      - alert: VortexSlowDisk
        expr: histogram_quantile(0.99, rate(vortex_wal_group_commit_seconds_bucket[5m])) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ or $labels.node $labels.instance }} needs more than a second to make changes durable; check its disk"
      - alert: VortexHttpErrors
        expr: >-
          sum by (instance, interface) (rate(vortex_http_requests_total{status=~"500|503|507"}[5m]))
          > 0.05 * sum by (instance, interface) (rate(vortex_http_requests_total[5m]))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 5% of the {{ $labels.interface }} requests to {{ $labels.instance }} fail; see its log"
      - alert: VortexLifecycleRulesFail
        expr: increase(vortex_lifecycle_failures_total[6h]) > 2
        labels: {severity: warning}
        annotations:
          summary: "The lifecycle rules of a bucket cannot be applied; see the log of {{ or $labels.node $labels.instance }}"
