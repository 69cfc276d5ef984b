# For `promtool test rules`. All is well for ten minutes, apart from short disturbances. Then each rule has its cause.
rule_files: [../../deploy/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'hamok_has_leader{job="a",instance="1"}', values: 1 0 1x8 0x10}
      - {series: 'hamok_has_leader{job="a",instance="2"}', values: 1x21}
      - {series: 'hamok_members{job="a",instance="2",state="ready"}', values: 3 2 2 3x7 2x10}
      - {series: 'hamok_members{job="a",instance="2",state="missing"}', values: 0 1 1 0x7 1x10}
      - {series: 'hamok_disk_wait_seconds{job="a"}', values: 0 3 0.01x8 0.4x10}
      - {series: 'hamok_disk_free_bytes{job="a"}', values: 900x10 90x10}
      - {series: 'hamok_disk_needed_bytes{job="a"}', values: 100x21}
      - {series: 'hamok_limit_usage_ratio{job="a",limit="max_snapshot_bytes"}', values: 0.4x10 0.8x10}
      - {series: 'hamok_limit_usage_ratio{job="a",limit="max_sessions"}', values: 1x21}
      - {series: 'hamok_has_leader{job="down",instance="1"}', values: 1x10 stale}
      - {series: 'up{job="down",instance="1"}', values: 1x10 0x10}
      - {series: 'up{job="unrelated",instance="1"}', values: 0x21}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[10m])
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HamokNoLeader",job="a"}', value: 1}
          - {labels: '{alertname="HamokNoLeader",job="down"}', value: 1}
          - {labels: '{alertname="HamokMemberDown",job="a"}', value: 1}
          - {labels: '{alertname="HamokDiskSlow",job="a"}', value: 1}
          - {labels: '{alertname="HamokDiskNearlyFull",job="a"}', value: 1}
          - {labels: '{alertname="HamokStateNearLimit",job="a"}', value: 1}
  - name: all pods leave the service discovery
    interval: 1m
    input_series:
      - {series: 'up{job="a",instance="1"}', values: 1x5 stale}
      - {series: 'hamok_has_leader{job="a",instance="1"}', values: 1x5 stale}
      - {series: 'hamok_has_leader{job="replaced",instance="1"}', values: 1x5 stale}
      - {series: 'hamok_has_leader{job="replaced",instance="2"}', values: _x5 1x30}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HamokNoLeader",job="a"}', value: 1}]
  - name: two of three servers never start after a restore
    interval: 1m
    input_series:
      - {series: 'hamok_has_leader{job="a",instance="1"}', values: 1x30}
      - {series: 'up{job="a",instance="1"}', values: 1x30}
      - {series: 'up{job="a",instance="2"}', values: 0x30}
      - {series: 'up{job="a",instance="3"}', values: 0x30}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HamokServerDown"}', value: 2}]
