SELECT symbol,
    sum(quantity) FILTER (side = 'buy') AS bought, sum(value) FILTER (side = 'buy') AS paid,
    sum(quantity) FILTER (side = 'sell') AS sold, sum(value) FILTER (side = 'sell') AS received,
    sum(fee) AS fees
FROM (
    SELECT *, 'buy' AS side, buyer_fee AS fee FROM trades WHERE buyer_participant = getvariable('participant')
    UNION ALL
    SELECT *, 'sell' AS side, seller_fee AS fee FROM trades WHERE seller_participant = getvariable('participant')
)
WHERE day = getvariable('day') AND what <> 'bust'
GROUP BY symbol ORDER BY symbol;
