-- Each currency at the end of the day, grouped as by `lockstep trial-balance`. Every total is zero.
WITH accounts AS (
    SELECT currency, account, account_name,
        CASE WHEN regexp_matches(account_name, '^(clearing|payments|to)-') THEN account_name
            ELSE nullif(regexp_extract(account_name, '^[^:]*:'), '') || '*' END AS own_group,
        precise(available, exact, 'available') + precise(withheld, exact, 'withheld') AS balance
    FROM balances WHERE day = getvariable('day')),
-- Only the 1,000 groups with the oldest accounts have rows of their own.
listed AS (
    SELECT own_group FROM accounts WHERE own_group IS NOT NULL GROUP BY own_group ORDER BY min(account) LIMIT 1000),
entries AS (
    SELECT currency, balance,
        CASE WHEN account_name IS NULL THEN 'numbered accounts' WHEN own_group IS NULL THEN 'other accounts'
            WHEN own_group IN (FROM listed) THEN own_group ELSE 'groups left out' END AS "group"
    FROM accounts
    UNION ALL
    SELECT currency, precise(balance, exact, 'balance'), account
    FROM files('house_balances/*/*.parquet') WHERE day = getvariable('day'))
SELECT currency, coalesce("group", 'total') AS "group", sum(balance) AS balance
FROM entries WHERE entries.balance <> 0
GROUP BY GROUPING SETS ((currency, entries."group"), (currency))
ORDER BY currency, entries."group" NULLS LAST;
