# asyncpg: 10 IDs through a pool, which resets the connection after each
import asyncio

import asyncpg


async def main():
    async with asyncpg.create_pool("postgresql://ids@127.0.0.1:7432/ids", min_size=1) as ids:
        for _ in range(10):
            print(await ids.fetchval("SELECT nextval($1)", "orders"))


asyncio.run(main())
