//! Lists and plans as people, editors and spreadsheets save them.

use super::{FENCE, VERIFY, change, shop};
use crate::env::TestEnv;

const LIST: &str = "table,column,type,max_id,counter\norders,id,int,41,60\nitems,id,BIGINT,7,\n";

/// The first of two lines counted, and `verify` was content with a source that was past the line.
#[test]
fn a_list_that_says_two_things_of_one_column_is_refused_by_every_step() {
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "csv:columns.csv");
    env.write("columns.csv", LIST);
    env.plan_and_seed("10");
    env.write("columns.csv", &format!("{LIST}orders,id,int,5000,5000\n"));
    for step in [&["discover"][..], &["seed", "plan.toml"], &["verify", "plan.toml"]] {
        let arguments = [&["migrate"][..], step].concat();
        env.refuses(1, "lines 2 and 4 are both for orders.id", &arguments);
    }
}

#[test]
fn a_list_is_the_same_however_a_spreadsheet_saved_it() {
    let discover = ["migrate", "discover", "--head-room", "10", "--json"];
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "\"CSV:columns.csv\"\r");
    env.write("columns.csv", LIST);
    let expected = env.done(&discover);
    let semicolons = format!("sep=;\nIds of the shop;;;;\n{}", LIST.replace(',', ";"));
    let tabs = format!("\u{feff}{}", LIST.replace(',', "\t"));
    for saved in [
        LIST.replace('\n', ",note,\n").into_bytes(),
        format!("\u{feff}{}", semicolons.replace('\n', "\r\n")).into_bytes(),
        tabs.encode_utf16().flat_map(u16::to_le_bytes).collect(),
    ] {
        std::fs::write(env.path("columns.csv"), saved).unwrap();
        assert_eq!(env.done(&discover), expected);
    }
}

/// `seed` notes in the plan where its sequences live, and leaves the rest as it was saved.
#[test]
fn a_plan_keeps_the_line_ends_that_an_editor_gave_it() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    env.done(&["migrate", "discover", "--head-room", "10", "-o", "plan.toml"]);
    let plan = std::fs::read_to_string(env.path("plan.toml")).unwrap();
    let saved = format!("\u{feff}{}", plan.replace('\n', "\r\n"));
    env.write("plan.toml", &saved);
    env.seed_and_fence();
    let seeded = std::fs::read_to_string(env.path("plan.toml")).unwrap();
    assert!(seeded.starts_with(saved.trim_end()) && seeded.contains("[seeded]\r\n"), "{seeded}");
    assert_eq!(seeded.matches('\n').count(), seeded.matches("\r\n").count());
}

/// No sequence is created under such a name.
#[test]
fn a_table_whose_name_holds_what_can_not_be_seen_gets_a_sequence_all_the_same() {
    let env = shop("CREATE TABLE \"orders\u{200b} \" (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    env.plan_and_seed("10");
    assert_eq!(env.done(&["alloc", "orders"]), "11\n");
    change(&env, "INSERT INTO \"orders\u{200b} \" VALUES (5)");
    env.done(&FENCE);
    env.done(&VERIFY);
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
        env.write("plan.toml", &(std::fs::read_to_string(env.path("plan.toml")).unwrap() + scope));
        change(&env, "CREATE TABLE b (id INTEGER PRIMARY KEY); CREATE TABLE c (id INT UNIQUE)");
        env.done(&["migrate", "discover", "--head-room", "5", "--add-to", "plan.toml"]);
        env.seed_and_fence();
        assert_eq!(env.done(&["alloc", "b"]), "6\n");
        let plan = std::fs::read_to_string(env.path("plan.toml")).unwrap();
        for kept in ["# version = 1\nversion=2 # format\n", "# reviewed\n", &source, scope] {
            assert!(plan.contains(kept), "{kept:?} is missing from:\n{plan}");
        }
    }
}
