-- Version 2: pay-outs, disputes, debts, commissions and identity checks.

CREATE TABLE pay_out (
    pay_out_id TEXT PRIMARY KEY,
    account TEXT NOT NULL,
    amount TEXT NOT NULL,
    currency TEXT NOT NULL,
    destination TEXT NOT NULL,
    pay_out_status TEXT NOT NULL,
    hold_state TEXT,
    is_returned BOOLEAN NOT NULL,
    is_refused BOOLEAN NOT NULL,
    refused_returns BIGINT NOT NULL,
    provider_state TEXT NOT NULL,
    is_unknown BOOLEAN NOT NULL,
    provider_token TEXT,
    sends BIGINT NOT NULL,
    sent_at TEXT,
    asked_since TEXT NOT NULL,
    polls BIGINT NOT NULL,
    next_poll TEXT,
    reason TEXT,
    created_at TEXT NOT NULL,
    failures BIGINT NOT NULL,
    due_at TEXT,
    stopped TEXT,
    leased_until TEXT NOT NULL
);
CREATE INDEX pay_out_due ON pay_out (due_at);
CREATE INDEX pay_out_account ON pay_out (account);
CREATE INDEX pay_out_token ON pay_out (provider_token);

CREATE TABLE dispute (
    dispute_id TEXT PRIMARY KEY,
    provider_payment TEXT NOT NULL,
    checkout_id TEXT,
    amount TEXT NOT NULL,
    currency TEXT NOT NULL,
    fee TEXT,
    dispute_status TEXT NOT NULL,
    reason TEXT NOT NULL,
    evidence_due TEXT,
    is_foreign BOOLEAN NOT NULL,
    searches BIGINT NOT NULL,
    next_poll TEXT,
    created_at TEXT NOT NULL,
    failures BIGINT NOT NULL,
    due_at TEXT,
    stopped TEXT,
    leased_until TEXT NOT NULL
);
CREATE INDEX dispute_due ON dispute (due_at);
CREATE INDEX dispute_checkout ON dispute (checkout_id);

CREATE TABLE dispute_part (
    dispute_id TEXT NOT NULL REFERENCES dispute (dispute_id),
    position BIGINT NOT NULL,
    payment_order_id TEXT NOT NULL,
    account TEXT NOT NULL,
    amount TEXT NOT NULL,
    fee TEXT NOT NULL,
    part_state TEXT NOT NULL,
    taken TEXT NOT NULL,
    refusals BIGINT NOT NULL,
    PRIMARY KEY (dispute_id, position)
);

-- What accounts owe after disputes.
CREATE TABLE debtor (
    account TEXT NOT NULL,
    currency TEXT NOT NULL,
    owed TEXT NOT NULL,
    since TEXT NOT NULL,
    collections BIGINT NOT NULL,
    failures BIGINT NOT NULL,
    due_at TEXT,
    stopped TEXT,
    leased_until TEXT NOT NULL,
    PRIMARY KEY (account, currency)
);
CREATE INDEX debtor_due ON debtor (due_at);

-- The present state of an account's identity check, and all changes of it.
CREATE TABLE account_check (
    account TEXT PRIMARY KEY,
    level TEXT NOT NULL,
    changed_at TEXT NOT NULL,
    changed_by TEXT NOT NULL,
    reason TEXT NOT NULL
);
CREATE TABLE account_check_change (
    change_id {serial},
    account TEXT NOT NULL,
    level TEXT NOT NULL,
    changed_at TEXT NOT NULL,
    changed_by TEXT NOT NULL,
    reason TEXT NOT NULL
);
CREATE INDEX account_check_change_account ON account_check_change (account);

ALTER TABLE payment_order ADD COLUMN commission_account TEXT;
ALTER TABLE payment_order ADD COLUMN commission TEXT;
ALTER TABLE refund ADD COLUMN commission TEXT;
CREATE INDEX payment_order_seller ON payment_order (seller_account);
CREATE INDEX hosted_session_payment ON hosted_session (provider_payment);
CREATE INDEX ledger_entry_credit ON ledger_entry (credit_account, booked_at);
CREATE INDEX ledger_entry_debit ON ledger_entry (debit_account, booked_at);
