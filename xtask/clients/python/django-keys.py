# django psycopg: an integer, a UUID and a date as keys, which Django writes into the statement
import datetime
import uuid

from django.conf import settings
from django.db import ProgrammingError, connection

ids = {"ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1", "PORT": 7432, "NAME": "ids"}
settings.configure(DATABASES={"default": ids})
keys = {
    "bigint": 42,
    "uuid": uuid.UUID("7c9e6679-7425-40de-944b-e07fc1f90ae7"),
    "date": datetime.date(2027, 3, 1),
}
with connection.cursor() as cursor:
    for cast, key in keys.items():
        for argument in ["%s", f"%s::{cast}"]:
            cursor.execute(f"SELECT nextval('tickets', {argument})", [key])
            print(cursor.fetchone()[0])
    try:
        noon = datetime.datetime(2027, 3, 1, 12, tzinfo=datetime.UTC)
        cursor.execute("SELECT nextval('tickets', %s)", [noon])
        print(cursor.fetchone()[0])
    except ProgrammingError as error:
        assert "send a date" in str(error)
