WITH held AS (SELECT * FROM positions WHERE day = getvariable('day')),
known AS (
    SELECT * FROM trade_rows WHERE log_sequence <= (SELECT max(log_sequence) FROM held)
    AND symbol NOT IN (SELECT symbol FROM instruments WHERE base_currency IS NOT NULL)
    QUALIFY row_number() OVER (PARTITION BY trade ORDER BY log_event DESC) = 1
),
moved AS (
    SELECT account, symbol, amount AS shares FROM transfers
    WHERE symbol IS NOT NULL AND log_sequence <= (SELECT max(log_sequence) FROM held)
    UNION ALL SELECT buyer_account, symbol, quantity FROM known WHERE checks <> 'none' AND what <> 'bust'
    UNION ALL SELECT seller_account, symbol, -quantity FROM known WHERE checks <> 'none' AND what <> 'bust'
),
told AS (SELECT account, symbol, sum(shares) AS shares FROM moved GROUP BY ALL)
SELECT account, symbol, coalesce(position, 0) AS engine, coalesce(shares, 0) AS reports
FROM held FULL JOIN told USING (account, symbol)
WHERE coalesce(position, 0) <> coalesce(shares, 0)
ORDER BY ALL;
