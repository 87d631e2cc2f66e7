WITH held AS (
    SELECT *, precise(available, exact, 'available') + precise(withheld, exact, 'withheld') AS total
    FROM balances WHERE day = getvariable('day')
),
known AS (
    SELECT * FROM trade_rows WHERE log_sequence <= (SELECT max(log_sequence) FROM held)
    QUALIFY row_number() OVER (PARTITION BY trade ORDER BY log_event DESC) = 1
),
base AS (
    -- Trades of an instrument with a base asset move that currency instead of shares.
    SELECT buyer_account, seller_account, base_currency, quantity::DECIMAL(38, 18) AS money
    FROM known JOIN (SELECT DISTINCT symbol, base_currency FROM instruments) USING (symbol)
    WHERE base_currency IS NOT NULL AND what <> 'bust'
),
moved AS (
    SELECT account, currency, precise(amount, exact, 'amount') AS money FROM transfers
    WHERE currency IS NOT NULL AND log_sequence <= (SELECT max(log_sequence) FROM held)
    UNION ALL SELECT buyer_account, currency,
        -- In a contract, each side pays into the pool or is paid out of it.
        coalesce(precise(buyer_amount, exact, 'buyer_amount'), -precise(value, exact, 'value')) - precise(buyer_fee, exact, 'buyer_fee')
    FROM known WHERE currency IS NOT NULL AND what <> 'bust'
    UNION ALL SELECT seller_account, currency,
        coalesce(precise(seller_amount, exact, 'seller_amount'), precise(value, exact, 'value')) - precise(seller_fee, exact, 'seller_fee')
    FROM known WHERE currency IS NOT NULL AND what <> 'bust'
    UNION ALL SELECT buyer_account, base_currency, money FROM base
    UNION ALL SELECT seller_account, base_currency, -money FROM base
),
told AS (SELECT account, currency, sum(money) AS money FROM moved GROUP BY ALL)
SELECT account, currency, coalesce(total, 0) AS engine, coalesce(money, 0) AS reports
FROM held FULL JOIN told USING (account, currency)
WHERE coalesce(total, 0) <> coalesce(money, 0)
ORDER BY ALL;
