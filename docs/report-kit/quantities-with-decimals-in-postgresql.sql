DROP VIEW trades_as_they_stand;
ALTER TABLE trades ALTER quantity TYPE NUMERIC;
