# sqlalchemy psycopg psycopg2-binary: 10 IDs with each driver, each in a separate transaction
from sqlalchemy import Sequence, create_engine

for driver in ["psycopg", "psycopg2"]:
    ids = create_engine(f"postgresql+{driver}://127.0.0.1:7432/ids", pool_pre_ping=True)
    for _ in range(10):
        with ids.begin() as connection:
            print(connection.scalar(Sequence("orders")))
