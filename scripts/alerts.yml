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
      - alert: FiresteelWorkerExcluded
        expr: max by (worker, reason) (firesteel_worker_exclusions) > 0
        annotations:
          summary: Applications leave {{ $labels.worker }} out ({{ $labels.reason }}); submit doctor says what to look at.
      - alert: FiresteelDiskLow
        expr: firesteel_disk_free_bytes < 3 * firesteel_disk_reserved_bytes
        for: 2m
        annotations:
          summary: The disk of {{ $labels.daemon }} is nearly full; submit doctor names its directory.
      - alert: FiresteelQueueWaitsLong
        expr: max by (queue) (firesteel_queue_wait_seconds) > 900
        annotations:
          summary: An application that is due has waited for 15 minutes in queue {{ $labels.queue }}; submit why says why.

      - alert: FiresteelStreamFailed
        expr: max by (application) (firesteel_sync_state{state="failed"} or firesteel_always_state{state="failed"}) == 1
        annotations:
          summary: The sync or application {{ $labels.application }} has failed, and waits to be started.
      - alert: FiresteelStreamKeepsStarting
        expr: max by (application) (avg_over_time(firesteel_sync_state{state="starting"}[15m]) or avg_over_time(firesteel_always_state{state="starting"}[15m])) > 0.5
        for: 5m
        annotations:
          summary: The sync or application {{ $labels.application }} gets no place, or ends again and again.
      - alert: FiresteelStreamWaits
        expr: firesteel_stream_waiting == 1
        for: 5m
        annotations:
          summary: The source of {{ $labels.query }} does not answer.
      # Both times have to be longer than the interval of your slowest sync.
      - alert: FiresteelStreamLags
        expr: firesteel_stream_lag_seconds > 1800
        for: 10m
        annotations:
          summary: The query {{ $labels.query }} is more than half an hour behind.
      - alert: FiresteelStreamDoesNotCommit
        expr: firesteel_stream_last_commit_age_seconds > 1800 and firesteel_stream_lag_messages > 0
        for: 10m
        annotations:
          summary: Messages wait for {{ $labels.query }}, which has not committed for half an hour.
      - alert: FiresteelSyncHasBadRows
        expr: increase(firesteel_stream_bad_rows_total[1h]) + increase(firesteel_stream_rescued_rows_total[1h]) > 0
        annotations:
          summary: The sync {{ $labels.query }} has new bad messages or rescued values.

