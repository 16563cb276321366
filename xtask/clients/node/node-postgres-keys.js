// pg: an integer, a UUID and a date as keys
const assert = require("assert");
const { Client } = require("pg");

(async () => {
  const client = new Client({ host: "127.0.0.1", port: 7432 });
  await client.connect();
  const next = async (argument, key) =>
    console.log((await client.query(`SELECT nextval('tickets', ${argument})`, [key])).rows[0].nextval);
  const uuid = "7c9e6679-7425-40de-944b-e07fc1f90ae7";
  for (const key of [42, 42n, uuid]) await next("$1", key);
  await next("$1::bigint", 42);
  await next("$1::uuid", uuid.toUpperCase());
  for (const hour of [0, 12, 23]) await next("$1::date", new Date(2027, 2, 1, hour));
  await assert.rejects(next("$1", new Date(2027, 2, 1)), { hint: /\$1::date/ });
  await client.end();
})();
