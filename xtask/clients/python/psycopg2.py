# psycopg2-binary: 10 IDs in a transaction that is rolled back
import psycopg2

ids = psycopg2.connect("host=127.0.0.1 port=7432")
cursor = ids.cursor()
for _ in range(10):
    cursor.execute("SELECT nextval(%s)", ["orders"])
    print(cursor.fetchone()[0])
ids.rollback()
