//! Tests the output and errors of `lseq bench`, not its speed.

use insta::assert_snapshot;
use serde_json::Value;

use crate::env::{TestEnv, closed_pipe, finish, growing_durations};

/// Flags for a single short round.
const BRIEF: [&str; 6] = ["--warm-up", "100ms", "--duration", "300ms", "--repeat", "1"];

/// Runs `lseq bench --json` and returns the rows. On a loaded machine, a short round can be empty.
fn measure(env: &TestEnv, arguments: &[&str]) -> Vec<Value> {
    let output = env.output(&[&["bench", "--json"], arguments].concat());
    let (printed, errors) = (String::from_utf8(output.stdout).unwrap(), output.stderr);
    let rows: Vec<_> = printed.lines().map(|line| serde_json::from_str(line).unwrap()).collect();

    let errors = String::from_utf8_lossy(&errors);
    let is_empty = rows.iter().any(|row| !has_ids(row) && !is_contended_baseline(row));
    assert_eq!(output.status.code(), Some(is_empty.into()), "{arguments:?}: {errors}");
    assert_eq!(errors.contains("are 0 IDs per second"), is_empty, "{arguments:?}: {errors}");
    rows
}

fn bench(env: &TestEnv, arguments: &[&str]) -> Vec<Value> {
    measure(env, &[&BRIEF[..], arguments].concat())
}

/// Measures for longer and longer until every row `is_settled`. The figures of a round depend on how
/// many calls complete in it, which depends on the machine's load.
pub(crate) fn measure_until(
    env: &TestEnv,
    arguments: &[&str],
    is_settled: impl Fn(&Value) -> bool,
) -> Vec<Value> {
    let mut rows = Vec::new();
    for duration in growing_durations(300) {
        let round = ["--warm-up=100ms", "--repeat=1", "--duration", &duration];
        rows = measure(env, &[&round, arguments].concat());
        if !rows.is_empty() && rows.iter().all(&is_settled) {
            return rows;
        }
    }
    panic!("the figures did not settle: {rows:?}");
}

fn has_ids(row: &Value) -> bool {
    figure(row, "ids_per_second") > 0.0
}

/// Competing naive callers can stall each other for a whole round, which is not an error.
fn is_contended_baseline(row: &Value) -> bool {
    row["mode"] == "naive" && (row["clients"] != 1 || row["callers"] != 1)
}

/// Returns whether a row counts IDs, and also reservations unless its mode has no store.
pub(crate) fn has_calls(row: &Value) -> bool {
    has_ids(row) && (figure(row, "reservations_per_second") > 0.0) == (row["mode"] != "noop")
}

fn ids_per_reservation(row: &Value) -> f64 {
    figure(row, "ids_per_second") / figure(row, "reservations_per_second")
}

pub(crate) fn figure(row: &Value, name: &str) -> f64 {
    row[name].as_f64().unwrap_or_else(|| panic!("{name} in {row}"))
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_strict_mode_ignores_the_block_size() {
    let rows = bench(&TestEnv::embedded(), &["--mode", "reserve,strict", "--block", "1"]);
    assert_eq!(rows[1]["mode"], "strict");
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_every_mode_runs_with_every_client_count() {
    let env = TestEnv::embedded();
    let arguments = ["--mode", "noop,memory,buffered,reserve", "--clients", "1,3"];
    let rows = measure_until(&env, &arguments, has_calls);
    let case = |row: &Value| format!("{} {}", row["mode"].as_str().unwrap(), row["clients"]);
    let cases: Vec<String> = rows.iter().map(case).collect();
    assert_eq!(cases[..4], ["noop 1", "memory 1", "buffered 1", "reserve 1"]);
    assert_eq!(cases[4..], ["noop 3", "memory 3", "buffered 3", "reserve 3"]);
    for row in &rows {
        assert!(figure(row, "p50_ns") <= figure(row, "max_ns"), "{row}");
        assert_eq!(row["unknown"], 0, "{row}");
        assert_eq!(row["turns"].as_array().unwrap().len(), 1);
    }
    assert_eq!(rows[0]["ratio_to_first_mode"], 1);
    let ratio = figure(&rows[3], "ids_per_second") / figure(&rows[0], "ids_per_second");
    assert!((figure(&rows[3], "ratio_to_first_mode") - ratio).abs() < 0.01, "{rows:?}");
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_clients_are_processes_or_tasks() {
    let env = TestEnv::embedded();
    let arguments = ["--mode", "reserve", "--clients", "3", "--processes", "--block", "7"];
    let rows =
        measure_until(&env, &arguments, |row| (6.0..8.0).contains(&ids_per_reservation(row)));
    let [row] = &rows[..] else { panic!("{rows:?}") };
    let mut used = 0.0;
    for line in env.ok(&["list", "--json"]).lines() {
        let status: Value = serde_json::from_str(line).unwrap();
        assert_eq!(status["retired"], true);
        used = figure(&status, "value").max(used);
    }
    assert!(used >= figure(row, "ids_per_second") * 0.3, "workers must share the sequence: {row}");
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_blocks_grow_up_to_the_ceiling() {
    let env = TestEnv::embedded();
    let arguments = ["--mode", "buffered", "--ceiling", "500"];
    measure_until(&env, &arguments, |row| (400.0..600.0).contains(&ids_per_reservation(row)));
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_fixed_rate_is_respected() {
    let env = TestEnv::embedded();
    let rows = bench(&env, &["--mode", "noop,buffered", "--rate", "2000", "--callers", "2"]);
    for row in rows {
        let due = figure(&row, "ids_per_second") * 0.3 + figure(&row, "late");
        assert!((597.0..=603.0).contains(&due), "{row}");
    }
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_unattainable_rate_reports_late_calls() {
    let env = TestEnv::embedded();
    for row in measure_until(&env, &["--mode", "noop,reserve", "--rate", "1000000000"], has_ids) {
        assert!(figure(&row, "late") > 2e8, "{row}");
        assert!(figure(&row, "p50_ns") > 1e8, "latency must include the backlog: {row}");
    }
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_benchmark_that_issued_nothing_fails() {
    // No call is due within the measured time.
    let arguments = ["bench", "--rate=1", "--warm-up=500ms", "--duration=1ms", "--repeat=1"];
    TestEnv::embedded().fails(1, "2 of 2 results are 0 IDs per second", &arguments);
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_default_output_is_a_table() {
    let env = TestEnv::embedded();
    // With small blocks, the round includes reservations even on a slow machine.
    let arguments = ["bench", "mine", "--mode=noop,buffered", "--block=100"];
    let shown = env.run(&[&arguments[..], &["--duration=2s", "--repeat=1"]].concat());
    let lines: Vec<&str> = shown.lines().collect();
    let heading: Vec<&str> = lines[0].split_whitespace().collect();
    assert_eq!(
        heading.join(" "),
        "MODE CLIENTS IDS/S SPREAD X NOOP RESERVED/S CONFLICTS UNKNOWN WAITS SLOWEST P50 P99 \
         P99.9 MAX START"
    );
    assert!(lines[1].starts_with("noop ") && lines[2].starts_with("buffered "), "{shown}");
    assert_snapshot!(lines[4..].join("\n"), @"
    Protection: off
    --- exit 0
    note: dropped temporary sequence mine; its row remains in the store
    ");
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_round_without_a_reservation_is_reported() {
    let env = TestEnv::embedded();
    // Each client's first block outlasts the run.
    let arguments = ["bench", "--mode=buffered", "--block=1000000", "--rate=1000", "--clients=2"];
    let shown = env.run(&[&arguments[..], &BRIEF, &["--processes", "--html=page.html"]].concat());
    for output in [shown, env.read("page.html")] {
        let warning = "Mode buffered with 2 clients completed no reservation in its only round.";
        assert!(output.contains(warning), "{output}");
    }
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_html_report_is_self_contained() {
    let env = TestEnv::embedded();
    let arguments = ["--mode", "noop,buffered,reserve", "--clients", "1,2", "--html", "page.html"];
    measure_until(&env, &arguments, has_calls);
    let page = env.read("page.html");
    assert!(page.starts_with("<!doctype html>") && page.ends_with("</html>\n"), "{page}");
    assert_eq!(page.matches("<svg").count(), 3, "throughput, latency, block size");
    assert_eq!(page.matches("<tr>").count(), 2 * 7, "two tables with a heading and six rows");
    assert!(page.contains("<dt>Protection</dt><dd>off</dd>"), "{page}");
    for (heading, _) in page.split("<th>").filter_map(|rest| rest.split_once("</th>")) {
        assert!(page.contains(&format!("<dt>{heading}</dt>")), "{heading} is not explained");
    }
    assert!(page.contains("--html page.html</code>") && page.contains("sqlite:"), "{page}");
    for foreign in ["http", "src=", "href=", "url(", "NaN", "inf"] {
        assert!(!page.contains(foreign), "{foreign}: {page}");
    }
    assert_snapshot!(env.run(&["bench", "--html", "absent/page.html"]), @"
    --- exit 2
    error: cannot write absent/page.html
    caused by: No such file or directory (os error 2)

    hint: --html needs a file path in an existing, writable directory
    ");
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "real-time: runs a benchmark"]
fn real_time_html_path_may_be_invalid_utf_8() {
    use std::os::unix::ffi::OsStrExt as _;
    let env = TestEnv::bare();
    let name = std::ffi::OsStr::from_bytes(b"caf\xe9.html");
    let mut lseq = env.command(&[&["bench", "--mode", "noop"], &BRIEF[..]].concat());
    let output = lseq.arg("--html").arg(name).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let page = std::fs::read_to_string(env.path("").join(name)).unwrap();
    assert!(page.contains("--html caf\u{fffd}.html</code>"), "{page}");
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_html_report_is_written_despite_a_closed_pipe() {
    let env = TestEnv::bare();
    let arguments = ["bench", "--mode", "noop", "--html", "page.html"];
    assert_eq!(env.run_into(closed_pipe(), &[&arguments[..], &BRIEF].concat()), "");
    let page = env.read("page.html");
    assert!(page.ends_with("</html>\n"), "{page}");
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_temporary_sequence_is_dropped() {
    let env = TestEnv::embedded();
    bench(&env, &["mine", "--mode", "buffered"]);
    for command in ["alloc", "bench"] {
        env.fails(1, "it was dropped", &[command, "mine"]);
    }
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_each_mode_has_its_own_sequence() {
    let env = TestEnv::embedded();
    bench(&env, &["mine", "--mode", "reserve,strict,buffered"]);
    for name in ["mine", "mine-strict", "mine-buffered"] {
        assert_eq!(env.json(&["status", name])["retired"], true, "{name}");
    }
}

#[test]
fn partial_setup_is_cleaned_up() {
    let env = TestEnv::with_sequence(&["mine-strict"]);
    let why = "sequence `mine-strict` already exists";
    env.fails(1, why, &["bench", "mine", "--mode", "buffered,strict"]);
    let status = env.json(&["status", "mine"]);
    assert_eq!(status["retired"], true);
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_existing_sequence_requires_a_flag() {
    let env = TestEnv::with_sequence(&["orders", "--increment", "-5"]);
    assert_snapshot!(env.run(&["bench", "orders"]), @"
    --- exit 1
    error: sequence `orders` already exists in sqlite:[FOLDER]/ids.db

    hint: omit the name to use a temporary sequence, or pass --existing to consume millions of this sequence's IDs
    ");
    env.fails(1, "does not exist", &["status", "orders-buffered"]);
    assert_eq!(env.ok(&["alloc", "orders"]), "-1\n");
    measure_until(&env, &["orders", "--existing", "--mode", "reserve,buffered"], has_ids);
    env.ok(&["alloc", "orders"]);
    assert_snapshot!(env.run(&["bench", "orders", "--existing", "--mode", "strict"]), @"
    --- exit 2
    error: mode strict cannot be used with sequence `orders`

    hint: omit --existing and the name to use a temporary sequence
    ");
    env.fails(1, "sequence `absent` does not exist", &["bench", "absent", "--existing"]);
}

#[test]
fn invalid_plan_is_rejected_before_opening_the_store() {
    let env = TestEnv::embedded();
    assert_snapshot!(env.run(&["bench", "--mode", "naive"]), @"
    --- exit 2
    error: mode naive does not support SQLite stores

    hint: use --store cassandra://HOST/KEYSPACE, or choose another mode
    ");
    assert_snapshot!(env.run(&["bench", "--clients", "101", "--callers", "1,100"]), @"
    --- exit 2
    error: the total number of callers exceeds 10000

    hint: reduce --clients or --callers; the total is their product
    ");
    assert!(!crate::env::exists(&env.path("ids.db")));
}

#[test]
fn worker_error_is_shown_unchanged() {
    let env = TestEnv::with_sequence(&["few", "--max", "10"]);
    let arguments = ["bench", "few", "--existing", "--mode", "reserve", "--block", "11"];
    // The error ends the round, which must not end before the first call has started.
    assert_snapshot!(env.run(&[&arguments[..], &["--duration", "1m"]].concat()), @"
    --- exit 1
    error: sequence `few` is exhausted: 10 IDs remain before its limit 10, 11 requested

    hint: `lseq alter --max N few` (`--min` if descending) widens the bounds; first check that the ID column can hold the new range and that no other system issues IDs in it
    ");
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_workers_exit_with_their_parent() {
    let env = TestEnv::embedded();
    let arguments = ["bench", "--mode", "reserve", "--clients", "2", "--processes"];
    let mut child = env.spawn(&[&arguments[..], &["--duration", "1h"]].concat());
    crate::env::wait_until("reservations", || {
        let listed = env.output(&["list", "--json"]).stdout;
        let status = serde_json::from_slice::<Value>(&listed);
        status.is_ok_and(|status| status["value"].as_i64() > Some(0))
    });
    child.kill().unwrap();
    // Workers inherit stderr, so `finish` returns only after all of them have exited.
    let finished = std::thread::spawn(|| finish(child));
    crate::env::wait_until("the workers have exited", || finished.is_finished());
}

#[test]
#[ignore = "real-time: runs a benchmark"]
fn real_time_per_key_runs_each_workload_without_a_baseline_on_sqlite() {
    let env = TestEnv::embedded();
    let rows = measure_until(&env, &["--per-key", "--keys=4", "--callers=2"], has_ids);
    assert_eq!(rows.iter().map(|row| &row["workload"]).collect::<Vec<_>>(), ["warm", "new", "hot"]);
    for row in rows {
        assert!(row["ratio"].is_null(), "{row}");
    }
    env.fails(2, "cannot be used with", &["bench", "--per-key", "--mode=naive"]);
    env.fails(2, "--per-key", &["bench", "--keys=4"]);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_per_key_bench_compares_with_the_baseline() {
    let live = crate::live::Live::ready_for_keys();
    // Rates are rounded, so their ratio is inexact if they are small.
    let is_consistent = |row: &Value| {
        let expected = figure(row, "ids_per_second") / figure(row, "baseline_ids_per_second");
        row["ratio"].as_f64().is_some_and(|ratio| (ratio / expected - 1.0).abs() < 0.01)
    };
    let rows = measure_until(&live.env, &["--per-key", "--keys=4", "--callers=2"], is_consistent);
    assert_eq!(rows.len(), 3);
}

#[test]
#[ignore = "crashes: needs a default Cassandra node"]
fn one_node_plain_bench_measures_after_the_waits_for_the_disks() {
    let live = crate::live::Live::new();
    live.env.ok(&["init", "--rf=1", "--protection=skip-ahead"]);
    live.env.fails(1, "nothing was created", &["bench", "--per-key"]);

    let rows = measure(&live.env, &["--html=page.html"]);
    let [reserve, buffered] = &rows[..] else { panic!("{rows:?}") };
    for row in [reserve, buffered] {
        let rounds = row["turns"].as_array().unwrap();
        assert!(rounds.len() == 3 && rounds.iter().all(has_ids), "{row}");
    }
    assert!(figure(buffered, "initial_wait_ns") > 1e10, "no wait for the disks: {buffered}");

    let page = live.env.read("page.html");
    assert!(page.contains("<dd>skip-ahead</dd>") && page.contains("<dd>periodic</dd>"), "{page}");
}
