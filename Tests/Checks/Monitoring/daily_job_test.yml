# Tests that span days, for alerts.yml and the rule that the README suggests. `check` puts both next to this file.
# The clock starts in 1970, so a first deploy is on day 3, when a last success of 0 would already be overdue.
rule_files: [alerts.yml, suggested.yml]
evaluation_interval: 1h
tests:
  - name: a new job is overdue only two days after its first success
    interval: 1h
    input_series:
      - {series: 'zookeeper_job_paused{job="shop",instance="a",path="/jobs/report"}', values: '_x72 0x80'}
      - {series: 'zookeeper_job_last_success{job="shop",instance="a",path="/jobs/report"}', values: '_x96 345600x56'}
    promql_expr_test:
      - {expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 76h, exp_samples: []}
      - {expr: *firing, eval_time: 130h, exp_samples: []}
      - expr: *firing
        eval_time: 145h
        exp_samples:
          - {labels: '{alertname="ReportOverdue"}', value: 1}

  - name: a new job that never succeeds is overdue after two days
    interval: 1h
    input_series:
      - {series: 'zookeeper_job_paused{job="shop",instance="a",path="/jobs/report"}', values: '_x72 0x50'}
    promql_expr_test:
      - {expr: *firing, eval_time: 76h, exp_samples: []}
      - {expr: *firing, eval_time: 119h, exp_samples: []}
      - expr: *firing
        eval_time: 121h
        exp_samples:
          - {labels: '{alertname="ReportOverdue"}', value: 1}

  - name: a new job of 0.4.0 reports a last success of 0
    interval: 1h
    input_series:
      - {series: 'zookeeper_job_paused{job="shop",instance="a",path="/jobs/report"}', values: '_x72 0x50'}
      - {series: 'zookeeper_job_last_success{job="shop",instance="a",path="/jobs/report"}', values: '_x72 0x50'}
    promql_expr_test:
      - {expr: *firing, eval_time: 76h, exp_samples: []}
      - {expr: *firing, eval_time: 119h, exp_samples: []}
      - expr: *firing
        eval_time: 121h
        exp_samples:
          - {labels: '{alertname="ReportOverdue"}', value: 1}

  - name: a paused job is silent, and has one period to succeed after the resume
    interval: 1h
    input_series:
      - {series: 'zookeeper_job_paused{job="shop",instance="a",path="/jobs/report"}', values: '0x29 1x65 0x30'}
      - {series: 'zookeeper_job_last_failed{job="shop",instance="a",path="/jobs/report"}', values: '0x24 1x100'}
      - {series: 'zookeeper_job_last_success{job="shop",instance="a",path="/jobs/report"}', values: '60x125'}
    promql_expr_test:
      - expr: *firing
        eval_time: 29h
        exp_samples:
          - {labels: '{alertname="ScheduledJobFailed"}', value: 1}
      - {expr: *firing, eval_time: 30h, exp_samples: []}
      - {expr: *firing, eval_time: 95h, exp_samples: []}
      - expr: *firing
        eval_time: 120h
        exp_samples:
          - {labels: '{alertname="ScheduledJobFailed"}', value: 1}
      - expr: *firing
        eval_time: 123h
        exp_samples:
          - {labels: '{alertname="ReportOverdue"}', value: 1}
          - {labels: '{alertname="ScheduledJobFailed"}', value: 1}

  - name: a pause is forgotten
    interval: 1h
    input_series:
      - {series: 'zookeeper_job_paused{job="shop",instance="a",path="/jobs/report"}', values: '1x170'}
      - {series: 'zookeeper_job_last_success{job="shop",instance="a",path="/jobs/report"}', values: '60x170'}
    promql_expr_test:
      - {expr: *firing, eval_time: 167h, exp_samples: []}
      - expr: *firing
        eval_time: 169h
        exp_samples:
          - {labels: '{alertname="ScheduledJobPausedTooLong"}', value: 1}

  - name: a failed job is removed, and its instance stops later
    interval: 1h
    input_series:
      - {series: 'zookeeper_job_paused{job="shop",instance="a",path="/jobs/report"}', values: '0x79 stale'}
      - {series: 'zookeeper_job_last_failed{job="shop",instance="a",path="/jobs/report"}', values: '1x59 0x19 stale'}
      - {series: 'zookeeper_job_last_success{job="shop",instance="a",path="/jobs/report"}', values: '60x59 stale'}
    promql_expr_test:
      - expr: *firing
        eval_time: 59h
        exp_samples:
          - {labels: '{alertname="ReportOverdue"}', value: 1}
          - {labels: '{alertname="ScheduledJobFailed"}', value: 1}
      - {expr: *firing, eval_time: 60h, exp_samples: []}
      - {expr: *firing, eval_time: 79h, exp_samples: []}
      - {expr: *firing, eval_time: 120h, exp_samples: []}
