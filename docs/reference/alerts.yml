# Alert rules for Prometheus: see metrics.md.
groups:
  - name: sundog
    interval: 10s
    rules:
      - alert: SundogNodeDown
        expr: up{job="sundog"} == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer. See its log, and start it again."
      - alert: SundogNothingFinalized
        expr: changes(sundog_slot{level="finalized"}[1m]) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} finalizes nothing. Look for a partition, or for a third of the stake that is down."
      - alert: SundogNodeStranded
        expr: sundog_sync_stranded_slot > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} needs blocks that no peer has. Its log says what to do."
      - alert: SundogNodeUnhealthy
        expr: sundog_healthy == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not keep up. `getHealth` says why."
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
          summary: "{{ $labels.instance }} sees over a tenth of the slots skipped. Look for a leader that is down."
      - alert: SundogSlowConfirmation
        expr: histogram_quantile(0.9, rate(sundog_block_confirmation_seconds_bucket[2m])) > 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} waits over a second for confirmations. Lower the load, or check the network."
      - alert: SundogSlowDisk
        expr: sundog_disk_slowest_seconds > 2
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} waits for its disk. See docs/guides/safety.md."
      - alert: SundogDeadBlocks
        expr: increase(sundog_dead_blocks_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} found an invalid block. Search its log for `dead`."
