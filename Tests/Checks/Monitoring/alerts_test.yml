# Tests of the alert rules, for `promtool test rules`. Each check lists all alerts that fire at that time.
rule_files: [../../../zk-config/monitoring/alerts.yml]
evaluation_interval: 30s
tests:
  - name: an idle service with a standby fires no alert
    interval: 30s
    input_series:
      - {series: 'zookeeper_recipe_waiting{job="shop",instance="a",name="orders"}', values: '0x60'}
      - {series: 'zookeeper_recipe_calls{job="shop",instance="a",name="orders",outcome="acquired"}', values: '7x60'}
      - {series: 'zookeeper_recipe_calls{job="shop",instance="a",name="orders",outcome="timed_out"}', values: '3x60'}
      - {series: 'zookeeper_recipe_lost{job="shop",instance="a",name="orders",reason="node_deleted"}', values: '2x60'}
      - {series: 'zookeeper_election_leader{job="shop",instance="a",path="/p"}', values: '1x60'}
      - {series: 'zookeeper_election_leader{job="shop",instance="b",path="/p"}', values: '0x60'}
      - {series: 'zookeeper_election_waiting{job="shop",instance="b",path="/p"}', values: '1x60'}
      - {series: 'zookeeper_session_lease_remaining{job="shop",instance="a"}', values: '4x60'}
      - {series: 'zookeeper_session_timeout{job="shop",instance="a"}', values: '12x60'}
      - {series: 'up{job="zookeeper",instance="zk1"}', values: '1x60'}
      - {series: 'up{job="zookeeper",instance="zk2"}', values: '1x60'}
      - {series: 'up{job="zookeeper",instance="zk3"}', values: '1x60'}
      - {series: 'synced_followers{job="zookeeper",instance="zk1"}', values: '2x60'}
      - {series: 'quorum_size{job="zookeeper",instance="zk1"}', values: '3x60'}
      - {series: 'fsynctime_sum{job="zookeeper",instance="zk1"}', values: '5x60'}
      - {series: 'fsynctime_count{job="zookeeper",instance="zk1"}', values: '1x60'}
    promql_expr_test:
      - {expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: []}

  - name: routine events fire no alert
    interval: 30s
    input_series:
      - {series: 'zookeeper_recipe_waiting{job="shop",instance="a",name="orders"}', values: '50x60'}
      - {series: 'zookeeper_recipe_calls{job="shop",instance="a",name="orders",outcome="acquired"}', values: '0+100x60'}
      - {series: 'zookeeper_recipe_calls{job="shop",instance="a",name="orders",outcome="unavailable"}', values: '0+900x60'}
      - {series: 'zookeeper_recipe_calls{job="shop",instance="a",name="orders",outcome="timed_out"}', values: '0+1x60'}
      - {series: 'zookeeper_election_lost{job="shop",instance="a",path="/p",reason="held_too_long"}', values: '0+1x60'}
      - {series: 'zookeeper_job_skipped{job="shop",instance="a",path="/p",reason="paused"}', values: '0+1x60'}
      - {series: 'zookeeper_job_last_failed{job="shop",instance="a",path="/p"}', values: '0x38 1x1 0x20'}
      - {series: 'zookeeper_clients_disconnected{job="shop",instance="a"}', values: '0x39 1 0x20'}
      - {series: 'up{job="zookeeper",instance="zk1"}', values: '1x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []}

  - name: a broken lock fires for ten minutes
    interval: 30s
    input_series:
      - {series: 'zookeeper_recipe_lost{job="shop",instance="a",name="orders",reason="node_deleted"}', values: '0x3 1x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="LockLost"}', value: 1}
      - {expr: *firing, eval_time: 15m, exp_samples: []}

  - name: a hung holder stalls its queue
    interval: 30s
    input_series:
      - {series: 'zookeeper_recipe_longest_hold{job="shop",instance="a",name="orders"}', values: '0+30x60'}
      - {series: 'zookeeper_recipe_longest_wait{job="shop",instance="b",name="orders"}', values: '0+30x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="LockHeldTooLong"}', value: 1}
          - {labels: '{alertname="LockWaitTooLong"}', value: 1}

  - name: a loss and a skip precede the first scrape
    interval: 30s
    input_series:
      - {series: 'zookeeper_recipe_lost{job="shop",instance="a",name="orders",reason="node_deleted"}', values: '_x8 1x50'}
      - {series: 'zookeeper_job_skipped{job="shop",instance="a",path="/p",reason="missed"}', values: '_x8 3x50'}
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="LockLost"}', value: 1}
          - {labels: '{alertname="ScheduledJobSkipped"}', value: 1}
      - {expr: *firing, eval_time: 20m, exp_samples: []}

  - name: terms keep ending immediately
    interval: 30s
    input_series:
      - {series: 'zookeeper_election_leader{job="shop",instance="a",path="/p"}', values: '0x60'}
      - {series: 'zookeeper_election_waiting{job="shop",instance="a",path="/p"}', values: '0x60'}
      - {series: 'zookeeper_election_terms{job="shop",instance="a",path="/p"}', values: '0+6x60'}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="ElectionWithoutLeader"}', value: 1}

  - name: the leader's work fails for a minute, and later continually
    interval: 30s
    input_series:
      - {series: 'zookeeper_election_failures{job="shop",instance="a",path="/p"}', values: '0 9 15x38 15+1x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - {expr: *firing, eval_time: 12m, exp_samples: []}
      - expr: *firing
        eval_time: 32m
        exp_samples:
          - {labels: '{alertname="LeaderKeepsFailing"}', value: 1}

  - name: calls keep timing out or failing
    interval: 30s
    input_series:
      - {series: 'zookeeper_recipe_calls{job="shop",instance="a",name="orders",outcome="acquired"}', values: '0+10x60'}
      - {series: 'zookeeper_recipe_calls{job="shop",instance="a",name="orders",outcome="timed_out"}', values: '0+1x60'}
      - {series: 'zookeeper_recipe_calls{job="shop",instance="a",name="orders",outcome="failed"}', values: '0+1x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="LockCallsFailing"}', value: 1}
          - {labels: '{alertname="LockCallsTimingOut"}', value: 1}

  - name: calls keep being rejected
    interval: 30s
    input_series:
      - {series: 'zookeeper_recipe_calls{job="shop",instance="a",name="orders",outcome="acquired"}', values: '0+10x60'}
      - {series: 'zookeeper_recipe_calls{job="shop",instance="a",name="orders",outcome="rejected"}', values: '0+1x60'}
    promql_expr_test:
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="LockCallsTimingOut"}', value: 1}

  - name: the leader is lost and not replaced
    interval: 30s
    input_series:
      - {series: 'zookeeper_election_leader{job="shop",instance="a",path="/p"}', values: '1x1 0x60'}
      - {series: 'zookeeper_election_waiting{job="shop",instance="a",path="/p"}', values: '0x1 1x60'}
      - {series: 'zookeeper_election_terms{job="shop",instance="a",path="/p"}', values: '1x60'}
      - {series: 'zookeeper_election_lost{job="shop",instance="a",path="/p",reason="lease_expired"}', values: '0x1 1x60'}
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="LeadershipLost"}', value: 1}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="ElectionWithoutLeader"}', value: 1}

  - name: a job loses its lock, fails and skips a period
    interval: 30s
    input_series:
      - {series: 'zookeeper_job_last_failed{job="shop",instance="a",path="/p"}', values: '0x1 1x60'}
      - {series: 'zookeeper_job_last_failed{job="shop",instance="b",path="/p"}', values: '0x60'}
      - {series: 'zookeeper_job_lost{job="shop",instance="a",path="/p",reason="held_too_long"}', values: '0x1 1x60'}
      - {series: 'zookeeper_job_skipped{job="shop",instance="a",path="/p",reason="missed"}', values: '0x1 1x60'}
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="ScheduledJobLostLock"}', value: 1}
          - {labels: '{alertname="ScheduledJobSkipped"}', value: 1}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="ScheduledJobFailed"}', value: 1}

  - name: a job of a set fails
    interval: 30s
    input_series:
      - {series: 'zookeeper_job_set_failed{job="shop",instance="a",path="/p"}', values: '0x1 3x60'}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="ScheduledJobFailed"}', value: 1}

  - name: a job hangs
    interval: 30s
    input_series:
      - {series: 'zookeeper_job_running_for{job="shop",instance="a",path="/p"}', values: '3000+30x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ScheduledJobRunningTooLong"}', value: 1}

  - name: a session comes close to its limits
    interval: 30s
    input_series:
      - {series: 'zookeeper_session_lease_remaining{job="shop",instance="a"}', values: '1x60'}
      - {series: 'zookeeper_session_timeout{job="shop",instance="a"}', values: '12x60'}
      - {series: 'zookeeper_session_ephemeral_usage{job="shop",instance="a"}', values: '0.9x60'}
      - {series: 'zookeeper_session_watch_usage{job="shop",instance="a"}', values: '0.9x60'}
      - {series: 'zookeeper_session_queued_calls{job="shop",instance="a"}', values: '9x60'}
    promql_expr_test:
      - expr: *firing
        eval_time: 30s
        exp_samples:
          - {labels: '{alertname="ZooKeeperLeaseRunningLow"}', value: 1}
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="ZooKeeperCallsQueued"}', value: 1}
          - {labels: '{alertname="ZooKeeperEphemeralBudgetLow"}', value: 1}
          - {labels: '{alertname="ZooKeeperLeaseRunningLow"}', value: 1}
          - {labels: '{alertname="ZooKeeperWatchBudgetLow"}', value: 1}

  - name: the quorum is lost
    interval: 30s
    input_series:
      - {series: 'up{job="zookeeper",instance="zk1"}', values: '1x60'}
      - {series: 'up{job="zookeeper",instance="zk2"}', values: '1x60'}
      - {series: 'up{job="zookeeper",instance="zk3"}', values: '1x60'}
      - {series: 'synced_followers{job="zookeeper",instance="zk1"}', values: '2x1 stale'}
      - {series: 'zookeeper_clients_disconnected{job="shop",instance="a"}', values: '0x1 1x60'}
      - {series: 'zookeeper_sessions_expired{job="shop",instance="a"}', values: '0x1 1x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 30s, exp_samples: []}
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="ZooKeeperClientDisconnected"}', value: 1}
          - {labels: '{alertname="ZooKeeperQuorumLost"}', value: 1}
          - {labels: '{alertname="ZooKeeperSessionExpired"}', value: 1}

  - name: a follower is missing and the leader is slow
    interval: 30s
    input_series:
      - {series: 'up{job="zookeeper",instance="zk1"}', values: '1x60'}
      - {series: 'up{job="zookeeper",instance="zk2"}', values: '1x60'}
      - {series: 'up{job="zookeeper",instance="zk3"}', values: '1x60'}
      - {series: 'synced_followers{job="zookeeper",instance="zk1"}', values: '1x60'}
      - {series: 'quorum_size{job="zookeeper",instance="zk1"}', values: '3x60'}
      - {series: 'fsynctime_sum{job="zookeeper",instance="zk1"}', values: '0+2000x60'}
      - {series: 'fsynctime_count{job="zookeeper",instance="zk1"}', values: '0+10x60'}
      - {series: 'outstanding_requests{job="zookeeper",instance="zk1"}', values: '900x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="ZooKeeperMemberMissing"}', value: 1}
          - {labels: '{alertname="ZooKeeperRequestBacklog"}', value: 1}
          - {labels: '{alertname="ZooKeeperSlowDisk"}', value: 1}

  - name: two leaders fire, but not during a handover
    interval: 30s
    input_series:
      - {series: 'zookeeper_election_leader{job="shop",instance="a",path="/p"}', values: '1x5 0x13 1x20'}
      - {series: 'zookeeper_election_leader{job="shop",instance="b",path="/p"}', values: '0x3 1x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m30s, exp_samples: []}
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ElectionWithSeveralLeaders"}', value: 1}

  - name: each of two ensembles has its own leader
    interval: 30s
    input_series:
      - {series: 'zookeeper_election_leader{job="shop",ensemble="east",instance="a",path="/p"}', values: '1x20'}
      - {series: 'zookeeper_election_leader{job="shop",ensemble="west",instance="b",path="/p"}', values: '1x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}

  - name: a healthy ensemble does not hide the faults of another
    interval: 30s
    input_series:
      - {series: 'up{job="zookeeper",ensemble="east",instance="east1"}', values: '1x20'}
      - {series: 'up{job="zookeeper",ensemble="east",instance="east2"}', values: '1x20'}
      - {series: 'up{job="zookeeper",ensemble="east",instance="east3"}', values: '1x20'}
      - {series: 'up{job="zookeeper",ensemble="west",instance="west1"}', values: '1x20'}
      - {series: 'up{job="zookeeper",ensemble="west",instance="west2"}', values: '1x20'}
      - {series: 'up{job="zookeeper",ensemble="west",instance="west3"}', values: '1x20'}
      - {series: 'synced_followers{job="zookeeper",ensemble="east",instance="east1"}', values: '2x20'}
      - {series: 'zookeeper_election_leader{job="shop",ensemble="east",instance="a",path="/p"}', values: '1x20'}
      - {series: 'zookeeper_job_paused{job="shop",ensemble="east",instance="a",path="/p"}', values: '1x20'}
      - {series: 'zookeeper_election_leader{job="shop",ensemble="west",instance="b",path="/p"}', values: '0x20'}
      - {series: 'zookeeper_election_waiting{job="shop",ensemble="west",instance="b",path="/p"}', values: '1x20'}
      - {series: 'zookeeper_election_terms{job="shop",ensemble="west",instance="b",path="/p"}', values: '0x20'}
      - {series: 'zookeeper_job_last_failed{job="shop",ensemble="west",instance="b",path="/p"}', values: '1x20'}
    promql_expr_test:
      - expr: count by (alertname, ensemble) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="ElectionWithoutLeader",ensemble="west"}', value: 1}
          - {labels: '{alertname="ScheduledJobFailed",ensemble="west"}', value: 1}
          - {labels: '{alertname="ZooKeeperQuorumLost",ensemble="west"}', value: 1}

  - name: a growing log and a full disk fire, but a purged log does not
    interval: 5m
    input_series:
      - {series: 'node_filesystem_avail_bytes{job="zookeeper-hosts",instance="growing"}', values: '450-3x72'}
      - {series: 'node_filesystem_size_bytes{job="zookeeper-hosts",instance="growing"}', values: '1000x72'}
      - {series: 'node_filesystem_avail_bytes{job="zookeeper-hosts",instance="full"}', values: '0x72'}
      - {series: 'node_filesystem_size_bytes{job="zookeeper-hosts",instance="full"}', values: '1000x72'}
      - series: 'node_filesystem_avail_bytes{job="zookeeper-hosts",instance="purged"}'
        values: '450-3x11 450-3x11 450-3x11 450-3x11 450-3x11 450-3x11'
      - {series: 'node_filesystem_size_bytes{job="zookeeper-hosts",instance="purged"}', values: '1000x72'}
      - {series: 'node_filesystem_avail_bytes{job="zookeeper-hosts",instance="roomy"}', values: '990-5x72'}
      - {series: 'node_filesystem_size_bytes{job="zookeeper-hosts",instance="roomy"}', values: '1000x72'}
      - {series: 'node_filesystem_avail_bytes{job="zookeeper-hosts",instance="read-only"}', values: '0x72'}
      - {series: 'node_filesystem_size_bytes{job="zookeeper-hosts",instance="read-only"}', values: '1000x72'}
      - {series: 'node_filesystem_readonly{job="zookeeper-hosts",instance="read-only"}', values: '1x72'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 5h55m
        exp_samples:
          - {labels: '{alertname="ZooKeeperDiskFillingUp",instance="growing"}', value: 1}
          - {labels: '{alertname="ZooKeeperDiskFillingUp",instance="full"}', value: 1}
