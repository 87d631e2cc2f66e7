-- Version 1. A released file never changes: later versions have files of their own.
-- {serial} is an integer that counts by itself, in the words of each database.

CREATE TABLE payment_event (
    checkout_id TEXT PRIMARY KEY,
    buyer_info TEXT NOT NULL,
    seller_info TEXT NOT NULL,
    credit_card_info TEXT NOT NULL,
    provider TEXT NOT NULL,
    provider_token TEXT,
    is_payment_done BOOLEAN NOT NULL,
    currency TEXT NOT NULL,
    created_at TEXT NOT NULL,
    pay_until TEXT NOT NULL,
    accepted_session BIGINT,
    wants_page BOOLEAN NOT NULL,
    failures BIGINT NOT NULL,
    due_at TEXT,
    stopped TEXT,
    leased_until TEXT NOT NULL,
    request_digest TEXT NOT NULL
);
CREATE INDEX payment_event_due ON payment_event (due_at);
CREATE INDEX payment_event_created ON payment_event (created_at);

CREATE TABLE payment_order (
    payment_order_id TEXT PRIMARY KEY,
    checkout_id TEXT NOT NULL REFERENCES payment_event (checkout_id),
    position BIGINT NOT NULL,
    buyer_account TEXT NOT NULL,
    seller_account TEXT NOT NULL,
    amount TEXT NOT NULL,
    currency TEXT NOT NULL,
    payment_order_status TEXT NOT NULL,
    ledger_updated BOOLEAN NOT NULL,
    wallet_updated BOOLEAN NOT NULL,
    refused_credits BIGINT NOT NULL,
    refusal TEXT
);
CREATE INDEX payment_order_checkout ON payment_order (checkout_id);

CREATE TABLE hosted_session (
    checkout_id TEXT NOT NULL REFERENCES payment_event (checkout_id),
    session_number BIGINT NOT NULL,
    session_state TEXT NOT NULL,
    is_unknown BOOLEAN NOT NULL,
    provider_token TEXT,
    url TEXT,
    requested_at TEXT NOT NULL,
    polls BIGINT NOT NULL,
    next_poll TEXT,
    provider_payment TEXT,
    paid_amount TEXT,
    paid_currency TEXT,
    PRIMARY KEY (checkout_id, session_number)
);

CREATE TABLE refund (
    checkout_id TEXT NOT NULL REFERENCES payment_event (checkout_id),
    refund_number BIGINT NOT NULL,
    refund_name TEXT NOT NULL,
    payment_order_id TEXT,
    is_debited BOOLEAN NOT NULL,
    session_number BIGINT NOT NULL,
    amount TEXT,
    refund_state TEXT NOT NULL,
    is_unknown BOOLEAN NOT NULL,
    failed_attempts BIGINT NOT NULL,
    provider_token TEXT,
    next_poll TEXT NOT NULL,
    created_at TEXT NOT NULL,
    reason TEXT NOT NULL,
    PRIMARY KEY (checkout_id, refund_number)
);

-- Only ever added to: what was asked of a provider or the wallet, and what came back.
CREATE TABLE attempt (
    attempt_id {serial},
    checkout_id TEXT NOT NULL,
    happened_at TEXT NOT NULL,
    kind TEXT NOT NULL,
    content TEXT NOT NULL
);
CREATE INDEX attempt_checkout ON attempt (checkout_id);

-- The payment service's own ledger: a debit and a credit for each transfer.
CREATE TABLE ledger_entry (
    entry_id TEXT PRIMARY KEY,
    checkout_id TEXT,
    debit_account TEXT NOT NULL,
    credit_account TEXT NOT NULL,
    amount TEXT NOT NULL,
    currency TEXT NOT NULL,
    reason TEXT NOT NULL,
    booked_at TEXT NOT NULL,
    transaction_id TEXT,
    confirmed_at TEXT
);
CREATE INDEX ledger_entry_checkout ON ledger_entry (checkout_id);

CREATE TABLE webhook (
    webhook_id TEXT PRIMARY KEY,
    provider TEXT NOT NULL,
    received_at TEXT NOT NULL,
    checkout_id TEXT,
    content TEXT NOT NULL,
    handled_at TEXT
);
CREATE INDEX webhook_checkout ON webhook (checkout_id);

CREATE TABLE idempotency_key (
    caller TEXT NOT NULL,
    idempotency_key TEXT NOT NULL,
    request_digest TEXT NOT NULL,
    status BIGINT NOT NULL,
    body TEXT NOT NULL,
    created_at TEXT NOT NULL,
    PRIMARY KEY (caller, idempotency_key)
);
CREATE INDEX idempotency_key_created ON idempotency_key (created_at);

CREATE TABLE statement (
    statement_digest TEXT PRIMARY KEY,
    format TEXT NOT NULL,
    account TEXT NOT NULL,
    currency TEXT NOT NULL,
    statement_name TEXT NOT NULL,
    statement_number BIGINT,
    page BIGINT,
    first_day TEXT NOT NULL,
    last_day TEXT NOT NULL,
    closing_balance TEXT,
    read_at TEXT NOT NULL
);

CREATE TABLE statement_line (
    line_identity TEXT PRIMARY KEY,
    read_at TEXT NOT NULL
);

CREATE TABLE pay_out_in_transit (
    pay_out_id TEXT NOT NULL,
    pay_out_references TEXT NOT NULL,
    amount TEXT NOT NULL,
    currency TEXT NOT NULL,
    left_on TEXT NOT NULL,
    PRIMARY KEY (pay_out_id, left_on, currency)
);

CREATE TABLE settled_entry (
    entry_id TEXT PRIMARY KEY,
    settled_at TEXT NOT NULL
);

CREATE TABLE mismatch (
    mismatch_id TEXT PRIMARY KEY,
    class TEXT NOT NULL,
    disposition TEXT NOT NULL,
    found_at TEXT NOT NULL,
    happened_on TEXT NOT NULL,
    reference TEXT NOT NULL,
    known TEXT,
    currency TEXT NOT NULL,
    in_ledger TEXT,
    in_file TEXT,
    statement_name TEXT NOT NULL,
    explanation TEXT NOT NULL,
    closed_at TEXT,
    closed_because TEXT
);
