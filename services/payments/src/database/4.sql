-- Version 4: up to when the provider's pages are read, and webhooks to shops about pay-outs and disputes.

-- What the provider did later may be missing here, if an older backup was restored.
CREATE TABLE provider_reading (
    provider TEXT PRIMARY KEY,
    read_until TEXT NOT NULL
);

-- What of an order is held back, and until when; and what of a refund was.
ALTER TABLE payment_order ADD COLUMN held TEXT;
ALTER TABLE payment_order ADD COLUMN held_until TEXT;
ALTER TABLE payment_order ADD COLUMN is_released BOOLEAN;
ALTER TABLE refund ADD COLUMN held TEXT;

-- Who has asked for it: the name in [callers]. Older pay-outs have none.
ALTER TABLE pay_out ADD COLUMN caller TEXT;
-- The shop that is told about a pay-out. Other events belong to the caller of their checkout.
ALTER TABLE shop_event ADD COLUMN caller TEXT;
