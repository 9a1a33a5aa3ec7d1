groups:
  - name: lock-service
    rules:
      - alert: LockServiceWithoutZooKeeper
        expr: lock_service_connected == 0
        for: 30s
        annotations: {summary: "{{ $labels.instance }} has no connection to ZooKeeper and will soon lose its locks"}
      - alert: LockServiceLosesLocks
        expr: increase(lock_service_ended_total{reason="lost"}[5m]) > 0
        annotations: {summary: "{{ $labels.instance }} lost locks while they were held"}
      - alert: LockServiceClientsDoNotRenew
        expr: increase(lock_service_ended_total{reason="notRenewed"}[15m]) > 10
        annotations: {summary: "claims are expiring because clients crash or request lifetimes that are too short"}
      - alert: LockServiceLongWaits
        expr: histogram_quantile(0.95, rate(lock_service_wait_seconds_bucket[10m])) > 60
        for: 10m
        annotations: {summary: "more than 5% of acquisitions wait longer than a minute"}
