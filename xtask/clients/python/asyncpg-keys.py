# asyncpg: an integer, a UUID and a date as keys, with the types that the server describes
import asyncio
import datetime
import uuid

import asyncpg

keys = {
    "bigint": 42,
    "uuid": uuid.UUID("7c9e6679-7425-40de-944b-e07fc1f90ae7"),
    "date": datetime.date(2027, 3, 1),
}


async def main():
    ids = await asyncpg.connect("postgresql://ids@127.0.0.1:7432/ids")
    for cast, key in keys.items():
        print(await ids.fetchval(f"SELECT nextval('tickets', $1::{cast})", key))
        print(await ids.fetchval(f"SELECT nextval($1::regclass, $2::{cast})", "tickets", key))
        try:
            print(await ids.fetchval("SELECT nextval('tickets', $1)", key))
        except asyncpg.DataError as error:
            assert "expected str" in str(error)
    await ids.close()


asyncio.run(main())
