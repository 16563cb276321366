//! A schema with 500 tables and 100 routines that use dynamic SQL stays reviewable.

use std::fmt::Write as _;

use super::terminal::Terminal;
use crate::migrate::server::Database;

const TABLES: usize = 500;
const ROUTINES: usize = 100;
/// The rows and columns of a terminal.
const SCREEN: (usize, usize) = (24, 100);

/// Returns the schema. Its routines are reports, archiving jobs and audit triggers.
fn schema() -> String {
    let mut sql = "CREATE TABLE log (name text);".to_owned();
    for table in 0..TABLES {
        let _ = write!(sql, "CREATE TABLE t{table} (id bigserial PRIMARY KEY);");
    }
    for routine in 0..ROUTINES {
        let _ = match routine % 3 {
            0 => write!(
                sql,
                "CREATE FUNCTION report{routine}(name text) RETURNS SETOF bigint LANGUAGE plpgsql AS
                 $$ BEGIN RETURN QUERY EXECUTE format('SELECT id FROM %I', name); END $$;"
            ),
            1 => write!(
                sql,
                "CREATE PROCEDURE archive{routine}(name text) LANGUAGE plpgsql AS
                 $$ BEGIN EXECUTE format('INSERT INTO %I SELECT * FROM t{routine}', name); END $$;"
            ),
            _ => write!(
                sql,
                "CREATE FUNCTION audit{routine}() RETURNS trigger LANGUAGE plpgsql AS
                 $$ BEGIN EXECUTE format('INSERT INTO log VALUES (%L)', TG_TABLE_NAME);
                    RETURN NULL; END $$;
                 CREATE TRIGGER audit AFTER UPDATE ON t{routine}
                 FOR EACH ROW EXECUTE FUNCTION audit{routine}();"
            ),
        };
    }
    sql
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_large_schema_needs_no_review_with_table_fences_and_one_screen_without() {
    let database = Database::postgres_with(&schema());
    let mut terminal = Terminal::new(&database.env, 0);

    let findings = terminal.run("migrate discover --headroom 5 -o plan.toml").ok().err().unwrap();
    let rows: usize = findings.lines().map(|line| line.len().div_ceil(SCREEN.1).max(1)).sum();
    assert!(rows <= SCREEN.0, "the findings take {rows} rows:\n{findings}");
    test_support::assert_contains!(findings, "dynamic SQL");
    let plan = terminal.plan();
    assert_eq!(plan.matches("\" = { digest = ").count(), ROUTINES, "the plan lists every routine");

    terminal.delete_plan();
    terminal.run("migrate discover --headroom 5 --fence table -o plan.toml").ok().unwrap();
    assert_eq!(terminal.entries().len(), TABLES);

    // The other steps take much longer for each table. A scope excludes no routine from analysis.
    terminal.delete_plan();
    for step in [
        "migrate discover --headroom 5 --fence table --table t0 --table t2 -o plan.toml",
        "migrate seed plan.toml --execute",
        "migrate fence plan.toml --measure 1ms --execute --lock-timeout 2m",
        "migrate verify plan.toml",
    ] {
        terminal.run(step).ok().unwrap_or_else(|errors| panic!("{step}: {errors}"));
    }

    // The unreviewed routines cannot store a target ID.
    let error = database.session().run("INSERT INTO t1 VALUES (6); CALL archive1('t0')");
    test_support::assert_contains!(error.unwrap_err(), "lseq_fence");
}
