# sqlalchemy psycopg: 10 rows of a mapped class
EXAMPLE from sqlalchemy
from sqlalchemy import select
from sqlalchemy.orm import Session

rows = create_engine("sqlite://")
Base.metadata.create_all(rows)
with Session(rows) as session:
    session.add_all(Order() for _ in range(10))
    session.commit()
    print(*session.scalars(select(Order.id)), sep="\n")
