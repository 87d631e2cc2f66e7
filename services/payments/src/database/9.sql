-- Version 9: instances agree on restores and on answers, and a rejected release leaves its money in the hold.

-- When an instance last saw a sign that one of the two stores has gone back. Each change makes all instances read the provider's lists.
ALTER TABLE wallet_bookmark ADD COLUMN restore_suspected_at TEXT;

-- It counts the stored responses, so that only one of several concurrent attempts takes effect.
ALTER TABLE wallet_operation ADD COLUMN answers BIGINT NOT NULL DEFAULT 0;

-- Why the wallet has rejected the release. Until staff resend it, its amount is not reserved.
ALTER TABLE hold_release ADD COLUMN refusal TEXT;
-- The account that staff have named in place of the seller's.
ALTER TABLE hold_release ADD COLUMN recipient TEXT;
-- Whether the wallet has a marker for a release of the rest that has moved no money.
ALTER TABLE hold_release ADD COLUMN is_marked BOOLEAN NOT NULL DEFAULT FALSE;
-- What staff must do about a rejected release. Unlike `stopped`, it does not hold up the checkout's other work.
ALTER TABLE payment_event ADD COLUMN refused_release TEXT;

-- Why the pay-out's next step is delayed.
ALTER TABLE pay_out ADD COLUMN obstacle TEXT;
