# psycopg: one ID, then 9 with a parameter in a prepared statement
import psycopg

ids = psycopg.connect("host=127.0.0.1 port=7432", autocommit=True)
print(ids.execute("SELECT nextval('orders')").fetchone()[0])
for _ in range(9):
    print(ids.execute("SELECT nextval(%s)", ["orders"]).fetchone()[0])
