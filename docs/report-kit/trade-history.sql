SELECT time, trade, price, quantity, buyer_name, seller_name, what
FROM trades
WHERE symbol = getvariable('symbol') AND day = getvariable('day') AND what <> 'bust'
ORDER BY trade;
