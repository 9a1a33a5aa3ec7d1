# Alert rules for Prometheus. README.md explains how to install them and what to adjust.
groups:
  - name: zookeeper-locks
    rules:
      # The second condition detects a loss that occurred before the series was first scraped.
      - alert: LockLost
        expr: |
          increase(zookeeper_recipe_lost[10m]) > 0
          or (zookeeper_recipe_lost > 0 unless zookeeper_recipe_lost offset 10m)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lost a lock named {{ $labels.name }} ({{ $labels.reason }})"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#holders-lose-their-locks

      - alert: LockHeldTooLong
        expr: zookeeper_recipe_longest_hold > 300
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has held a lock named {{ $labels.name }} for {{ $value | humanizeDuration }}"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#a-holder-does-not-finish

      # This also detects a hung holder that reports no metrics, such as zklock or a client of another library.
      - alert: LockWaitTooLong
        expr: zookeeper_recipe_longest_wait > 300
        labels: {severity: warning}
        annotations:
          summary: "a call on {{ $labels.instance }} has waited for {{ $labels.name }} for {{ $value | humanizeDuration }}"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#a-lock-is-never-acquired

      - alert: LockCallsTimingOut
        expr: |
          sum by (job, ensemble, recipe, name) (rate(zookeeper_recipe_calls{outcome=~"timed_out|rejected",recipe!="batch_claim"}[5m]))
          / sum by (job, ensemble, recipe, name) (rate(zookeeper_recipe_calls[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls for {{ $labels.name }} time out or are rejected"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#a-lock-is-never-acquired

      - alert: LockCallsFailing
        expr: increase(zookeeper_recipe_calls{outcome="failed"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "calls for {{ $labels.name }} on {{ $labels.instance }} keep failing with an error"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#acquiring-a-lock-fails-with-an-error

  - name: zookeeper-elections-and-jobs
    rules:
      - alert: ElectionWithoutLeader
        expr: |
          sum by (job, ensemble, path) (zookeeper_election_leader) == 0
          and sum by (job, ensemble, path) (max_over_time(zookeeper_election_waiting[2m]) + increase(zookeeper_election_terms[2m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the election {{ $labels.path }} has candidates, but none of them is the leader"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#an-election-has-no-leader

      # Instances are scraped at different times, so a handover can show two leaders for one scrape interval.
      - alert: ElectionWithSeveralLeaders
        expr: sum by (job, ensemble, path) (zookeeper_election_leader) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the election {{ $labels.path }} has {{ $value }} leaders"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#an-election-has-several-leaders

      # The delay is longer than the range, so one restart of a database fires no alert.
      - alert: LeaderKeepsFailing
        expr: sum by (job, ensemble, path) (increase(zookeeper_election_failures[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the work of the leader of {{ $labels.path }} keeps failing"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#a-leader-keeps-failing

      # A term that reaches maximumTerm ends with held_too_long, which is routine.
      - alert: LeadershipLost
        expr: increase(zookeeper_election_lost{reason!="held_too_long"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lost the leadership of {{ $labels.path }} ({{ $labels.reason }})"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#holders-lose-their-locks

      # The delay leaves time for the retry of a short job to succeed.
      - alert: ScheduledJobFailed
        expr: |
          max by (job, ensemble, path) (zookeeper_job_last_failed) == 1
          unless min by (job, ensemble, path) (zookeeper_job_paused) == 1
          or max by (job, ensemble, path) (zookeeper_job_set_failed) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the latest attempt of a job at or under {{ $labels.path }} failed"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#a-scheduled-job-fails

      # A paused job counts as neither failed nor overdue, so only this rule reports a forgotten pause.
      - alert: ScheduledJobPausedTooLong
        expr: max by (job, ensemble, path) (last_over_time(zookeeper_job_paused[15m])) == 1
        for: 7d
        labels: {severity: warning}
        annotations:
          summary: "the job {{ $labels.path }} has been paused for a week"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#a-scheduled-job-does-not-run

      - alert: ScheduledJobLostLock
        expr: increase(zookeeper_job_lost[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "the job {{ $labels.path }} lost its lock on {{ $labels.instance }} ({{ $labels.reason }})"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#holders-lose-their-locks

      # After a downtime, an instance counts the missed periods before it is first scraped.
      - alert: ScheduledJobSkipped
        expr: |
          max by (job, ensemble, path, reason) (
            increase(zookeeper_job_skipped{reason!="paused"}[10m]) > 0
            or (zookeeper_job_skipped{reason!="paused"} > 0 unless zookeeper_job_skipped offset 10m)
          )
        labels: {severity: warning}
        annotations:
          summary: "the job {{ $labels.path }} skipped a period ({{ $labels.reason }})"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#a-scheduled-job-does-not-run

      - alert: ScheduledJobRunningTooLong
        expr: zookeeper_job_running_for > 3600
        labels: {severity: warning}
        annotations:
          summary: "the job {{ $labels.path }} has run on {{ $labels.instance }} for {{ $value | humanizeDuration }}"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#a-holder-does-not-finish

  - name: zookeeper-clients
    rules:
      - alert: ZooKeeperClientDisconnected
        expr: zookeeper_clients_disconnected > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no connection to ZooKeeper, and cannot acquire locks"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#the-client-cannot-connect

      - alert: ZooKeeperSessionExpired
        expr: increase(zookeeper_sessions_expired[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "a session of {{ $labels.instance }} has expired"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#holders-lose-their-locks

      - alert: ZooKeeperLeaseRunningLow
        expr: zookeeper_session_lease_remaining / zookeeper_session_timeout < 0.1
        labels: {severity: warning}
        annotations:
          summary: "the lease of {{ $labels.instance }} came close to expiring while it held locks"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#the-lease-runs-low

      - alert: ZooKeeperEphemeralBudgetLow
        expr: zookeeper_session_ephemeral_usage > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its room for ephemeral znodes"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#the-session-runs-out-of-room

      - alert: ZooKeeperWatchBudgetLow
        expr: zookeeper_session_watch_usage > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its room for watches"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#the-session-runs-out-of-room

      - alert: ZooKeeperCallsQueued
        expr: zookeeper_session_queued_calls > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} lock calls are waiting inside {{ $labels.instance }}"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#the-session-runs-out-of-room

  - name: zookeeper-servers
    rules:
      # Only a leader reports synced_followers. A standalone server has no leader, and is excluded.
      - alert: ZooKeeperQuorumLost
        expr: |
          count by (job, ensemble) (up{job="zookeeper"}) > 1
          unless count by (job, ensemble) (synced_followers{job="zookeeper"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no ZooKeeper server{{ with $labels.ensemble }} of {{ . }}{{ end }} is the leader, so no lock can be acquired or kept"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#the-ensemble-has-lost-members-or-its-quorum

      # Despite its name, quorum_size is the number of voting members.
      - alert: ZooKeeperMemberMissing
        expr: synced_followers{job="zookeeper"} + 1 < quorum_size{job="zookeeper"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the leader {{ $labels.instance }} lacks a follower, so the ensemble tolerates fewer failures"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#the-ensemble-has-lost-members-or-its-quorum

      - alert: ZooKeeperSlowDisk
        expr: rate(fsynctime_sum{job="zookeeper"}[5m]) / rate(fsynctime_count{job="zookeeper"}[5m]) > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a write to the transaction log of {{ $labels.instance }} takes {{ $value | humanize }} ms on average"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#the-servers-are-slow

      - alert: ZooKeeperRequestBacklog
        expr: outstanding_requests{job="zookeeper"} > 500
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} unanswered requests"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Troubleshooting.md#the-servers-are-slow

      # ZooKeeper has no metric for the size of its logs, so this rule uses node_exporter. The trend spans several
      # hourly purges, and the limit on free space keeps a burst on a nearly empty disk from firing it.
      - alert: ZooKeeperDiskFillingUp
        expr: |
          node_filesystem_avail_bytes{job="zookeeper-hosts",fstype!="tmpfs"} / node_filesystem_size_bytes < 0.5
          and predict_linear(node_filesystem_avail_bytes{job="zookeeper-hosts"}[6h], 86400) < 0
          or node_filesystem_avail_bytes{job="zookeeper-hosts",fstype!="tmpfs"} / node_filesystem_size_bytes < 0.05
          unless node_filesystem_readonly == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.mountpoint }} on {{ $labels.instance }} is filling up, with {{ $value | humanizePercentage }} free"
          runbook_url: Sources/ZooKeeperLocks/ZooKeeperLocks.docc/ConfiguringZooKeeper.md#disk-space
