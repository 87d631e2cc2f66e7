SELECT side, "limit" AS price, sum(open) AS quantity, count(*) AS orders
FROM books
WHERE symbol = getvariable('symbol') AND day = getvariable('day') AND queue = 'book'
GROUP BY ALL ORDER BY price DESC;
