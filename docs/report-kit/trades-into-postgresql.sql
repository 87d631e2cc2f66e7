CREATE TABLE IF NOT EXISTS trades (
    log_event BIGINT PRIMARY KEY, what TEXT, trade BIGINT, time TIMESTAMP, symbol TEXT, price NUMERIC, quantity NUMERIC, value NUMERIC, currency TEXT,
    buyer_participant BIGINT, buyer_account BIGINT, buyer_order BIGINT, buyer_fee NUMERIC,
    seller_participant BIGINT, seller_account BIGINT, seller_order BIGINT, seller_fee NUMERIC
);
CREATE TEMP TABLE fresh (LIKE trades);
\copy fresh FROM 'trades.csv' WITH (FORMAT csv, HEADER)
INSERT INTO trades SELECT * FROM fresh
    ON CONFLICT (log_event) DO UPDATE SET quantity = excluded.quantity, value = excluded.value;
-- Of several rows of a trade the last one counts, as above.
CREATE OR REPLACE VIEW trades_as_they_stand AS SELECT DISTINCT ON (trade) * FROM trades ORDER BY trade, log_event DESC;
