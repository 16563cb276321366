//! Discovery and seeding with real MariaDB and MySQL servers.

use test_support::assert_contains;

use super::server::Database;
use super::{CUTOVER, SEED, high_water_marks};

const WIDTHS: [&str; 5] = ["tinyint", "smallint", "mediumint", "int", "bigint"];

/// Each scenario's name, SQL and expected high-water mark.
const SCENARIOS: [(&str, &str, i64); 4] = [
    ("new", "", 0),
    ("started", "ALTER TABLE {} AUTO_INCREMENT = 50", 49),
    ("deleted", "INSERT INTO {} VALUES (1), (2), (3); DELETE FROM {} WHERE id = 3", 3),
    ("by_hand", "INSERT INTO {} VALUES (120)", 120),
];

/// Unusual `AUTO_INCREMENT` columns: the SQL, the column path and the expected high-water mark.
const SPECIAL_CASES: [(&str, &str, i64); 5] = [
    (
        "CREATE TABLE second (a int PRIMARY KEY, number int AUTO_INCREMENT UNIQUE)",
        "second.number",
        0,
    ),
    (
        "CREATE TABLE grouped (a int, id int AUTO_INCREMENT, PRIMARY KEY (a, id)) ENGINE = \
         MyISAM; INSERT INTO grouped (a) VALUES (1), (1), (2)",
        "grouped.id",
        2,
    ),
    ("CREATE TABLE `select` (`from` int AUTO_INCREMENT PRIMARY KEY)", "select.from", 0),
    ("CREATE TABLE `Ünï``code` (`i'd\\\\` int AUTO_INCREMENT PRIMARY KEY)", "Ünï`code.i'd\\\\", 0),
    // tidb#52622: multi-primary setups interleave IDs with an increment and an offset.
    (
        "CREATE TABLE masters (id int AUTO_INCREMENT PRIMARY KEY); SET SESSION \
         auto_increment_increment = 10, auto_increment_offset = 5; INSERT INTO masters VALUES \
         (NULL), (NULL)",
        "masters.id",
        24,
    ),
];

/// Returns every combination of width, signedness and scenario, plus the special cases.
fn columns() -> Vec<(String, String, i64)> {
    let to_owned =
        |(sql, column, furthest): (&str, &str, i64)| (sql.into(), column.into(), furthest);
    let mut columns: Vec<_> = SPECIAL_CASES.map(to_owned).into();
    for width in WIDTHS {
        for sign in ["signed", "unsigned"] {
            for (scenario, sql, furthest) in SCENARIOS {
                let table = format!("{width}_{sign}_{scenario}");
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
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_mysql_discovery_finds_exactly_the_id_columns() {
    for database in Database::mariadb_and_mysql() {
        let columns = columns();
        assert!(columns.len() >= 40);
        for (sql, _, _) in &columns {
            database.run(sql);
        }
        database.run(
        "CREATE TABLE plain (id int PRIMARY KEY); CREATE VIEW seen AS SELECT * FROM int_signed_new",
    );
        // Application-assigned keys are discovered too.
        let assigned = [("plain.id", 0), ("second.a", 0)];
        let expected = columns.iter().map(|(_, column, furthest)| (&**column, *furthest));
        let expected = expected.chain(assigned);
        let expected =
            expected.map(|(column, furthest)| (format!("{}.{column}", database.name()), furthest));
        assert_eq!(high_water_marks(&database.env), expected.collect());
    }
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_a_plan_for_mariadb_is_seeded_and_verified() {
    for database in Database::mariadb_and_mysql() {
        // A fence needs transactions.
        for (sql, _, _) in columns().iter().filter(|(sql, _, _)| !sql.contains("MyISAM")) {
            database.run(sql);
        }
        let env = &database.env;
        env.ok(&["migrate", "discover", "--measure", "1ms", "--ignore", "*", "-o", "plan.toml"]);
        env.seed_and_fence();
        assert_eq!(env.ok(&["alloc", "int_signed_by_hand"]), "1000121\n");
        assert_eq!(
            env.ok(&["alloc", "tinyint_signed_new"]),
            "64\n",
            "headroom is capped at half of the remaining IDs"
        );
    }
}

#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_unsupported_mariadb_objects_are_reported() {
    let database = Database::mariadb();
    database.run(
        "CREATE TABLE beyond (id bigint unsigned AUTO_INCREMENT PRIMARY KEY);
         INSERT INTO beyond VALUES (9223372036854775809); CREATE SEQUENCE numbers INCREMENT -1;
         CREATE TABLE good (id int AUTO_INCREMENT PRIMARY KEY)",
    );
    let output = database.env.run(&["migrate", "discover", "--measure", "1ms", "-o", "plan.toml"]);
    let output = output.replace(database.name(), "shop");
    assert!(output.starts_with("good: starts at 1000001"), "{output}");
    assert_contains!(output, "shop.beyond.id: 9223372036854775810 is not a valid bigint");
    assert_contains!(output, "shop.numbers: cannot be planned: descending");
    database.run("ALTER TABLE good ENGINE = MyISAM");
    database.env.ok(&SEED);
    let fence = ["migrate", "fence", "plan.toml", "--measure", "1ms"];
    database.env.fails(1, "good: MyISAM keeps rows that a trigger rejects", &fence);
}

#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_mariadb_keys_without_auto_increment_get_table_fences() {
    let database = Database::mariadb();
    database.run(
        "CREATE TABLE hibernate_sequences (name varchar(50) PRIMARY KEY, next bigint); INSERT \
         INTO hibernate_sequences VALUES ('c', 11);
         CREATE TABLE customers (id bigint PRIMARY KEY, x int); INSERT INTO customers VALUES \
         (10, 1);
         CREATE TABLE profiles (customer bigint PRIMARY KEY REFERENCES customers (id));
         CREATE SEQUENCE numbers START 11; CREATE SEQUENCE unused;
         CREATE TABLE orders (id int PRIMARY KEY DEFAULT nextval(numbers), x int); INSERT INTO \
         orders VALUES (10, 1);
         CREATE TABLE clocks (id bigint PRIMARY KEY, x int);
         CREATE TRIGGER ticks BEFORE INSERT ON clocks FOR EACH ROW SET NEW.id = UUID_SHORT()",
    );
    let env = &database.env;
    env.plan_with("5", &["--independent", "customers,clocks", "--ignore", "unused"]);
    let plan = env.plan();
    assert_eq!(plan.matches(", fence = \"table\" }").count(), 3, "{plan}");
    let borrowed = format!("need no sequence: {}.profiles.customer\n\n[seq", database.name());
    assert!(plan.contains(&borrowed), "the key holds another table's IDs: {plan}");
    env.seed_and_fence();
    let mut session = database.session();
    for table in ["customers", "orders"] {
        let first: i64 = env.ok(&["alloc", table]).trim().parse().unwrap();
        session.run(&format!("INSERT INTO {table} VALUES ({}, 1)", first - 1)).unwrap();
        session.run(&format!("INSERT INTO {table} VALUES ({first}, 1)")).unwrap_err();
    }
    for _ in 11..=14 {
        session.run("INSERT INTO orders (x) VALUES (1)").unwrap();
    }
    session.run("INSERT INTO orders (x) VALUES (1)").unwrap_err();
    session.run("INSERT INTO orders (x) VALUES (1)").unwrap_err();
    session.run("INSERT INTO clocks (x) VALUES (1)").unwrap_err();
    // If one table cannot be closed, none is.
    database.run("ALTER TABLE clocks ENGINE = MyISAM");
    env.fails(1, "", &CUTOVER);
    session.run("INSERT INTO orders VALUES (9, 1)").unwrap();
}

/// Separate target sequences would split one ID space and overlap.
#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_tables_sharing_a_mariadb_sequence_share_one_entry() {
    let database = Database::mariadb();
    let env = &database.env;
    database.run(
        "CREATE SEQUENCE numbers; CREATE TABLE credits (id bigint PRIMARY KEY DEFAULT \
         nextval(numbers), x int);
         CREATE TABLE invoices (id int PRIMARY KEY DEFAULT nextval(numbers), x int);
         INSERT INTO credits (x) VALUES (1); INSERT INTO invoices (x) VALUES (1), (2);",
    );
    env.plan_and_seed("10");
    env.seed_and_fence();
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 1);
    // MariaDB has cached 1,000 values, which count as issued.
    assert_eq!(env.ok(&["alloc", "credits"]), "1011\n");
    for table in ["credits", "invoices"] {
        database.run(&format!("INSERT INTO {table} VALUES (1010, 1)"));
        database.session().run(&format!("INSERT INTO {table} VALUES (1011, 1)")).unwrap_err();
    }
}
