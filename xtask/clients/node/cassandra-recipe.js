// cassandra-driver: 10 rows stored in Cassandra
const { Client } = require("cassandra-driver");
const { createClient } = require("redis");

EXAMPLE AbortSignal

(async () => {
  const cache = await createClient({ url: "redis://127.0.0.1:6379" }).connect();
  await cache.set("page", "cached");
  await cache.close();
  const db = new Client({ contactPoints: ["cassandra-1"], localDataCenter: "dc1", keyspace: "shop" });
  for (let i = 0; i < 10; i++) {
    const id = await createOrder(db, "lamp");
    const rows = await db.execute("SELECT id FROM orders WHERE id = ?", [id], { prepare: true });
    console.log(rows.first().id.toString());
  }
  await db.shutdown();
})();
