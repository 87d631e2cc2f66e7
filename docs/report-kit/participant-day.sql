SELECT symbol,
    sum(quantity) FILTER (side = 'buy') AS bought, sum(-money) FILTER (money < 0) AS paid,
    sum(quantity) FILTER (side = 'sell') AS sold, sum(money) FILTER (money > 0) AS received,
    sum(fee) AS fees
FROM (
    -- In a contract, a seller who opens a position pays, and a buyer who closes one receives.
    SELECT *, 'buy' AS side, buyer_fee AS fee, coalesce(buyer_amount, -value) AS money
    FROM trades WHERE buyer_participant = getvariable('participant')
    UNION ALL
    SELECT *, 'sell' AS side, seller_fee AS fee, coalesce(seller_amount, value) AS money
    FROM trades WHERE seller_participant = getvariable('participant')
)
WHERE day = getvariable('day') AND what <> 'bust'
GROUP BY symbol ORDER BY symbol;
