// redis: one ID, then 9 in a transaction
const { createClient } = require("redis");

(async () => {
  const client = await createClient({ url: "redis://127.0.0.1:7379" }).connect();
  console.log(await client.incr("orders"));
  const several = client.multi();
  for (let i = 0; i < 9; i++) several.incr("orders");
  for (const id of await several.exec()) console.log(id);
  await client.close();
})();
