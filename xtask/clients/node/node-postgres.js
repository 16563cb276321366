// pg: one ID, then 9 with a named statement
EXAMPLE require("pg")
const { Client } = require("pg");

(async () => {
  const client = new Client({ host: "127.0.0.1", port: 7432 });
  await client.connect();
  const next = { name: "next", text: "SELECT nextval($1)", values: ["orders"] };
  for (let i = 0; i < 9; i++) console.log((await client.query(next)).rows[0].nextval);
  await client.end();
})();
