-- Version 8: the service notices when the wallet or this database has gone back in time.

-- Each operation in the wallet, from before it is sent. `subject` is the id of its checkout, pay-out, dispute or debtor.
CREATE TABLE wallet_operation (
    transaction_id TEXT NOT NULL,
    kind TEXT NOT NULL,
    subject TEXT NOT NULL,
    cause TEXT NOT NULL,
    is_decision BOOLEAN NOT NULL,
    operation_state TEXT NOT NULL,
    -- It counts the changes of the row, so that a process does not act on a stale lookup.
    version BIGINT NOT NULL,
    -- Null unless the wallet is known to have the operation.
    wallet_position BIGINT,
    executed_at TEXT NOT NULL,
    -- What the operation has moved, as JSON. It is stored only where no ledger entry says so.
    movement TEXT,
    mismatch_id TEXT,
    PRIMARY KEY (transaction_id, kind)
);
CREATE INDEX wallet_operation_position ON wallet_operation (wallet_position);
CREATE INDEX wallet_operation_open ON wallet_operation (operation_state) WHERE operation_state IN ('ANSWERED', 'LOST', 'FORGOTTEN');
CREATE INDEX mismatch_of_restore ON mismatch (mismatch_id) WHERE statement_name = 'restore' AND closed_at IS NULL;

-- How far the wallet's postings are read, and in which history. It has one row.
CREATE TABLE wallet_bookmark (
    generation BIGINT PRIMARY KEY,
    wallet_position BIGINT NOT NULL,
    history TEXT,
    -- Until a position is known, reading begins shortly before this time.
    since TEXT
);
INSERT INTO wallet_bookmark (generation, wallet_position, since) SELECT 0, 0, MAX(happened_at) FROM attempt;

-- What reconciliations had booked before a restore of this database, and have not derived again since.
CREATE TABLE booked_in_advance (
    debit_account TEXT NOT NULL,
    credit_account TEXT NOT NULL,
    currency TEXT NOT NULL,
    amount TEXT NOT NULL,
    PRIMARY KEY (debit_account, credit_account, currency)
);

-- The provider has paid it although the seller's account could not, so it is a debt.
ALTER TABLE pay_out ADD COLUMN is_owed BOOLEAN NOT NULL DEFAULT FALSE;

-- The shop has asked to hold the proceeds. `held` and `held_until` then describe that hold.
ALTER TABLE payment_order ADD COLUMN has_hold BOOLEAN NOT NULL DEFAULT FALSE;
CREATE INDEX payment_order_held ON payment_order (seller_account) WHERE NOT is_released;
CREATE TABLE hold_release (
    payment_order_id TEXT NOT NULL,
    release_name TEXT NOT NULL,
    position BIGINT NOT NULL,
    amount TEXT NOT NULL,
    is_final BOOLEAN NOT NULL,
    is_done BOOLEAN NOT NULL,
    refusals BIGINT NOT NULL,
    PRIMARY KEY (payment_order_id, release_name)
);
-- What the order's hold has paid for this part, and what it is to pay in the part's next transfer.
ALTER TABLE dispute_part ADD COLUMN from_hold TEXT;
ALTER TABLE dispute_part ADD COLUMN next_from_hold TEXT;
