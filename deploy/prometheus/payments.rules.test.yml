# promtool test rules payments.rules.test.yml
rule_files:
  - payments.rules.yml

evaluation_interval: 1m

tests:
  - name: all is well
    interval: 1m
    input_series:
      - {series: 'up{job="payments", instance="pay-1"}', values: '1x30'}
      - {series: 'payments_database_up{instance="pay-1"}', values: '1x30'}
      - {series: 'payments_stopped{instance="pay-1"}', values: '0x30'}
      - {series: 'payments_oldest_due_seconds{instance="pay-1"}', values: '0 3 0x28'}
      - {series: 'payments_mismatches{instance="pay-1"}', values: '0x30'}
      - {series: 'payments_webhooks_stopped{instance="pay-1"}', values: '0x30'}
      - {series: 'payments_comparison_age_seconds{instance="pay-1"}', values: '80000+60x30'}
      - {series: 'payments_provider_sweeps{instance="pay-1"}', values: '0x30'}
      - {series: 'payments_books_differ{instance="pay-1"}', values: '0 1 0x28'}
    promql_expr_test:
      - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: []}

  - name: a failed reload is reported unless it is corrected at once
    interval: 1m
    input_series:
      - {series: 'payments_reload_failing{instance="pay-1"}', values: '1x3'}
      - {series: 'payments_reload_failing{instance="pay-2"}', values: '0 0 1 0'}
    promql_expr_test:
      - expr: 'group by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: [{labels: '{alertname="PaymentsReloadFails", instance="pay-1"}', value: 1}]

  - name: each number has its alert
    interval: 1m
    input_series:
      - {series: 'up{job="payments", instance="pay-1"}', values: '0x30'}
      - {series: 'payments_stopped{instance="pay-1"}', values: '2x30'}
      - {series: 'payments_oldest_due_seconds{instance="pay-1"}', values: '1000x30'}
      - {series: 'payments_mismatches{instance="pay-1"}', values: '1x30'}
      - {series: 'payments_webhooks_stopped{instance="pay-1"}', values: '1x30'}
      - {series: 'payments_comparison_age_seconds{instance="pay-1"}', values: '100000x30'}
      - {series: 'payments_provider_sweeps{instance="pay-1"}', values: '1x30'}
      - {series: 'payments_books_differ{instance="pay-1"}', values: '1x30'}
    promql_expr_test:
      - expr: 'group by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="PaymentsDown"}', value: 1}
          - {labels: '{alertname="PaymentsLate"}', value: 1}
          - {labels: '{alertname="PaymentsStopped"}', value: 1}
          - {labels: '{alertname="PaymentsWebhooksStopped"}', value: 1}
          - {labels: '{alertname="PaymentsMismatches"}', value: 1}
          - {labels: '{alertname="PaymentsNotCompared"}', value: 1}
          - {labels: '{alertname="PaymentsProviderSweeps"}', value: 1}
          - {labels: '{alertname="PaymentsBooksDiffer"}', value: 1}

  - name: nothing was reconciled, for long or ever
    interval: 1m
    input_series:
      - {series: 'payments_reconciled{instance="never"}', values: '0x70'}
      - {series: 'payments_reconciled{instance="stale"}', values: '1x70'}
      - {series: 'payments_reconciliation_age_seconds{instance="stale"}', values: '93601+60x70'}
      - {series: 'payments_reconciled{instance="nightly"}', values: '1x70'}
      - {series: 'payments_reconciliation_age_seconds{instance="nightly"}', values: '86000+60x70'}
    promql_expr_test:
      - expr: 'group by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="PaymentsNotReconciled", instance="never"}', value: 1}
          - {labels: '{alertname="PaymentsNotReconciled", instance="stale"}', value: 1}

  - name: the database is down, and a webhook is overdue
    interval: 1m
    input_series:
      - {series: 'payments_database_up{instance="pay-1"}', values: '0x10'}
      - {series: 'payments_oldest_due_webhook_seconds{instance="pay-2"}', values: '901x10'}
    promql_expr_test:
      - expr: 'group by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="PaymentsDown"}', value: 1}
          - {labels: '{alertname="PaymentsWebhooksStopped"}', value: 1}

  - name: a list of the provider keeps failing
    interval: 1m
    input_series:
      - {series: 'payments_catch_up_seconds{instance="pay-1"}', values: '0+60x20'}
    promql_expr_test:
      - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 15m, exp_samples: []}
      - expr: 'group by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="PaymentsNotCaughtUp"}', value: 1}

  - name: brief faults and values at a threshold fire at no time
    interval: 1m
    input_series:
      - {series: 'up{job="payments", instance="pay-1"}', values: '1 0 1x10'}
      - {series: 'payments_database_up{instance="pay-1"}', values: '1x3 0 1x7'}
      - {series: 'payments_stopped{instance="pay-1"}', values: '0 1 0x10'}
      - {series: 'payments_mismatches{instance="pay-1"}', values: '0 1 0x10'}
      - {series: 'payments_webhooks_stopped{instance="pay-1"}', values: '1x3 0x8'}
      - {series: 'payments_oldest_due_seconds{instance="pay-1"}', values: '900x12'}
      - {series: 'payments_oldest_due_webhook_seconds{instance="pay-1"}', values: '900x12'}
      - {series: 'payments_comparison_age_seconds{instance="pay-1"}', values: '90000x12'}
    promql_expr_test:
      - {expr: 'group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))', eval_time: 12m, exp_samples: []}
