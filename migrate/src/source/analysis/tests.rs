use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::Engine::{MySql, Postgres, Sqlite};
use super::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Safe,
    Generates,
    Undecided,
    Opaque,
}

fn analyze_sample(text: &str, dialect: Dialect) -> Analysis {
    Analysis::new(&sample_schema(text, dialect))
}

/// Returns what a `BEFORE` trigger on `orders (x, id)` means for `orders.id`.
fn verdict(engine: Engine, text: &str) -> Verdict {
    let analysis = analyze_sample(text, Dialect::new(engine, ""));
    let column = ["shop", "orders", "id"].map(str::to_owned);
    let counter = Some(["shop", "orders_id_seq"].map(str::to_owned));
    match analysis.bypass(&column, &Supply { counter, columns: vec![column.clone()] }) {
        _ if !analysis.opaque.is_empty() => Verdict::Opaque,
        Some(writer) if writer.generates_ids() => Verdict::Generates,
        Some(_) => Verdict::Undecided,
        None => Verdict::Safe,
    }
}

#[track_caller]
fn assert_all(expected: Verdict, engine: Engine, bodies: &[&str]) {
    let verdicts = bodies.iter().map(|body| (body, verdict(engine, body)));
    let wrong: Vec<_> = verdicts.filter(|(_, actual)| *actual != expected).collect();
    assert!(wrong.is_empty(), "expected {expected:?}: {wrong:#?}");
}

#[test]
fn statements_that_compute_ids_are_detected() {
    assert_all(
        Verdict::Generates,
        Postgres,
        &[
            "UPDATE orders SET id = id * 7 WHERE id = NEW.id; RETURN NULL;",
            r#"update only "shop"."orders" as o set x = 1, id = 2;"#,
            "UPDATE orders SET (x, id) = (1, 2)",
            "UPDATE orders SET x = (SELECT 1 FROM log WHERE x = 1), id = id + 4",
            "UPDATE orders SET x = 1 IS DISTINCT FROM 2, id = 4",
            "INSERT INTO orders VALUES (NULL, 7)",
            "RETURN QUERY INSERT INTO orders VALUES (NULL, 7) RETURNING id",
            "EXECUTE 'INSERT INTO orders ' || $$VALUES (NULL, 7)$$",
            "CREATE TEMP TABLE orders (x int, id int); INSERT INTO orders VALUES (NULL, 7)",
            "CREATE TEMP TABLE t AS WITH w AS (UPDATE orders SET id = 7 RETURNING x) TABLE w",
            "INSERT INTO orders VALUES (ARRAY[1, NULL, 2], 7)",
            "INSERT INTO orders (x, id) OVERRIDING SYSTEM VALUE VALUES (NULL, 7)",
            "INSERT INTO orders (id) VALUES (NULL), (NEW.x * 2)",
            "INSERT INTO orders AS o (id) VALUES (nextval('other'))",
            "INSERT INTO orders (x) VALUES (1) ON CONFLICT (x) DO UPDATE SET id = 7",
            "WITH w AS (UPDATE orders SET id = 7 RETURNING x) SELECT 1 INTO n",
            "MERGE INTO orders USING log ON false WHEN NOT MATCHED THEN INSERT (id) VALUES (2)",
            "DECLARE r orders; BEGIN r.id := 7; INSERT INTO orders VALUES (r.*); END",
        ],
    );
    assert_all(
        Verdict::Generates,
        MySql,
        &[
            "INSERT IGNORE shop.orders (x, `id`) SELECT NEW.x, max(id) + 1 FROM orders",
            "INSERT INTO orders SET x = 1, id = 2 * NEW.x",
            "UPDATE log JOIN orders o ON true SET o.id = 7",
            "UPDATE orders SET x = CASE WHEN a THEN end WHEN b THEN 1 END, id = 7",
        ],
    );
    assert_all(
        Verdict::Generates,
        Sqlite,
        &[
            "UPDATE OR IGNORE [orders] SET `rowid` = 2",
            "insert or replace into 'orders' values ('a', 1 + (select x from log))",
        ],
    );
}

#[test]
fn ids_of_unknown_origin_need_a_decision() {
    assert_all(
        Verdict::Undecided,
        Postgres,
        &[
            "INSERT INTO orders (id) VALUES (number)",
            "INSERT INTO orders (id) VALUES (NEW.x)",
            "INSERT INTO orders (x, id) SELECT t.x, t.id FROM t WHERE t.id = OLD.id",
            "INSERT INTO orders (id) SELECT new.id FROM log AS new",
            "INSERT INTO orders (SELECT * FROM log)",
            "INSERT INTO orders SELECT (l).* FROM log l",
            "INSERT INTO orders SELECT (l.*) alias FROM log l",
            "INSERT INTO orders SELECT coalesce(NEW).*",
            "INSERT INTO orders (id) SELECT NULL UNION ALL SELECT max(id) + 1 FROM orders",
        ],
    );
}

#[test]
fn changes_to_the_new_row_are_detected() {
    assert_all(
        Verdict::Generates,
        Postgres,
        &[
            "NEW.id := nextval('orders_id_seq') * 2; RETURN NEW;",
            r#"IF new.id IS NULL THEN new."id" = 7; END IF; RETURN new;"#,
            "SELECT 1, 2 INTO STRICT r.x, NEW.id",
            "r := NEW; r.id := 5; RETURN r;",
            "RETURN CASE WHEN true THEN NEW ELSE r END",
            "NEW := r",
            "NEW := ROW(1, NULL); NEW.f2 := 7",
            "t.new.id := 7",
            "OLD.id := 7; RETURN OLD",
            "GET DIAGNOSTICS NEW.id = ROW_COUNT",
            "EXECUTE 'SELECT $1' USING NEW INTO NEW",
            "NEW.id := coalesce(NEW.id, nextval('other'))",
            "NEW.id := coalesce(NEW.x, nextval('orders_id_seq'))",
            "NEW.id := 1 + nextval('orders_id_seq')::int",
            "NEW.id := nextval(orders_id_seq)",
            "FOR NEW.id IN SELECT 7 LOOP RETURN NEW; END LOOP;",
        ],
    );
    assert_all(
        Verdict::Generates,
        MySql,
        &[
            "IF NEW.x = 1 THEN SET NEW.id := (SELECT n FROM counters); END IF",
            "SET @a = 1, NEW.`id` = UUID_SHORT()",
            "SELECT a, n INTO NEW.a, NEW.id FROM counters",
            "DECLARE EXIT HANDLER FOR SQLSTATE '23000', NOT FOUND SET NEW.id = 7",
        ],
    );
}

#[test]
fn strings_and_comments_hide_no_statement() {
    assert_all(
        Verdict::Generates,
        MySql,
        &[
            r"SET @why = 'can''t be', NEW.id = 7",
            r"SET @why = 'can\'t be', NEW.id = 7",
            r#"SET @why = "5\" wide", NEW.id = 7"#,
            r"SET @why = 'C:\\', NEW.id = 7",
            "SET # why it can't be\n NEW.id = 7",
            "SET @a = 1--1, /* /* */ NEW.id = 7",
        ],
    );
    assert_all(
        Verdict::Generates,
        Postgres,
        &[
            r"why := E'can\'t be'; NEW.id = 7",
            r"why := 'C:\'; NEW.id = 7",
            "why := $$can't be$$; NEW.id = 7",
            "why := $x$can't be $$ $x$; NEW.id = 7",
            "/* a /* b */ c */ NEW.id := 7",
            "-- comment\rNEW.id := 7",
        ],
    );
}

#[test]
fn statements_that_leave_the_id_to_the_counter_are_safe() {
    assert_all(
        Verdict::Safe,
        Postgres,
        &[
            "NEW.changed_at := now(); NEW.id := OLD.id; RETURN COALESCE(NEW, OLD)",
            "IF NEW.id = 5 THEN RAISE 'no'; END IF; RETURN NEW;",
            "RETURN CASE WHEN TG_OP = 'DELETE' THEN OLD ELSE NEW END",
            "NEW.id := nextval('shop.orders_id_seq'::regclass)",
            "INSERT INTO log (id, x) VALUES (NEW.id, 'new.id := 5;') -- NEW.id := 5",
            "SELECT count(*) INTO NEW.x FROM log WHERE id = NEW.id FOR UPDATE",
            "UPDATE orders SET x = 1 WHERE id = NEW.id; UPDATE log SET id = 1",
            "INSERT INTO orders (x) VALUES (NEW.id), (2) ON CONFLICT (x) DO UPDATE SET x = 1",
            "INSERT INTO orders VALUES (7, DEFAULT); INSERT INTO orders DEFAULT VALUES",
            "INSERT INTO orders VALUES (NEW.*)",
            "NEW.id := coalesce(nullif(NEW.id, 0), nextval('orders_id_seq')::int)",
            "SELECT nextval('orders_id_seq')::int INTO NEW.id",
            "SELECT INTO NEW.id nextval(pg_get_serial_sequence('shop.orders', 'id'))",
            "EXECUTE 'UPDATE orders SET x = $1 RETURNING id' INTO n USING 1",
            "DECLARE k ALIAS FOR parameter; BEGIN k := 7; END",
            "CREATE TEMP TABLE t (id int); UPDATE t SET id = 7; DROP TABLE t",
            "CREATE TEMP TABLE t (id int); CREATE INDEX ON t (id)",
        ],
    );
    assert_all(
        Verdict::Safe,
        MySql,
        &[
            "SET NEW.x = INSERT(NEW.id, 1, 1, 'a')",
            r"SET @why = 'can\', NEW.id = 7'",
            "INSERT INTO orders VALUES (7, 0), (8, NULL)",
            "SET NEW.id = IFNULL(NEW.id, NEXT VALUE FOR shop.orders_id_seq)",
            "SET NEW.id = IF(NEW.id = 0, NEXTVAL(`orders_id_seq`), NEW.id)",
            "BEGIN DECLARE a, v INT; SET v = nextval(orders_id_seq); SET NEW.id = v; END",
        ],
    );
}

#[test]
fn anything_outside_the_allow_list_is_opaque() {
    assert_all(
        Verdict::Opaque,
        Postgres,
        &[
            "EXECUTE 'SELECT ' || q",
            "EXECUTE 'COPY orders FROM ' || '''file'''",
            "EXECUTE 'DECLARE c CURSOR FOR SELECT 1; COPY orders FROM stdin'",
            "EXECUTE 'EXECUTE prepared'",
            r"EXECUTE 'UPD\101TE orders SET id = 7'",
            "CREATE TABLE t (id int)",
            "CREATE TEMP TABLE t () INHERITS (orders)",
            "CREATE TEMP TABLE t AS EXECUTE prepared",
            "CREATE TEMP TABLE orders (id int); DROP TABLE orders",
            "CREATE TEMP TABLE t (id int); DROP TABLE t, log",
            "DECLARE n ALIAS FOR t.new; BEGIN END",
            "FOR r IN EXECUTE q LOOP END LOOP",
            "OPEN c FOR UPDATE orders SET id = 7 RETURNING id",
            "DO $$ BEGIN END $$",
            "COPY orders FROM 'file'",
            "ALTER SEQUENCE orders_id_seq NO MAXVALUE",
            "CALL missing(NEW)",
            "PERFORM no_such_function()",
            "INSERT INTO missing VALUES (1)",
            "DECLARE n ALIAS FOR NEW; BEGIN END",
            r#"SELECT 7 INTO NEW.U&"\0069d""#,
            r"a := '\' || '; NEW.id := 7; --'",
            "a := b ||/* ' */ c; NEW.id := 7; -- '",
            "'",
            "\"",
            "/*",
            ")",
            "new.",
            &format!("SELECT {}{}", "(".repeat(10_000), ")".repeat(10_000)),
        ],
    );
    assert_all(
        Verdict::Opaque,
        MySql,
        &[
            "SET @a = 1 /*!50000 , NEW.id = 7 */",
            "SET @a = 1 /*M! , NEW.id = 7 */",
            "PREPARE s FROM @sql",
            "UPDATE orders SET _rowid = 7",
            "SET @a = elsewhere.f()",
        ],
    );
}

#[test]
fn a_variable_is_safe_only_while_it_holds_a_value_of_the_counter() {
    const INSERT: &str = "INSERT INTO orders (id) VALUES (v)";
    let with = |statements: &str| {
        let text = format!("DECLARE v int := nextval('orders_id_seq'); BEGIN {statements}; END");
        verdict(Postgres, &text)
    };
    assert_eq!(with(INSERT), Verdict::Safe);
    assert_eq!(with("v := coalesce(v, nextval('orders_id_seq')); NEW.id := v"), Verdict::Safe);
    for change in [
        "v := v + 1",
        "v := w",
        "t.v := 7",
        "v := nextval('other')",
        "SELECT 7 INTO v",
        "FOR v IN 1..9 LOOP END LOOP",
        "DECLARE k ALIAS FOR v; BEGIN k := 7; END",
        "DECLARE v int := 7; BEGIN END",
    ] {
        assert_eq!(with(&format!("{change}; {INSERT}")), Verdict::Undecided, "{change}");
    }
    for shadowed in [
        "INSERT INTO orders (id) SELECT v FROM log",
        "UPDATE orders SET id = v",
        "EXECUTE 'INSERT INTO orders (id) SELECT v'",
    ] {
        assert_eq!(with(shadowed), Verdict::Undecided, "{shadowed}");
    }
    // Outside the inner block, `v` is a parameter.
    let inner =
        format!("BEGIN DECLARE v int := nextval('orders_id_seq'); BEGIN END; {INSERT}; END");
    assert_eq!(verdict(Postgres, &inner), Verdict::Undecided);
}

#[test]
fn a_writer_lists_every_sequence_that_its_value_may_come_from() {
    let column = ["shop", "log", "id"].map(str::to_owned);
    for (engine, value, expected) in [
        (Postgres, "nextval('other') * 2", &["other"][..]),
        (Postgres, "setval('other', 7)", &["other"]),
        (Postgres, "nextval(pg_get_serial_sequence('orders', 'id')) * 2", &["orders_id_seq"]),
        (Postgres, "nextval(name)", &["orders_id_seq", "other"]),
        (Postgres, "7); SELECT nextval('other'", &[]),
        (MySql, "nextval(other) * 2", &["other"]),
        (MySql, "2 * (NEXT VALUE FOR other)", &["other"]),
    ] {
        let text = format!("INSERT INTO log (id) VALUES ({value})");
        let analysis = analyze_sample(&text, Dialect::new(engine, ""));
        let [writer] = analysis.writers(&column) else { panic!("{analysis:?}") };
        assert!(writer.generates_ids(), "{value}");
        assert!(writer.sequences.iter().map(|[_, name]| name).eq(expected), "{writer:?}");
    }
}

/// Analyzes a trigger on `orders` together with a function named `f`.
fn analyze_call(trigger: &str, function: &str) -> Analysis {
    let mut schema = sample_schema(trigger, Dialect::default());
    let path = ["shop", "f"].map(str::to_owned);
    schema.routines.push(Routine { path, text: function.to_owned(), ..Routine::default() });
    Analysis::new(&schema)
}

#[test]
fn a_parameter_may_hold_a_value_of_the_callers_sequences() {
    let column = ["shop", "log", "id"].map(str::to_owned);
    for (trigger, expected) in
        [("n := nextval('other'); PERFORM f(n)", 1), ("n := nextval('other'); PERFORM f(7)", 0)]
    {
        let analysis = analyze_call(trigger, "INSERT INTO log (id) VALUES (parameter)");
        assert_eq!(analysis.writers(&column)[0].sequences.len(), expected, "{trigger}");
    }
}

#[test]
fn opaque_code_names_its_trigger_only_if_it_may_insert() {
    for (trigger, function, expected) in [
        ("PERFORM f('INSERT INTO log DEFAULT VALUES')", "EXECUTE q", (Some("t"), false)),
        ("PERFORM f()", "EXECUTE 'insert into ' || q", (Some("t"), true)),
        ("PERFORM f()", "EXECUTE 'UPDATE ' || q", (None, true)),
        ("RETURN NEW", "EXECUTE 'INSERT INTO ' || q", (None, true)),
    ] {
        let analysis = analyze_call(trigger, function);
        let [opaque] = &analysis.opaque[..] else { panic!("{analysis:?}") };
        assert_eq!((opaque.trigger.as_deref(), opaque.may_write), expected, "{function}");
    }
}

#[test]
fn only_handlers_that_can_return_a_rejected_id_expose_a_table() {
    const INSERT: &str = "INSERT INTO log (x) SELECT x FROM orders";
    let exposed = |declarations: &str, caller: &str| {
        let procedure = |name: &str, text: String| Routine {
            path: ["shop", name].map(str::to_owned),
            kind: RoutineKind::Procedure,
            dialect: Dialect::new(MySql, ""),
            text,
            ..Routine::default()
        };
        let mut schema = Schema::default();
        schema.routines = vec![
            procedure("p", format!("BEGIN {declarations}; {INSERT}; END")),
            procedure("caller", format!("BEGIN CALL p(); {caller}; END")),
        ];
        Analysis::new(&schema).error_handlers.into_keys().collect::<Vec<_>>()
    };
    for (handler, leaks) in [
        ("CONTINUE HANDLER FOR SQLEXCEPTION SET failed = 1", true),
        ("CONTINUE HANDLER FOR SQLEXCEPTION ROLLBACK", true),
        ("CONTINUE HANDLER FOR NOT FOUND, 1644 BEGIN END", true),
        ("CONTINUE HANDLER FOR SQLSTATE VALUE '45000' BEGIN END", true),
        ("CONTINUE HANDLER FOR named_condition BEGIN END", true),
        ("EXIT HANDLER FOR SQLEXCEPTION BEGIN END", true),
        ("EXIT HANDLER FOR SQLEXCEPTION BEGIN IF a THEN SET b = 1; RESIGNAL; END IF; END", true),
        ("EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; SELECT LAST_INSERT_ID(); END", true),
        ("a INT; BEGIN DECLARE EXIT HANDLER FOR SQLEXCEPTION ROLLBACK; END", true),
        ("EXIT HANDLER FOR SQLEXCEPTION ROLLBACK", false),
        ("EXIT HANDLER FOR SQLEXCEPTION BEGIN IF a THEN ROLLBACK; END IF; RESIGNAL; END", false),
        ("EXIT HANDLER FOR 1062 BEGIN END; DECLARE EXIT HANDLER FOR 1644 ROLLBACK", false),
        ("CONTINUE HANDLER FOR NOT FOUND, SQLWARNING, SQLSTATE '23000' BEGIN END", false),
    ] {
        let expected = Vec::from_iter(leaks.then_some("log"));
        assert_eq!(exposed(&format!("DECLARE {handler}"), "SELECT 1"), expected, "{handler}");
    }
    let rollback = "DECLARE EXIT HANDLER FOR SQLEXCEPTION ROLLBACK";
    assert_eq!(exposed(rollback, "SELECT LAST_INSERT_ID()"), ["log"]);
}

#[test]
fn only_an_archive_is_exempt_despite_having_a_counter() {
    let column = ["shop", "Log", "ID"].map(str::to_owned);
    for (text, expected) in [
        ("INSERT INTO log VALUES (OLD.x, OLD.id)", [true, true]),
        ("INSERT INTO log SELECT (OLD).*", [true, true]),
        ("INSERT INTO log (id) VALUES (NEW.id)", [false, true]),
        ("INSERT INTO log (id) VALUES (OLD.x)", [false, true]),
        ("INSERT INTO log VALUES (OLD.*); UPDATE log SET id = 7", [false, false]),
        ("OLD.id := 7; INSERT INTO log VALUES (OLD.*)", [false, false]),
    ] {
        let (analysis, supply) =
            (analyze_sample(text, Dialect::default()), Supply::of(column.clone()));
        let is_exempt = |has_counter| analysis.copied_from(&column, &supply, has_counter).is_some();
        assert_eq!([true, false].map(is_exempt), expected, "{text}");
    }
}

#[test]
fn error_handlers_are_followed_through_calls_and_triggers() {
    let routine = |name: &str, table: Option<&str>, text: &str| {
        let path = |name: &str| ["shop", name].map(str::to_owned);
        let trigger = table.map(|table| Trigger {
            name: name.to_owned(),
            table: path(table),
            ..Trigger::default()
        });
        Routine {
            path: path(name),
            text: text.to_owned(),
            dialect: Dialect::new(MySql, ""),
            triggers: Vec::from_iter(trigger),
            ..Routine::default()
        }
    };
    for (text, catches) in [
        ("DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; CALL add_log()", true),
        ("DECLARE CONTINUE HANDLER FOR NOT FOUND, 1644 BEGIN END; CALL add_log()", true),
        ("DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END; CALL add_log()", false),
        ("DO add_log()", true),
        ("INSERT INTO log (x) VALUES (1); EXCEPTION WHEN OTHERS THEN NULL", true),
    ] {
        let mut schema = Schema::default();
        schema.routines = vec![
            routine("t", Some("orders"), text),
            routine("add_log", None, "INSERT INTO log (x) VALUES (1)"),
            routine("chain", Some("log"), "INSERT INTO copies SET x = 1"),
        ];
        let handlers = Analysis::new(&schema).error_handlers;
        let affected = ["log", "copies", "other"].map(|table| handlers.contains_key(table));
        assert_eq!(affected, [catches, catches, false], "{text}");
    }
}

const TOKENS: &[&str] = &[
    "insert into orders",
    "update orders set",
    "merge into log",
    "values",
    "select",
    "from",
    "union",
    "with",
    "if",
    "case",
    "when",
    "then",
    "end",
    "declare",
    "begin",
    "null",
    "new . id",
    "old . *",
    "id",
    "x",
    "into",
    ",",
    "( id )",
    "( 1 , 2 )",
    ";",
    "=",
    "7",
    "execute",
    "create temp table",
    "drop table",
    "alias for",
    "handler for",
    "coalesce",
    ":: int",
];
const FRAGMENTS: &[&str] =
    &["(", ")", ".", "--", "/*", "\n", "'", "\"", "[", "ü", "\\", "#", "$", "$$", "$a$"];
const ENGINES: &[Engine] = &[Postgres, MySql, Sqlite];

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn case_spacing_and_comments_do_not_change_the_verdict(
        tokens in vec(select(TOKENS), 0..8),
        gap in select(&["\n\t", " /* ; ' */ ", " -- ; '\n"][..]),
        engine in select(ENGINES),
    ) {
        let text = tokens.join(" ");
        let respelled = text.to_uppercase().replace(' ', gap);
        prop_assert_eq!(verdict(engine, &text), verdict(engine, &respelled));
    }

    #[test]
    fn surrounding_text_never_makes_a_write_safe(
        before in vec(select(TOKENS), 0..6),
        after in vec(select([TOKENS, FRAGMENTS].concat()), 0..20),
        engine in select(ENGINES),
    ) {
        let text = format!("{}; UPDATE orders SET id = 7; {}", before.join(" "), after.join(" "));
        prop_assert_ne!(verdict(engine, &text), Verdict::Safe);
    }
}
