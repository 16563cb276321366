//! Runs the operator examples of the server. `cargo xtask check clients` runs the client recipes.

use super::Served;
use super::start_and_stop;
use crate::env::TestEnv;

const PAGE: &str = include_str!("../../../../docs/reference/serve.md");
const RECIPES: &str = include_str!("../../../../docs/guides/recipes.md");

#[test]
#[cfg(feature = "migrate")]
#[ignore = "live: needs a PostgreSQL server"]
fn live_a_column_takes_its_default_from_the_server() {
    let database = crate::migrate::server::Database::postgres();
    let served = Served::start(&database.env, &[]);
    database.run("CREATE TABLE orders (id bigint PRIMARY KEY)");
    let (_, rest) = RECIPES.split_once("```sql\n").unwrap();
    let (code, _) = rest.split_once("```").unwrap();
    database.run(&served.substitute_ports(code));
    let insert = "INSERT INTO orders VALUES (DEFAULT), (DEFAULT) RETURNING id";
    assert_eq!(database.session().ids(insert), [1, 2]);
}

#[test]
fn documented_server_commands_start() {
    let env = TestEnv::embedded();
    env.ok(&["create", "orders"]);
    env.write("serve-password", "secret\n");
    env.write("cert.pem", include_str!("../../../../serve/tests/serve/tls/certificate.pem"));
    env.write("key.pem", include_str!("../../../../serve/tests/serve/tls/key.pem"));
    let servers = PAGE.lines().chain(RECIPES.lines()).filter_map(|line| line.strip_prefix("lseq "));
    let count = servers.map(|options| start_and_stop(&env, options.split(' '))).count();
    assert_eq!(count, 2);
}
