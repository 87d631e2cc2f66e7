-- The transfers, deposits and withdrawals that count from the instant `start` up to, but not including, `before`.
-- Before rules 11, an event did not say whether its value date counts. Such a row is listed at that date, and marked.
WITH names AS (
    -- Names never change, so the newest file has them all.
    SELECT account, account_name FROM files('accounts/*/*.parquet') QUALIFY day = max(day) OVER ()),
entries AS (
    SELECT *, coalesce(counts_at, value_date, time) AS counted, precise(amount, exact, 'amount') AS money FROM transfers)
SELECT counted AS counts_at,
    CASE WHEN value_date IS NULL OR counts_at = time THEN 'log_time' WHEN counts_at IS NULL THEN 'value_date, unconfirmed'
        WHEN counts_at = value_date THEN 'value_date' ELSE 'start of open period' END AS counts_by,
    time AS booked, log_event AS seq, coalesce(client_transfer, movement_id) AS transaction_id,
    coalesce(account_name, account::VARCHAR) AS account, coalesce(currency, symbol) AS asset,
    CASE WHEN money < 0 THEN -money END AS debit, CASE WHEN money > 0 THEN money END AS credit, code, reference, metadata
FROM entries LEFT JOIN names USING (account)
WHERE counted >= getvariable('start') AND counted < getvariable('before')
ORDER BY counted, seq, money;
