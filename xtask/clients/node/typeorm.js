// typeorm pg: 10 IDs through a data source
const { DataSource } = require("typeorm");

(async () => {
  const ids = new DataSource({ type: "postgres", host: "127.0.0.1", port: 7432, installExtensions: false });
  await ids.initialize();
  for (let i = 0; i < 10; i++) console.log((await ids.query("SELECT nextval($1)", ["orders"]))[0].nextval);
  await ids.destroy();
})();
