use super::*;

const GOOD: &str = r#"
version = 1
[source]
kind = "postgresql"
identity = "7/shop"
[[sequence]]
name = "orders"
start_value = 1005001
increment_by = 1
min_value = 1
max_value = 2147483647
furthest = 5000
counter = ["public", "orders_id_seq"]
columns = [["public", "orders", "id"]]
"#;

fn problem(from: &str, to: &str) -> String {
    assert!(GOOD.contains(from), "{from}");
    Plan::parse(&GOOD.replace(from, to)).unwrap_err().0
}

#[test]
fn special_characters_round_trip() {
    let mut plan = Plan::parse(GOOD).unwrap();
    let name = "a\"b\\c\u{7f}\u{1}\n','\",\" # ü\u{202e}";
    plan.source.identity = name.to_owned();
    plan.scope.ignored = vec![name.to_owned()];
    plan.sequences[0].supply.columns = vec![[name.to_owned(), name.to_owned(), name.to_owned()]];
    plan.sequences[0].accepted = Some(name.to_owned());
    let review = Review {
        remarks: vec![vec![name.to_owned()]],
        missing: vec![name.to_owned()],
        derived: vec![name.to_owned()],
        lasts: name.to_owned(),
        undecided: vec!["shop.leases.address".to_owned()],
        routines: vec!["line\nbreak".to_owned()],
    };
    let text = render(&plan, &review);
    let again = Plan::parse(&text).unwrap();
    assert_eq!(again.source, plan.source);
    assert_eq!(again.scope.ignored, plan.scope.ignored);
    assert_eq!(again.sequences, plan.sequences);
}

#[test]
fn unknown_versions_fields_and_types_are_rejected() {
    assert_eq!(
        problem("version = 1", "version = 3"),
        "unsupported plan version 3; expected 1 to 2"
    );
    assert!(problem("furthest", "furthesd").starts_with("line 12: unknown field `furthesd`"));
    assert!(problem("[source]", "password = 'x'\n[source]").contains("unknown field `password`"));
    assert!(problem("1005001", "'1005001'").contains("invalid type"));
    assert!(problem("1005001", "99999999999999999999").starts_with("line 8: "));
}

/// Omitted keys must default to the right values in both directions.
#[test]
fn definitions_round_trip() {
    for (start, increment, min, max) in [
        (5001, 1, 1, i64::MAX),
        (5001, 1, 1, i32::MAX.into()),
        (-7, 1, -7, i64::MAX),
        (-5001, -1, i64::MIN, -1),
        (5001, -1, i32::MIN.into(), 5001),
    ] {
        let mut plan = Plan::parse(GOOD).unwrap();
        let definition = Definition::builder().start_value(start).increment_by(increment);
        plan.sequences[0].definition = definition.min_value(min).max_value(max).build().unwrap();
        plan.sequences[0].furthest = start - increment;
        let text = render(&plan, &Review { remarks: vec![Vec::new()], ..Review::default() });
        assert_eq!(Plan::parse(&text).unwrap().sequences, plan.sequences, "{text}");
    }
}

#[test]
fn a_start_that_the_source_has_passed_is_refused() {
    assert_eq!(
        problem("start_value = 1005001", "start_value = 5000"),
        "sequence `orders` would start at 5000, but the source had already reached 5000"
    );
}

#[test]
fn contradictions_are_refused() {
    let entry = &GOOD[GOOD.find("[[sequence]]").unwrap()..];
    let twice = |change: &dyn Fn(&str) -> String| {
        Plan::parse(&(GOOD.to_owned() + &change(entry))).unwrap_err().0
    };
    assert_eq!(twice(&str::to_owned), "sequence `orders` appears twice");
    let renamed = |entry: &str| entry.replace("name = \"orders\"", "name = \"other\"");
    assert_eq!(twice(&renamed), "public.orders_id_seq appears twice");
    let counter = "counter = [\"public\", \"orders_id_seq\"]\ncolumns = [[\"public\", \"orders\", \
        \"id\"]]";
    assert!(problem(counter, "").contains("neither a counter nor columns"));
    assert!(problem("increment_by = 1", "increment_by = 0").contains("must not be 0"));
    assert!(problem("name = \"orders\"", "name = \"\"").contains("empty"));
}

#[test]
fn a_scope_filters_by_schema_and_table() {
    let plan = Plan::parse(GOOD).unwrap();
    let supply = &plan.sequences[0].supply;
    let scope = |schemas: &[&str], tables: &[&str], ignored: &[&str]| {
        let own = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect();
        Scope { schemas: own(schemas), tables: own(tables), ignored: own(ignored) }.covers(supply)
    };
    assert!(scope(&[], &[], &[]));
    assert!(scope(&["public"], &["orders"], &["public.other.id"]));
    assert!(scope(&[], &["public.orders"], &[]));
    assert!(!scope(&["sales"], &[], &[]));
    assert!(!scope(&[], &["Orders"], &[]));
    assert!(!scope(&[], &[], &["public.orders.id"]));
}

/// Every step runs these checks for every entry, so they must not be quadratic.
#[test]
fn seed_records_of_a_large_plan_are_checked() {
    let line = |table: i32, members: &str| {
        let path = format!("[\"main\", \"t{table}\", \"id\"]");
        format!("t{table} = {{ {members} = [{path}] }}\n")
    };
    let lines = |members: &str| (0..2500).map(|table| line(table, members)).collect::<String>();
    let plan = Plan::parse(&format!(
        "version = 2\nsource = {{ kind = \"sqlite\", identity = \"shop.db\" }}\n[sequences]\n{}\
         [seeded]\nstore = \"sqlite:ids.db\"\n[seeded.sequences]\n{}",
        lines("start_value = 8, furthest = 0, columns"),
        lines("identity = \"7\", last_of_source = 7, supply")
    ));
    let plan = plan.unwrap();
    for planned in &plan.sequences {
        plan.check_seed_record(planned, Some("7")).unwrap();
    }
    assert_eq!(plan.orphaned_records().count(), 0);
}
