// knex pg: 10 IDs through its pool
const ids = require("knex")({ client: "pg", connection: { host: "127.0.0.1", port: 7432 } });

(async () => {
  for (let i = 0; i < 10; i++) console.log((await ids.raw("SELECT nextval(?)", "orders")).rows[0].nextval);
  await ids.destroy();
})();
