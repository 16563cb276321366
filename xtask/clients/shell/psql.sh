# postgresql-client: one ID, then 9 in one statement
EXAMPLE psql
psql -h 127.0.0.1 -p 7432 -Atc "SELECT nextval('orders') FROM generate_series(1, 9)"
