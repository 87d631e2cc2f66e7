CREATE MACRO files(pattern) AS TABLE FROM read_parquet('reports/' || pattern, union_by_name = true);
-- All contracts share the folder `symbol=_contracts`, whose name must not replace the symbols in the rows.
CREATE MACRO files_by_symbol(name) AS TABLE
    SELECT * EXCLUDE (filename), regexp_extract(filename, '/day=([0-9-]+)/', 1)::DATE AS day
    FROM read_parquet('reports/' || name || '/*/*/*.parquet', union_by_name = true, hive_partitioning = false, filename = true);
-- A product of decimals is exact. A quotient would be a floating-point number.
CREATE MACRO scaled(units, decimals) AS units::DECIMAL(26, 0) * ('1e-' || coalesce(decimals, 0))::DECIMAL(13, 12);
-- Money with all of up to 18 decimals: see "Values that do not fit".
CREATE MACRO precise(money, exact, name) AS coalesce((exact ->> name)::DECIMAL(38, 18), money::DECIMAL(38, 18));

CREATE VIEW trade_rows AS
    SELECT * EXCLUDE (d, quantity_decimals) REPLACE (
        scaled(quantity, d) AS quantity,
        scaled(buyer_quantity, d) AS buyer_quantity, scaled(buyer_shown, d) AS buyer_shown,
        scaled(buyer_filled, d) AS buyer_filled, scaled(buyer_open, d) AS buyer_open,
        scaled(seller_quantity, d) AS seller_quantity, scaled(seller_shown, d) AS seller_shown,
        scaled(seller_filled, d) AS seller_filled, scaled(seller_open, d) AS seller_open)
    FROM (SELECT *, quantity_decimals AS d FROM files_by_symbol('trades'));
CREATE VIEW trades AS
    -- A correction or a bust is a row of its own, with all of the trade: the last row counts, and the day of the first.
    SELECT * REPLACE (min(day) OVER (PARTITION BY trade) AS day) FROM trade_rows
    QUALIFY row_number() OVER (PARTITION BY trade ORDER BY log_event DESC) = 1;
CREATE VIEW orders AS
    SELECT * EXCLUDE (d, quantity_decimals) REPLACE (
        scaled(quantity, d) AS quantity, scaled(shown, d) AS shown, scaled(minimum, d) AS minimum, scaled(filled, d) AS filled)
    FROM (SELECT *, quantity_decimals AS d FROM files_by_symbol('orders'));
CREATE VIEW transfers AS FROM files('transfers/*/*.parquet');
CREATE VIEW balances AS FROM files('balances/*/*.parquet');
CREATE VIEW positions AS
    SELECT * EXCLUDE (d, quantity_decimals) REPLACE (
        scaled(position, d) AS position, scaled(open_buys, d) AS open_buys, scaled(open_sells, d) AS open_sells)
    FROM (SELECT *, quantity_decimals AS d FROM files('positions/*/*.parquet'));
CREATE VIEW books AS
    SELECT * EXCLUDE (d, quantity_decimals) REPLACE (
        scaled(quantity, d) AS quantity, scaled(shown, d) AS shown, scaled(filled, d) AS filled, scaled(open, d) AS open)
    FROM (SELECT *, quantity_decimals AS d FROM files('books/*/*.parquet'));
CREATE VIEW instruments AS FROM files('instruments/*/*.parquet');
