//! On a real MariaDB.

use super::server::Database;
use super::{CUTOVER, SEED, objects};

const WIDTHS: [&str; 5] = ["tinyint", "smallint", "mediumint", "int", "bigint"];

/// What has happened to a table, and how far it has come then.
const STORIES: [(&str, &str, i64); 4] = [
    ("new", "", 0),
    ("started", "ALTER TABLE {} AUTO_INCREMENT = 50", 49),
    ("deleted", "INSERT INTO {} VALUES (1), (2), (3); DELETE FROM {} WHERE id = 3", 3),
    ("by_hand", "INSERT INTO {} VALUES (120)", 120),
];

/// Statements that make one more column with `AUTO_INCREMENT` each, its table and column, and how far it has come then.
const OTHERS: [(&str, &str, i64); 5] = [
    (
        "CREATE TABLE second (a int PRIMARY KEY, number int AUTO_INCREMENT UNIQUE)",
        "second.number",
        0,
    ),
    (
        "CREATE TABLE grouped (a int, id int AUTO_INCREMENT, PRIMARY KEY (a, id)) ENGINE = MyISAM; INSERT INTO grouped (a) VALUES (1), (1), (2)",
        "grouped.id",
        2,
    ),
    ("CREATE TABLE `select` (`from` int AUTO_INCREMENT PRIMARY KEY)", "select.from", 0),
    ("CREATE TABLE `Ünï``code` (`i'd\\\\` int AUTO_INCREMENT PRIMARY KEY)", "Ünï`code.i'd\\\\", 0),
    // tidb#52622: two masters, of which this one gives the odd ids.
    (
        "CREATE TABLE masters (id int AUTO_INCREMENT PRIMARY KEY); SET SESSION auto_increment_increment = 10, auto_increment_offset = 5; INSERT INTO masters VALUES (NULL), (NULL)",
        "masters.id",
        24,
    ),
];

/// Every width, signed and unsigned, in every story, and the others.
fn columns() -> Vec<(String, String, i64)> {
    let own = |(sql, column, furthest): (&str, &str, i64)| (sql.into(), column.into(), furthest);
    let mut columns: Vec<_> = OTHERS.map(own).into();
    for width in WIDTHS {
        for sign in ["signed", "unsigned"] {
            for (story, sql, furthest) in STORIES {
                let table = format!("{width}_{sign}_{story}");
                let create = "CREATE TABLE {} (id TYPE AUTO_INCREMENT PRIMARY KEY)";
                let create = create.replace("TYPE", &format!("{width} {sign}"));
                let sql = format!("{create}; {sql}").replace("{}", &table);
                columns.push((sql, format!("{table}.id"), furthest));
            }
        }
    }
    columns
}

#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_every_column_of_a_mariadb_is_found_and_no_other() {
    for database in Database::mariadb_and_mysql() {
        let columns = columns();
        assert!(columns.len() >= 40);
        for (sql, _, _) in &columns {
            database.run(sql);
        }
        database.run(
        "CREATE TABLE plain (id int PRIMARY KEY); CREATE VIEW seen AS SELECT * FROM int_signed_new",
    );
        let discover = ["migrate", "discover", "--json", "--head-room", "0"];
        let found = objects(&database.env.done(&discover), "source");
        let mut found: Vec<(String, i64)> = found
            .into_iter()
            .map(|(name, object)| (name, object["furthest"].as_i64().unwrap()))
            .collect();
        // Keys that an application fills are fenced by their tables.
        let brought = [("plain.id", 0), ("second.a", 0)];
        let expected = columns.iter().map(|(_, column, furthest)| (&**column, *furthest));
        let expected = expected.chain(brought);
        let expected =
            expected.map(|(column, furthest)| (format!("{}.{column}", database.name()), furthest));
        let mut expected: Vec<(String, i64)> = expected.collect();
        found.sort_unstable();
        expected.sort_unstable();
        assert_eq!(found, expected);
    }
}

#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_a_plan_for_mariadb_is_seeded_and_verified() {
    for database in Database::mariadb_and_mysql() {
        // A fence needs transactions.
        for (sql, _, _) in columns().iter().filter(|(sql, _, _)| !sql.contains("MyISAM")) {
            database.run(sql);
        }
        let env = &database.env;
        env.done(&["migrate", "discover", "--measure", "1ms", "-o", "plan.toml"]);
        env.seed_and_fence();
        assert_eq!(env.done(&["alloc", "int_signed_by_hand"]), "1000121\n");
        assert_eq!(
            env.done(&["alloc", "tinyint_signed_new"]),
            "2\n",
            "a hundredth of what fits is left to the source"
        );
    }
}

/// What no bigint holds can't be moved, and is said so.
#[test]
#[ignore = "sources: needs a MariaDB"]
fn sources_what_can_not_go_on_from_mariadb_is_named() {
    let database = Database::mariadb();
    database.run(
        "CREATE TABLE beyond (id bigint unsigned AUTO_INCREMENT PRIMARY KEY);
         INSERT INTO beyond VALUES (9223372036854775809); CREATE SEQUENCE numbers;
         CREATE TABLE good (id int AUTO_INCREMENT PRIMARY KEY)",
    );
    let shown = database.env.run(&["migrate", "discover", "--measure", "1ms", "-o", "plan.toml"]);
    let shown = shown.replace(database.name(), "shop");
    assert!(shown.starts_with("good: starts at 1000001"), "{shown}");
    assert!(shown.contains("shop.beyond.id: 9223372036854775810 is no bigint"), "{shown}");
    assert!(
        shown.contains("shop.numbers is a sequence object that no column's default asks"),
        "{shown}"
    );
    database.run("ALTER TABLE good ENGINE = MyISAM");
    database.env.done(&SEED);
    let fence = ["migrate", "fence", "plan.toml", "--measure", "1ms"];
    database.env.refuses(1, "good: MyISAM keeps a row that a trigger refuses", &fence);
}

/// Every way to make ids that needs no `AUTO_INCREMENT`.
#[test]
#[ignore = "sources: needs a MariaDB"]
fn sources_a_key_in_mariadb_that_does_not_count_is_fenced_by_its_table() {
    let database = Database::mariadb();
    database.run(
        "CREATE TABLE hibernate_sequences (name varchar(50) PRIMARY KEY, next bigint); INSERT INTO hibernate_sequences VALUES ('c', 11);
         CREATE TABLE customers (id bigint PRIMARY KEY, x int); INSERT INTO customers VALUES (10, 1);
         CREATE TABLE profiles (customer bigint PRIMARY KEY REFERENCES customers (id));
         CREATE SEQUENCE numbers START 11; CREATE SEQUENCE unused;
         CREATE TABLE orders (id int PRIMARY KEY DEFAULT nextval(numbers), x int); INSERT INTO orders VALUES (10, 1);
         CREATE TABLE clocks (id bigint PRIMARY KEY, x int);
         CREATE TRIGGER ticks BEFORE INSERT ON clocks FOR EACH ROW SET NEW.id = UUID_SHORT()",
    );
    let env = &database.env;
    let discovered = env.run(&["migrate", "discover", "--head-room", "5", "-o", "plan.toml"]);
    assert!(discovered.contains("unused is a sequence object that no column's default asks"));
    let plan = std::fs::read_to_string(env.path("plan.toml")).unwrap();
    assert_eq!(plan.matches(", fence = \"table\" }").count(), 3, "{plan}");
    let borrowed = format!("need no sequence: {}.profiles.customer\n\n[seq", database.name());
    assert!(plan.contains(&borrowed), "its ids are those of another table: {plan}");
    let ignored = format!("ignored = [\"{}.unused\"]", database.name());
    env.write("plan.toml", &plan.replace("ignored = []", &ignored));
    env.seed_and_fence();
    let mut session = database.session();
    for table in ["customers", "orders"] {
        let first: i64 = env.done(&["alloc", table]).trim().parse().unwrap();
        session.run(&format!("INSERT INTO {table} VALUES ({}, 1)", first - 1)).unwrap();
        session.run(&format!("INSERT INTO {table} VALUES ({first}, 1)")).unwrap_err();
    }
    for _ in 11..=14 {
        session.run("INSERT INTO orders (x) VALUES (1)").unwrap();
    }
    session.run("INSERT INTO orders (x) VALUES (1)").unwrap_err();
    session.run("INSERT INTO orders (x) VALUES (1)").unwrap_err();
    session.run("INSERT INTO clocks (x) VALUES (1)").unwrap_err();
    // One table that can't be closed keeps all others open.
    database.run("ALTER TABLE clocks ENGINE = MyISAM");
    env.refuses(1, "", &CUTOVER);
    session.run("INSERT INTO orders VALUES (9, 1)").unwrap();
}

/// Two sequences for it would each give what the other side gives.
#[test]
#[ignore = "sources: needs a MariaDB"]
fn sources_tables_that_ask_one_sequence_object_share_a_sequence() {
    let database = Database::mariadb();
    let env = &database.env;
    database.run(
        "CREATE SEQUENCE numbers; CREATE TABLE credits (id bigint PRIMARY KEY DEFAULT nextval(numbers), x int);
         CREATE TABLE invoices (id int PRIMARY KEY DEFAULT nextval(numbers), x int);
         INSERT INTO credits (x) VALUES (1); INSERT INTO invoices (x) VALUES (1), (2);",
    );
    env.plan_and_seed("10");
    env.seed_and_fence();
    assert_eq!(env.done(&["list", "--json"]).lines().count(), 1);
    // The server has taken a thousand for its cache.
    assert_eq!(env.done(&["alloc", "credits"]), "1011\n");
    for table in ["credits", "invoices"] {
        database.run(&format!("INSERT INTO {table} VALUES (1010, 1)"));
        database.session().run(&format!("INSERT INTO {table} VALUES (1011, 1)")).unwrap_err();
    }
}
