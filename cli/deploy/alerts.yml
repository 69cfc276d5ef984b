# Alert rules for Prometheus. The chapter "Operation" of the manual explains what to do.
groups:
  - name: hamok
    rules:
      - alert: HamokNoLeader
        # The second part fires if all servers of a job are down.
        expr: >-
          hamok_has_leader == 0
          or (max by (job) (up) == 0 and on (job) last_over_time(hamok_has_leader[1d]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The server has no leader, or all are down. Run `hamok status`.
      - alert: HamokMemberDown
        expr: sum without (state) (hamok_members{state!="ready"}) > 0 and hamok_has_leader == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A member is missing or not ready. Start, replace or remove it.
      - alert: HamokDiskSlow
        expr: avg_over_time(hamok_disk_wait_seconds[2m]) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk is slow or hangs. Check it, and transfer leadership away.
      - alert: HamokDiskNearlyFull
        expr: hamok_disk_free_bytes < hamok_disk_needed_bytes
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The node stops when its disk is full. Free or add space.
      - alert: HamokStateNearLimit
        # The size is measured at snapshots, and can double from one to the next.
        expr: hamok_limit_usage_ratio{limit="max_snapshot_bytes"} > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Above the limit, no server can join. Raise `max_snapshot_bytes`.
