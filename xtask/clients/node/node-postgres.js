// pg: one ID, then 9 with a named statement
const { Client } = require("pg");

(async () => {
  const client = new Client({ host: "127.0.0.1", port: 7432 });
  await client.connect();
  console.log((await client.query("SELECT nextval('orders')")).rows[0].nextval);
  const next = { name: "next", text: "SELECT nextval($1)", values: ["orders"] };
  for (let i = 0; i < 9; i++) console.log((await client.query(next)).rows[0].nextval);
  await client.end();
})();
