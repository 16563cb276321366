//! `lseq migrate discover` on SQLite and CSV sources.

use insta::assert_snapshot;

use super::{FENCE, ROLLBACK, VERIFY, change, csv, objects, shop};
use crate::env::TestEnv;

#[test]
fn the_plan_is_human_readable() {
    let env = shop(
        "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, what TEXT);
         CREATE TABLE customers (id INTEGER PRIMARY KEY);
         INSERT INTO orders VALUES (5000, 'tea');",
    );
    assert_snapshot!(env.run(&["migrate", "discover", "--measure", "1ms", "-o", "plan.toml"]), @"
    customers: starts at 1000001, main.customers.id has reached 0
    orders: starts at 1005001, main.orders.id has reached 5000
    --- exit 0
    note: will the source's tables ever store an ID from a sequence? This plan assumes so, and those without a table fence accept such IDs (auto-increment tables only after the cutover). Answer with `--rows stay` for yes, as with dual writes, or `--rows move` for no
    note: a newer row can get a smaller ID; if code sorts by a key to find the newest row, set `strict = true` in its entry before you seed the plan
    ");
    assert_snapshot!(env.filtered(&env.plan()), @r#"
    # Sequences: 2. To review (listed first): 1. Unresolved: 0.
    # The source issued no IDs in 1ms; `lseq migrate watch` shows how long the headroom lasts.
    # The source issues the IDs before each start_value, and the target issues the rest.
    # Review, edit and commit this file, then pass it to `lseq migrate seed`.
    # To skip a column, delete its entry and add "schema.table.column" to `ignored`.

    version = 2
    source = { kind = "sqlite", identity = "[FOLDER]/shop.db" }

    [scope]
    schemas = []
    tables = []
    ignored = []

    [sequences]
    # no AUTOINCREMENT: deleted IDs above the current maximum are unknown
    customers = { start_value = 1000001, furthest = 0, columns = [["main", "customers", "id"]] }

    orders = { start_value = 1005001, furthest = 5000, columns = [["main", "orders", "id"]] }
    "#);
    assert_snapshot!(env.run(&["migrate", "discover", "--measure", "1ms", "-o", "plan.toml"]), @"
    --- exit 1
    error: plan.toml already exists

    hint: nothing was written: plans are never overwritten; choose another file
    ");
    let printed = env.ok(&["migrate", "discover", "--measure", "1ms"]);
    assert_eq!(printed, env.plan());
}

/// Ways to declare a rowid alias.
const KEYS: [&str; 8] = [
    "{} INTEGER PRIMARY KEY AUTOINCREMENT",
    "{} INTEGER PRIMARY KEY",
    "{} integer primary key asc",
    "{} \"INTEGER\" NOT NULL PRIMARY KEY",
    "{} INTEGER CONSTRAINT k PRIMARY KEY ON CONFLICT FAIL AUTOINCREMENT",
    "x TEXT, {} INTEGER, PRIMARY KEY ({})",
    "{} INTEGER, x TEXT, CONSTRAINT k PRIMARY KEY ({} AUTOINCREMENT)",
    "{} INTEGER /* INT */ PRIMARY KEY CHECK ({} > 0)",
];
const NAMES: [&str; 5] = ["id", "Mixed Case", "a \" i'd", "注文", "select"];

/// Finds rowid aliases and the integer keys that an application fills.
#[test]
fn every_key_of_an_sqlite_file_is_found_and_no_other() {
    let env = shop(
        "CREATE TABLE filled_int (id INT PRIMARY KEY);
         CREATE TABLE filled_desc (id INTEGER PRIMARY KEY DESC);
         CREATE TABLE no_two (a INTEGER, b INTEGER, PRIMARY KEY (a, b));
         CREATE TABLE filled_rowid (id INTEGER PRIMARY KEY) WITHOUT ROWID;
         CREATE TABLE no_own (id INTEGER PRIMARY KEY REFERENCES filled_int);
         CREATE TABLE no_own_text (id TEXT PRIMARY KEY REFERENCES no_text);
         CREATE TABLE no_text (id TEXT PRIMARY KEY);
         CREATE TABLE no_key (id INTEGER);
         CREATE VIEW v AS SELECT * FROM filled_int;",
    );
    let quoted = |name: &str| format!("\"{}\"", name.replace('"', "\"\""));
    let mut expected = Vec::new();
    for (number, key) in KEYS.iter().enumerate() {
        for name in NAMES {
            let (table, columns) = (format!("{name}{number}"), key.replace("{}", &quoted(name)));
            change(&env, &format!("CREATE TABLE {} ({columns})", quoted(&table)));
            expected.push(format!("main.{table}.{name}"));
        }
    }
    let discover = ["migrate", "discover", "--headroom", "0", "--independent", "*"];
    let found = objects(&env.ok(&[&discover[..], &["--json"]].concat()), "source");
    assert_eq!(expected.len(), 40);
    expected.extend(["int", "desc", "rowid"].map(|table| format!("main.filled_{table}.id")));
    expected.sort_unstable();
    assert_eq!(found.into_keys().collect::<Vec<_>>(), expected);
    let plan = env.ok(&discover);
    assert!(plan.contains("need no sequence: main.no_own.id\n\n[sequences]\n"), "{plan}");
}

/// A fence on a shadow table would break writes to the full-text index.
#[test]
fn shadow_tables_are_ignored() {
    let env =
        shop("CREATE VIRTUAL TABLE f USING fts5(a); CREATE TABLE orders (id INTEGER PRIMARY KEY);");
    env.plan_and_seed("5");
    env.ok(&FENCE);
    change(&env, "INSERT INTO f(a) VALUES ('one'); INSERT INTO f(a) VALUES ('two');");
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 1);
}

/// The keyword appears only in a name, a comment and a string, so the table has no counter.
#[test]
fn the_word_autoincrement_does_not_imply_a_counter() {
    let env = shop(
        "CREATE TABLE \"autoincrement\" (id INTEGER PRIMARY KEY /* no AUTOINCREMENT */, x DEFAULT \
         'AUTOINCREMENT');
         INSERT INTO \"autoincrement\" (id) VALUES (10);",
    );
    env.plan_and_seed("5");
    assert_eq!(env.ok(&["alloc", "autoincrement"]), "16\n");
    env.fails(1, "has no AUTOINCREMENT counter", &ROLLBACK);
}

/// Existing sequences keep issuing IDs while the plan is extended.
#[test]
fn a_new_table_can_be_added_to_an_active_plan() {
    let env = shop(
        "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT);
         CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT);",
    );
    let add = ["migrate", "discover", "--headroom", "9", "--add-to", "plan.toml"];
    env.plan_and_seed("9");
    env.ok(&FENCE);
    assert_eq!(env.ok(&["alloc", "orders"]), "10\n");
    assert_eq!(env.ok(&add), "", "nothing is new");
    let plan = env.plan();
    env.write("plan.toml", &format!("# Ours.\n{plan}"));
    change(&env, "CREATE TABLE late (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    assert_eq!(env.ok(&add), "late: starts at 10, main.late.id has reached 0\n");
    assert!(env.plan().starts_with("# Ours.\n"));
    env.fails(1, "error: late: it was not seeded", &VERIFY);
    env.seed_and_fence();
    assert_eq!(env.ok(&["alloc", "orders"]), "11\n");
    assert_eq!(env.ok(&["alloc", "late"]), "10\n");
}

/// Returns the high-water mark and the start value with no headroom.
fn furthest_and_start(env: &TestEnv, source: &str) -> (i64, i64) {
    let found = objects(&env.ok(&["migrate", "discover", "--json", "--headroom", "0"]), "source");
    let number = |key: &str| found[source][key].as_i64().unwrap();
    (number("furthest"), number("start_value"))
}

/// vitess#15295: `max(id)` of an empty table is NULL, which must not cause an error or ID 0.
#[test]
fn an_empty_table_starts_at_one() {
    let env = shop("CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    assert_eq!(furthest_and_start(&env, "main.t.id"), (0, 1));
}

/// gh-ost#381: the IDs of deleted rows must not be reissued.
#[test]
fn deleted_rows_above_the_largest_id_still_count() {
    let env = shop(
        "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT);
         INSERT INTO t VALUES (1), (2), (3); DELETE FROM t WHERE id = 3;",
    );
    assert_eq!(furthest_and_start(&env, "main.t.id"), (3, 4));
}

/// tidb#2285: explicit IDs can be ahead of the counter.
#[test]
fn explicit_ids_raise_the_high_water_mark() {
    let env = shop(
        "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES (150);
         UPDATE sqlite_sequence SET seq = 7;",
    );
    assert_eq!(furthest_and_start(&env, "main.t.id"), (150, 151));
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_the_headroom_grows_with_the_id_rate() {
    let env = shop("CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    let mut discover = env.spawn(&["migrate", "discover", "--measure", "2s", "--json"]);
    // Insert continuously, so that the two readings always differ.
    let mut id = 0;
    while discover.try_wait().unwrap().is_none() {
        id += 1000;
        change(&env, &format!("INSERT INTO t VALUES ({id})"));
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    let output = crate::env::finish(discover);
    let found = objects(&String::from_utf8(output.stdout).unwrap(), "source");
    let (furthest, start) = (&found["main.t.id"]["furthest"], &found["main.t.id"]["start_value"]);
    let room = start.as_i64().unwrap() - furthest.as_i64().unwrap();
    // At least 1,000 IDs in two seconds, extrapolated to 30 days.
    assert!(room > 1_000_000_000, "{found:?}");
}

#[test]
fn a_csv_file_is_a_source() {
    let env = csv("orders,id,int,41,60\n\"a,b\",id,bigint,7,\nfull,id,int,2147483647,\n");
    assert_snapshot!(env.run(&["migrate", "discover", "--headroom", "10", "--json"]), @r#"
    {"sequence":"orders","source":"orders.id","furthest":60,"start_value":71,"remarks":[]}
    {"sequence":"a,b","source":"a,b.id","furthest":7,"start_value":18,"remarks":[]}
    --- exit 1
    {"note":"will the source's tables ever store an ID from a sequence? This plan assumes so, and those without a table fence accept such IDs. Answer with `--rows stay` for yes, as with dual writes, or `--rows move` for no"}
    {"note":"a newer row can get a smaller ID; if code sorts by a key to find the newest row, set `strict = true` in its entry before you seed the plan"}
    {"error":"full.id: the source is at 2147483647 of 2147483647, so a headroom of 10 leaves no IDs for the target; with `--rows move`, the target is a bigint","causes":[],"hint":null,"exit":1}
    {"error":"the plan is incomplete: 1 problem","causes":[],"hint":"fix the errors above and discover again, or resolve them in the plan","exit":1}
    "#);
    let env = csv("orders,id,int,,\n");
    assert_snapshot!(env.run(&["migrate", "discover", "--headroom", "10"]), @"
    --- exit 1
    error: [FOLDER]/columns.csv: line 2: max_id and counter are both empty: use 0 for a table that never had a row

    hint: expected the header table,column,type,max_id,counter, where type is smallint, int or bigint, max_id is the largest stored ID and counter is the last issued ID; at least one of the last two is required
    ");
    let env = csv("orders,id,int,9223372036854775808,\n");
    assert_snapshot!(env.run(&["migrate", "discover", "--headroom", "10"]), @"
    --- exit 1
    error: [FOLDER]/columns.csv: line 2: `9223372036854775808` is not a bigint: write all its digits, without separators

    hint: expected the header table,column,type,max_id,counter, where type is smallint, int or bigint, max_id is the largest stored ID and counter is the last issued ID; at least one of the last two is required
    ");
}

/// The headroom must leave at least one ID for the target.
#[test]
fn a_headroom_beyond_the_column_range_is_refused() {
    let env = shop("CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    let all = i64::MAX.to_string();
    assert_snapshot!(env.run(&["migrate", "discover", "--headroom", &all, "--json"]), @r#"
    --- exit 1
    {"error":"main.t.id: the source is at 0 of 9223372036854775807, so a headroom of 9223372036854775807 leaves no IDs for the target","causes":[],"hint":null,"exit":1}
    {"error":"the plan is incomplete: 1 problem","causes":[],"hint":"fix the errors above and discover again, or resolve them in the plan","exit":1}
    "#);
}
