// sequelize pg: 10 IDs through its pool
const { Sequelize, QueryTypes } = require("sequelize");

(async () => {
  const ids = new Sequelize("postgres://127.0.0.1:7432/ids", { logging: false });
  for (let i = 0; i < 10; i++) {
    const [row] = await ids.query("SELECT nextval('orders')", { type: QueryTypes.SELECT });
    console.log(row.nextval);
  }
  await ids.close();
})();
