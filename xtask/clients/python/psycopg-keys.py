# psycopg: an integer, a UUID and a date as keys, in text and binary form
import datetime
import uuid

import psycopg

keys = {
    "bigint": 42,
    "uuid": uuid.UUID("7c9e6679-7425-40de-944b-e07fc1f90ae7"),
    "date": datetime.date(2027, 3, 1),
}
ids = psycopg.connect("host=127.0.0.1 port=7432", autocommit=True)
for cast, key in keys.items():
    for argument in ["%s", "%t", "%b", f"%s::{cast}"]:
        print(ids.execute(f"SELECT nextval('tickets', {argument})", [key]).fetchone()[0])
noon = datetime.datetime(2027, 3, 1, 12)
print(ids.execute("SELECT nextval('tickets', %s::date)", [noon]).fetchone()[0])
for key in [noon, noon.replace(tzinfo=datetime.UTC)]:
    try:
        print(ids.execute("SELECT nextval('tickets', %s)", [key]).fetchone()[0])
    except psycopg.errors.DatatypeMismatch as error:
        assert "send a date" in error.diag.message_hint
