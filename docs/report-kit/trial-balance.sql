-- Each currency at the end of the day, by group of accounts. Every total is zero.
WITH entries AS (
    SELECT currency, day,
        coalesce(nullif(regexp_extract(account_name, '^[^:]*:'), '') || '*', if(account_name IS NULL, 'numbered accounts', 'other accounts')) AS "group",
        precise(available, exact, 'available') + precise(withheld, exact, 'withheld') AS balance
    FROM balances
    UNION ALL
    SELECT currency, day, account, precise(balance, exact, 'balance') FROM files('house_balances/*/*.parquet'))
SELECT currency, coalesce("group", 'total') AS "group", sum(balance) AS balance
FROM entries WHERE day = getvariable('day')
GROUP BY GROUPING SETS ((currency, entries."group"), (currency))
ORDER BY currency, entries."group" NULLS LAST;
