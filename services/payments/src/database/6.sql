-- Version 6: disputes that return in parts, pay-outs that wait for funds, write-offs, private links, and facts in stories.

-- The provider's balance transactions of a dispute. `returned` and `returned_fee` are sums up to and including the row.
CREATE TABLE dispute_transaction (
    dispute_id TEXT NOT NULL REFERENCES dispute (dispute_id),
    position BIGINT NOT NULL,
    balance_amount TEXT,
    balance_currency TEXT,
    returned TEXT,
    returned_fee TEXT NOT NULL,
    PRIMARY KEY (dispute_id, position)
);
INSERT INTO dispute_transaction (dispute_id, position, returned, returned_fee)
    SELECT dispute_id, 0, '0', '0' FROM dispute WHERE fee IS NOT NULL;
INSERT INTO dispute_transaction (dispute_id, position, returned, returned_fee)
    SELECT dispute_id, 1, amount, returned_fee FROM dispute WHERE fee IS NOT NULL AND returned_fee IS NOT NULL;
ALTER TABLE dispute ADD COLUMN assigned_order TEXT;
ALTER TABLE dispute_part ADD COLUMN assignment BIGINT NOT NULL DEFAULT 0;
ALTER TABLE dispute_part ADD COLUMN applied BIGINT NOT NULL DEFAULT 1;
UPDATE dispute_part SET applied = 2 WHERE part_state = 'GIVEN_BACK';
-- The service would give back a second time what finance has booked.
UPDATE dispute SET due_at = NULL,
    stopped = 'finance has booked its return by hand: reverse that booking and resend, and the service returns the money'
    WHERE returned_fee IS NULL AND 'reversed-dispute/' || dispute_id IN (
        SELECT m.known FROM booking b JOIN mismatch m ON m.mismatch_id = b.mismatch_id
        WHERE b.booking_status <> 'REJECTED' AND m.closed_at IS NOT NULL AND m.known IS NOT NULL);

ALTER TABLE pay_out ADD COLUMN awaits_funds BOOLEAN NOT NULL DEFAULT FALSE;
ALTER TABLE pay_out ADD COLUMN source_balance TEXT;
-- How many of the seller's connected accounts this one has replaced.
ALTER TABLE connected_account ADD COLUMN generation BIGINT NOT NULL DEFAULT 0;
ALTER TABLE refund ADD COLUMN may_owe BOOLEAN NOT NULL DEFAULT FALSE;
ALTER TABLE debtor ADD COLUMN written_off TEXT NOT NULL DEFAULT '0';
ALTER TABLE debtor ADD COLUMN write_off TEXT;
ALTER TABLE debtor ADD COLUMN write_off_reason TEXT;
ALTER TABLE provider_pay_out ADD COLUMN is_in_ledger BOOLEAN NOT NULL DEFAULT FALSE;

-- The key of the secrets in buyers' links.
ALTER TABLE installation ADD COLUMN link_key TEXT;
ALTER TABLE installation ADD COLUMN link_key_since TEXT;

-- Each further list has a row PROVIDER/LIST. These columns say where a reading in progress continues.
ALTER TABLE provider_reading ADD COLUMN began_at TEXT;
ALTER TABLE provider_reading ADD COLUMN last_object TEXT;

-- Without a fact, an older row is shown as its kind and its text.
ALTER TABLE attempt ADD COLUMN fact TEXT;
ALTER TABLE attempt ADD COLUMN refund_number BIGINT;
UPDATE attempt SET fact = 'replied' WHERE kind = 'answer' AND substr(content, 4, 1) = ' ' AND ltrim(substr(content, 1, 3), '0123456789') = '';
UPDATE attempt SET refund_number = (SELECT MIN(r.refund_number) FROM refund r WHERE r.checkout_id = attempt.checkout_id
        AND ' ' || replace(attempt.content, '?', ' ') LIKE '% refund ' || CAST(r.refund_number AS TEXT) || ' %')
    WHERE kind = 'request' AND checkout_id IN (SELECT checkout_id FROM refund);

ALTER TABLE attempt ADD COLUMN is_erased BOOLEAN NOT NULL DEFAULT FALSE;
ALTER TABLE webhook ADD COLUMN is_erased BOOLEAN NOT NULL DEFAULT FALSE;
CREATE INDEX attempt_not_erased ON attempt (happened_at) WHERE NOT is_erased AND (kind = 'webhook' OR fact = 'replied');
CREATE INDEX webhook_not_erased ON webhook (received_at) WHERE NOT is_erased;
