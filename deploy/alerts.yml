# Alert rules for Prometheus: see docs/reference/validator.md#metrics.
groups:
  - name: sundog
    interval: 10s
    rules:
      - alert: SundogNodeDown
        expr: up{job="sundog"} == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is not responding. Check its log, and restart it."
      - alert: SundogNothingFinalized
        expr: changes(sundog_slot{level="finalized"}[1m]) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is not finalizing. Check for a partition, or a third of the stake offline."
      - alert: SundogNodeStranded
        expr: sundog_sync_stranded_slot > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} needs blocks that no peer has. Its log says what to do."
      - alert: SundogNodeCutOff
        expr: sundog_readiness{state="cut-off"} == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot reach its peers. Check its network and its entrypoints."
      - alert: SundogClusterHalted
        expr: sundog_readiness{state="halted"} == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} sees no new confirmed blocks. `/ready` shows how much of the stake is online."
      - alert: SundogNodeUnhealthy
        expr: sundog_healthy == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not following the cluster. `/ready` and `getHealth` say why."
      - alert: SundogNotVoting
        expr: rate(sundog_votes_total[1m]) == 0 and sundog_votes_total > 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has stopped voting. `sundog tower` says why."
      - alert: SundogSlotsSkipped
        expr: rate(sundog_skipped_slots_total[5m]) > rate(sundog_blocks_total[5m]) / 9
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} sees a skip rate above 10 %. Check for an offline leader."
      - alert: SundogSlowConfirmation
        expr: histogram_quantile(0.9, rate(sundog_block_confirmation_seconds_bucket[2m])) > 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} takes over a second to confirm blocks. Lower the load, or check the network."
      - alert: SundogSlowDisk
        expr: sundog_disk_slowest_seconds > 2
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a slow disk. See docs/reference/validator.md."
      - alert: SundogDeadBlocks
        expr: increase(sundog_dead_blocks_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} found an invalid block. Search its log for `dead`."
