# Alert rules for Prometheus. The section "Problems" of docs/troubleshooting.md explains what to do.
#
# Each error and each warning in `hamok_problem` causes one of the first seven alerts. The parts that use other
# metrics cover servers up to version 0.1.1. The last two alerts also cover servers that export nothing.
groups:
  - name: hamok
    rules:
      - alert: HamokError
        expr: >-
          hamok_problem{severity="error",
          problem!~"no_leader|member_missing|member_not_ready|disk_nearly_full"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The server reports {{ $labels.problem }}. Run `hamok status`.
      - alert: HamokWarning
        expr: hamok_problem{severity="warning", problem!~"disk_slow|state_near_limit"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The server warns of {{ $labels.problem }}. Run `hamok status`.
      - alert: HamokMemberDown
        expr: >-
          max without (problem, severity) (hamok_problem{problem=~"member_missing|member_not_ready"}) == 1
          or (sum without (state) (hamok_members{state!="ready"}) > 0 and hamok_has_leader == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A member is missing or not ready. Run `hamok status`.
      - alert: HamokDiskSlow
        expr: >-
          max without (problem, severity) (max_over_time(hamok_problem{problem="disk_slow"}[1m])) == 1
          or avg_over_time(hamok_disk_wait_seconds[2m]) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk is slow or hangs. Check it, and transfer leadership away.
      - alert: HamokDiskNearlyFull
        expr: >-
          max without (problem, severity) (hamok_problem{problem="disk_nearly_full"}) == 1
          or hamok_disk_free_bytes < hamok_disk_needed_bytes
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The node stops when its disk is full. Free or add space.
      - alert: HamokStateNearLimit
        expr: >-
          max without (problem, severity) (hamok_problem{problem="state_near_limit"}) == 1
          or (hamok_limit_usage_ratio{limit="max_snapshot_bytes"} > 0.5 unless on (job, instance) hamok_problem)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The state approaches its limit. Run `hamok status`.
      - alert: HamokNoLeader
        # The last part fires for a day after all servers of a job are down, or have left the service discovery.
        expr: >-
          max without (problem, severity) (hamok_problem{problem="no_leader"}) == 1
          or hamok_has_leader == 0
          or (count by (job) (last_over_time(hamok_has_leader[1d])) unless on (job) hamok_has_leader)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The server has no leader, or all servers are gone. Run `hamok status`.
      - alert: HamokServerDown
        # After a restore, the group has no member for a server that never starts.
        expr: up == 0 and on (job) hamok_has_leader
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The server does not reply to Prometheus. Start it, or take it out of the job.
