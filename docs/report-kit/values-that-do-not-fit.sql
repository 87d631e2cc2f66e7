SELECT * FROM (
    SELECT 'trades' AS "table", log_sequence, exact, day FROM trade_rows
    UNION ALL SELECT 'orders', log_sequence, exact, day FROM orders
    UNION ALL SELECT 'transfers', log_sequence, exact, day FROM transfers
    UNION ALL SELECT 'balances', log_sequence, exact, day FROM balances
    UNION ALL SELECT 'positions', log_sequence, exact, day FROM positions
    UNION ALL SELECT 'books', log_sequence, exact, day FROM books
)
WHERE exact IS NOT NULL AND day = getvariable('day')
ORDER BY ALL;
