# Alerts of the payment service, from the address `metrics` of payments.toml.
groups:
  - name: payments
    rules:
      - alert: PaymentsDown
        expr: up{job="payments"} == 0 or payments_database_up == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }}: payments are not taken"
          description: "The service or its database does not answer. Buyers who have paid get what they paid for when both are back."
          runbook: "docs/reference/payments.md#when-something-fails"
      - alert: PaymentsLate
        expr: payments_oldest_due_seconds > 900
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }}: a payment should have continued {{ $value | humanizeDuration }} ago"
          description: "The log of the service says what it waits for: the provider, the wallet or the database."
          runbook: "docs/reference/payments.md#when-something-fails"
      - alert: PaymentsBooksDiffer
        expr: payments_books_differ == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }}: pay-outs and refunds wait"
          description: "The database and the wallet differ after a restore, or cannot be compared. `lockstep payments repair` says why."
          runbook: "docs/guides/backup-and-restore.md#payments"
      - alert: PaymentsStopped
        expr: payments_stopped > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} payments wait for a decision"
          description: "The page Stopped shows why. Resend them, or give them up."
          runbook: "docs/reference/payments.md#pages-for-staff"
      - alert: PaymentsWebhooksStopped
        expr: payments_webhooks_stopped > 0 or payments_oldest_due_webhook_seconds > 900
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: a shop does not take its webhooks"
          description: "The page Webhooks shows the answers of the shop. Tell the shop, then resend them."
          runbook: "docs/reference/payments.md#webhooks-to-shops"
      - alert: PaymentsReloadFails
        expr: payments_reload_failing > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: changed passwords or certificates cannot be reloaded"
          description: "A removed token or password may still be in force, and a restart would fail. Correct the file that the log names."
          runbook: "docs/reference/runbook.md#operators-or-secrets-need-attention"
      - alert: PaymentsMismatches
        expr: payments_mismatches > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} differences between ledger, wallet and statements"
          description: "The page Mismatches says what to do about each."
          runbook: "docs/reference/reconciliation.md#mismatches"
      - alert: PaymentsNotCompared
        expr: payments_comparison_age_seconds > 90000
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: payments and wallet were not compared for {{ $value | humanizeDuration }}"
          description: "The log says why. `lockstep payments compare` does it at once."
          runbook: "docs/reference/payments.md#the-wallet-every-night"
      - alert: PaymentsNotReconciled
        expr: payments_reconciliation_age_seconds > 93600 or payments_reconciled == 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: the provider's movements were not reconciled in the last 26 hours"
          description: "Unless reconcile_at is off, the log says why the fetch fails. `lockstep payments reconcile --fetch` runs it now."
          runbook: "docs/reference/reconciliation.md#every-night"
      - alert: PaymentsNotCaughtUp
        expr: payments_catch_up_seconds > 900
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: the provider's lists have not been read for {{ $value | humanizeDuration }}"
          description: "/healthz names the list and the cause. Meanwhile disputes and older unpaid checkouts may wait."
          runbook: "docs/reference/payments.md#when-something-fails"
      - alert: PaymentsProviderSweeps
        expr: payments_provider_sweeps == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: Stripe's automatic pay-outs would move the sellers' money to the platform's bank"
          description: "Transfers to sellers then fail for lack of funds. Set the pay-out schedule to manual in Stripe's dashboard."
          runbook: "docs/reference/payments.md#pay-outs"
