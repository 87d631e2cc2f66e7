SELECT entered, ended, order_type, side, symbol, quantity, "limit", outcome, reason, filled, average_price, fees
FROM orders
WHERE participant = getvariable('participant') AND day = getvariable('day')
ORDER BY log_event;
