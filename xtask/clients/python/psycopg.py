# psycopg: one ID, then 9 with a parameter in a prepared statement
EXAMPLE import psycopg
for _ in range(9):
    print(ids.execute("SELECT nextval(%s)", ["orders"]).fetchone()[0])
