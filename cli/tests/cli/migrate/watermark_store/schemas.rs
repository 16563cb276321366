//! PostgreSQL roles whose search paths lead to different schemas.

use std::sync::Arc;

use lamport_seq::__private::connect_store;
use lamport_seq::Catalog;
use lamport_seq::recovery::{Declaration, declare};
use lamport_seq::store::WatermarkOptions;
use lamport_seq::store::sql::SqlWatermarks;
use test_support::assert_contains;
use tokio::runtime::Runtime;

use super::{ALLOC, Durable, after};
use crate::env::TestEnv;

const CLIENTS: &str = r#""Our IDs""#;
const OTHER_TABLE: &str = "a table that this role's search path does not lead to";

/// Gives new connections another search path at the same address, as another role would have.
fn search(durable: &Durable, path: &str) {
    let database = &durable.database;
    database.run(&format!("ALTER DATABASE {} SET search_path = {path}", database.name()));
}

fn count_tables(durable: &Durable) -> i64 {
    let count = "SELECT count(*) FROM pg_tables WHERE tablename = 'lseq_watermarks'";
    durable.database.session().ids(count)[0]
}

/// Returns a store that has issued ID 1, and whose table is in the schema [`CLIENTS`].
fn store_in_use() -> (Durable, TestEnv) {
    let durable = Durable::postgres();
    durable.database.run(&format!("CREATE SCHEMA {CLIENTS}; CREATE SCHEMA other"));
    search(&durable, CLIENTS);
    let env = durable.initialized_host();
    env.ok(ALLOC);
    (durable, env)
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_init_repairs_a_store_whatever_the_search_path() {
    let (durable, env) = store_in_use();
    env.copy("ids.db", "backup.db");
    let take_id = || env.ok(ALLOC).trim().parse::<i64>().unwrap();

    for (path, has_backup) in [("public", true), ("other", true), ("other", false)] {
        let issued = take_id();
        std::fs::remove_file(env.path("ids.db")).unwrap();
        if has_backup {
            std::fs::copy(env.path("backup.db"), env.path("ids.db")).unwrap();
        }
        search(&durable, path);
        assert_contains!(env.run(&["init"]), "Our IDs", "restored 1 sequence");
        assert_eq!(count_tables(&durable), 1);

        search(&durable, CLIENTS);
        assert!(take_id() > issued);
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_stores_in_separate_schemas_keep_their_tables() {
    let (durable, first) = store_in_use();
    search(&durable, "other");
    let second = durable.initialized_host();
    assert_eq!(count_tables(&durable), 2);
    second.ok(&["init"]);
    assert_eq!(second.ok(ALLOC), "1\n");

    first.ok(&["init"]);
    search(&durable, CLIENTS);
    assert_eq!(first.ok(ALLOC), "2\n");

    // Once the table is gone, only the operator knows where it was.
    durable.database.run("DROP TABLE lseq_watermarks");
    first.fails(1, OTHER_TABLE, &["init"]);
    let url = durable.without_password(&durable.database.url());
    let url = format!("{url}?options=-csearch_path%3D%22Our%5C%20IDs%22");
    first.ok(&["init", "--watermark-store", &url, "--replace-watermark-store=lost"]);
    assert_eq!(first.ok(ALLOC), "3\n");
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_init_does_not_switch_to_a_copy_in_another_schema() {
    let (durable, env) = store_in_use();
    durable.database.run(
        "CREATE TABLE other.lseq_watermarks (LIKE lseq_watermarks INCLUDING ALL);
         INSERT INTO other.lseq_watermarks TABLE lseq_watermarks",
    );
    search(&durable, "public");
    env.fails(1, OTHER_TABLE, &["init"]);

    durable.database.run(&format!("DROP TABLE {CLIENTS}.lseq_watermarks"));
    env.fails(1, "different copies", &["init"]);
    assert_eq!(count_tables(&durable), 1);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_library_does_not_replace_the_table_of_another_search_path() {
    let (durable, env) = store_in_use();
    let runtime = Runtime::new().unwrap();
    let connect = |path: &str| {
        search(&durable, path);
        SqlWatermarks::new(&durable.database.url()).unwrap()
    };

    runtime.block_on(connect(&format!("other, {CLIENTS}")).create_table(after(60_000))).unwrap();
    let error = runtime.block_on(connect("public").create_table(after(60_000))).unwrap_err();
    assert_contains!(error.to_string(), OTHER_TABLE);
    assert_eq!(count_tables(&durable), 1);

    let other = connect("other");
    let declared = runtime.block_on(async {
        other.create_table(after(60_000)).await.unwrap();
        let url = format!("sqlite:{}", env.path("ids.db").display());
        let options = WatermarkOptions::default().independent(Arc::new(other));
        let store = connect_store(&url).await.unwrap().with_watermarks(options);
        declare(&Catalog::new(&store), Declaration::Independent).await
    });
    assert_contains!(format!("{:?}", declared.unwrap_err()), OTHER_TABLE);
}
