// postgres: 10 IDs, with and without a parameter
const { default: postgres } = require("postgres");

(async () => {
  const ids = postgres({ host: "127.0.0.1", port: 7432 });
  for (let i = 0; i < 5; i++) {
    console.log((await ids`SELECT nextval('orders')`)[0].nextval);
    console.log((await ids`SELECT nextval(${"orders"})`)[0].nextval);
  }
  await ids.end();
})();
