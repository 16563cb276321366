// ioredis: one ID, then 9 in a pipeline
const Redis = require("ioredis");

(async () => {
  const ids = new Redis({ host: "127.0.0.1", port: 7379 });
  console.log(await ids.incr("orders"));
  const pipeline = ids.pipeline();
  for (let i = 0; i < 9; i++) pipeline.incr("orders");
  for (const [error, id] of await pipeline.exec()) console.log(error ?? id);
  await ids.quit();
})();
