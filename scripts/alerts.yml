# Example alert rules for Prometheus, over the masters' /metrics. docs/operate/operations.md names the metrics.
groups:
  - name: firesteel
    rules:
      - alert: FiresteelNoLeader
        expr: (sum(firesteel_raft_is_leader) or vector(0)) == 0
        for: 1m
        annotations:
          summary: No master leads. Running work goes on, but nothing can be submitted.
      - alert: FiresteelMasterSilent
        expr: firesteel_raft_member_silence_seconds > 60
        annotations:
          summary: The leader has not heard from master {{ $labels.member }} for a minute.
      - alert: FiresteelWorkerLost
        expr: sum(increase(firesteel_workers_lost_total[10m])) > 0
        annotations:
          summary: A worker has gone silent and was given up.
      - alert: FiresteelQueueWaitsLong
        expr: max by (queue) (firesteel_queue_wait_seconds) > 900
        annotations:
          summary: An application that is due has waited for 15 minutes in queue {{ $labels.queue }}; submit why says why.
