-- Version 3: callers, tries to pay, webhooks to shops, comparisons with the wallet.

-- Whose payment it is: the name in [callers]. Older payments have none.
ALTER TABLE payment_event ADD COLUMN caller TEXT;

-- For searches by the provider's and the wallet's ids.
CREATE INDEX hosted_session_token ON hosted_session (provider_token);
CREATE INDEX refund_token ON refund (provider_token);
CREATE INDEX ledger_entry_transaction ON ledger_entry (transaction_id);

-- For what takes longer than usual.
CREATE INDEX hosted_session_open ON hosted_session (requested_at) WHERE session_state IN ('REQUESTED', 'PROCESSING');
CREATE INDEX ledger_entry_booked ON ledger_entry (booked_at);
CREATE INDEX ledger_entry_open ON ledger_entry (booked_at) WHERE confirmed_at IS NULL;

-- Each try of a buyer to pay, as the provider reports it.
CREATE TABLE charge_attempt (
    charge_id TEXT PRIMARY KEY,
    checkout_id TEXT,
    provider TEXT NOT NULL,
    payment_method TEXT NOT NULL,
    is_accepted BOOLEAN NOT NULL,
    reason TEXT NOT NULL,
    happened_at TEXT NOT NULL
);
CREATE INDEX charge_attempt_checkout ON charge_attempt (checkout_id);
CREATE INDEX charge_attempt_time ON charge_attempt (happened_at);

-- What shops are told. It never changes; whether it was delivered stands in shop_delivery.
CREATE TABLE shop_event (
    event_id TEXT PRIMARY KEY,
    checkout_id TEXT NOT NULL,
    kind TEXT NOT NULL,
    content TEXT NOT NULL,
    created_at TEXT NOT NULL,
    is_new BOOLEAN NOT NULL
);
CREATE INDEX shop_event_new ON shop_event (created_at) WHERE is_new;
CREATE INDEX shop_event_checkout ON shop_event (checkout_id);
CREATE INDEX shop_event_created ON shop_event (created_at);

CREATE TABLE shop_delivery (
    event_id TEXT NOT NULL REFERENCES shop_event (event_id),
    url TEXT NOT NULL,
    caller TEXT NOT NULL,
    attempts BIGINT NOT NULL,
    due_at TEXT,
    last_answer TEXT NOT NULL,
    delivered_at TEXT,
    stopped TEXT,
    PRIMARY KEY (event_id, url)
);
CREATE INDEX shop_delivery_due ON shop_delivery (url, due_at);

-- Comparisons of this database with the wallet. The next one goes on behind the last position.
CREATE TABLE comparison (
    compared_at TEXT PRIMARY KEY,
    wallet_position BIGINT NOT NULL,
    sums TEXT NOT NULL,
    postings BIGINT NOT NULL,
    differences BIGINT NOT NULL
);
ALTER TABLE ledger_entry ADD COLUMN compared_at TEXT;
CREATE INDEX ledger_entry_not_compared ON ledger_entry (confirmed_at) WHERE compared_at IS NULL;
