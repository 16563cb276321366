//! CSV sources and plans in the encodings and layouts that editors and spreadsheets produce.

use super::{change, shop};
use crate::env::TestEnv;

const CSV: &str = "table,column,type,max_id,counter\norders,id,int,41,60\nitems,id,BIGINT,7,\n";

/// Using only the first row could hide a source that has crossed the boundary.
#[test]
fn duplicate_csv_rows_are_rejected_by_every_step() {
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "csv:columns.csv");
    env.write("columns.csv", CSV);
    env.plan_and_seed("10");
    env.write("columns.csv", &format!("{CSV}orders,id,int,5000,5000\n"));
    for step in [&["discover"][..], &["seed", "plan.toml"], &["verify", "plan.toml"]] {
        let arguments = [&["migrate"][..], step].concat();
        env.fails(1, "lines 2 and 4 both describe orders.id", &arguments);
    }
}

#[test]
fn spreadsheet_exports_produce_the_same_plan() {
    let discover = ["migrate", "discover", "--headroom", "10", "--json"];
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "\"CSV:columns.csv\"\r");
    env.write("columns.csv", CSV);
    let expected = env.ok(&discover);
    let semicolons = format!("sep=;\nIds of the shop;;;;\n{}", CSV.replace(',', ";"));
    let tabs = format!("\u{feff}{}", CSV.replace(',', "\t"));
    for saved in [
        CSV.replace('\n', ",note,\n").into_bytes(),
        format!("\u{feff}{}", semicolons.replace('\n', "\r\n")).into_bytes(),
        tabs.encode_utf16().flat_map(u16::to_le_bytes).collect(),
    ] {
        std::fs::write(env.path("columns.csv"), saved).unwrap();
        assert_eq!(env.ok(&discover), expected);
    }
}

#[test]
fn seed_preserves_line_endings_and_the_byte_order_mark() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    env.ok(&["migrate", "discover", "--headroom", "10", "-o", "plan.toml"]);
    let plan = env.plan();
    let saved = format!("\u{feff}{}", plan.replace('\n', "\r\n"));
    env.write("plan.toml", &saved);
    env.seed_and_fence();
    let seeded = env.plan();
    assert!(seeded.starts_with(saved.trim_end()) && seeded.contains("[seeded]\r\n"), "{seeded}");
    assert_eq!(seeded.matches('\n').count(), seeded.matches("\r\n").count());
}

/// Sequence names cannot contain invisible characters, but table names can.
#[test]
fn invisible_characters_are_stripped_from_sequence_names() {
    let env = shop("CREATE TABLE \"orders\u{200b} \" (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    env.plan_and_seed("10");
    assert_eq!(env.ok(&["alloc", "orders"]), "11\n");
    change(&env, "INSERT INTO \"orders\u{200b} \" VALUES (5)");
    env.fence_and_verify();
}

#[test]
fn plan_edits_preserve_comments_in_any_toml_layout() {
    let fields = "start_value = 11, furthest = 0, columns = [['main','a','id']]";
    let lines = fields.replace(", ", "\n");
    for entries in [
        format!("[sequences] # reviewed\na = {{ {fields} }}"),
        format!("# reviewed\n[sequences.a]\n{lines}"),
        format!("# reviewed\nsequences.a = {{ {fields} }}"),
        format!("# reviewed\nsequences = {{ a = {{ {fields} }} }}"),
        format!("# reviewed\n[[sequence]]\nname = 'a'\n{lines}"),
    ] {
        let env = shop("CREATE TABLE a (id INTEGER PRIMARY KEY)");
        let path = env.path("shop.db").canonicalize().unwrap();
        let source = format!("[source]\nkind='sqlite'\nidentity='{}'\n# end\n", path.display());
        env.write("plan.toml", &format!("# version = 1\nversion=1 # format\n{entries}\n{source}"));
        env.seed_and_fence();
        let scope = "[scope] # after [seeded]\nignored = ['main.c.id']\n";
        env.write("plan.toml", &(env.plan() + scope));
        change(&env, "CREATE TABLE b (id INTEGER PRIMARY KEY); CREATE TABLE c (id INT UNIQUE)");
        env.ok(&["migrate", "discover", "--headroom", "5", "--add-to", "plan.toml"]);
        env.seed_and_fence();
        assert_eq!(env.ok(&["alloc", "b"]), "6\n");
        let plan = env.plan();
        for kept in ["# version = 1\nversion=2 # format\n", "# reviewed\n", &source, scope] {
            assert!(plan.contains(kept), "{kept:?} is missing from:\n{plan}");
        }
    }
}
