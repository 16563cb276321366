//! Allocates IDs from a SQLite store and checks the resulting reports.

use insta::assert_snapshot;

use super::{explained, fates, shown};
use crate::env::TestEnv;

#[test]
fn reports_client_and_time() {
    let env = TestEnv::embedded();
    env.ok(&["alloc", "orders", "--create", "--count", "3"]);
    assert_snapshot!(shown(&env, &["explain", "orders", "2"]), @"2: issued by [CLIENT], [AT] (UTC)");
    assert_snapshot!(shown(&env, &["explain", "orders", "4"]), @"4: not reserved yet");
    assert_snapshot!(shown(&env, &["explain", "orders", "0"]), @"
    --- exit 1
    error: 0 is not an ID of orders

    hint: `lseq status orders` shows its bounds and increment
    ");
    assert_snapshot!(shown(&env, &["explain", "orders", "-5", "0"]), @"
    --- exit 1
    error: orders has no IDs between -5 and 0

    hint: `lseq status orders` shows its bounds and increment
    ");
    assert_snapshot!(shown(&env, &["explain", "orders", "1", "3"]), @"3 IDs, all issued");
    env.fails(1, "sequence `invoices` does not exist", &["explain", "invoices", "1"]);
}

#[test]
fn descending_sequences_are_reported_in_order() {
    let env = TestEnv::with_sequence(&["down", "--increment", "-5"]);
    env.ok(&["alloc", "down", "--count", "4"]);
    let (lines, code) = explained(&env, &["down", "-3", "-30", "--used", "-"], &[-1, -11]);
    assert_eq!(fates(&lines), [(-6, -6, "given"), (-16, -16, "given"), (-21, -26, "not-reserved")]);
    assert_eq!(code, Some(0), "unreserved IDs count as explained");
}

/// Simulates an ID that was assigned manually.
#[test]
fn used_but_unreserved_ids_are_listed_first() {
    let env = TestEnv::embedded();
    env.ok(&["alloc", "orders", "--create", "--count", "3"]);
    env.write("used", "1\n3\n5\n");
    assert_snapshot!(shown(&env, &["explain", "orders", "1", "6", "--used", "used"]), @"
    IDS     COUNT  STATUS (UTC)
    5           1  IN USE but not reserved yet: run `lseq advance --above ID NAME` to prevent duplicates
    2           1  issued by [CLIENT], [AT]: not stored by the application
    4           1  not reserved yet
    6           1  not reserved yet
    6 IDs, 3 missing; 1 unexplained
    --- exit 1
    ");
}

/// wpovernight/woocommerce-pdf-invoices-packing-slips#1131: credit notes use the same sequence.
#[test]
fn ids_issued_to_another_program_are_explained() {
    let env = TestEnv::embedded();
    env.ok(&["alloc", "invoices", "--create", "--count", "5"]);
    env.ok(&["alloc", "invoices", "--count", "2"]);
    env.ok(&["advance", "invoices", "--above", "10"]);
    env.ok(&["alloc", "invoices", "--count", "2"]);
    env.write("used", "\u{feff}number\r\n1\r\n2\r\n3\r\n4\r\n5\r\n11\r\n12\r\n");
    let shown = shown(&env, &["explain", "invoices", "1", "12", "--used", "used"]);
    assert_snapshot!(shown, @"
    IDS       COUNT  STATUS (UTC)
    6..7          2  issued by [CLIENT], [AT]: not stored by the application
    8..10         3  skipped: [CLIENT] advanced the sequence, [AT]
    12 IDs, 5 missing; all explained
    ");
}

#[test]
fn used_but_never_issued_ids_fail() {
    let env = TestEnv::embedded();
    env.ok(&["alloc", "orders", "--create", "--count", "3"]);
    env.ok(&["advance", "orders", "--above", "10"]);
    let (lines, code) = explained(&env, &["orders", "1", "10", "--used", "-"], &[1, 2, 3, 7]);
    assert_eq!(fates(&lines), [(7, 7, "passed"), (4, 6, "passed"), (8, 10, "passed")]);
    assert_eq!((&lines[0]["used"], code), (&true.into(), Some(1)));
    assert_eq!(lines[3]["unexplained"], 1);
}

/// Files from the first release have no `reservations` table.
#[test]
fn older_files_start_recording() {
    let env = TestEnv::embedded();
    std::fs::write(env.path("ids.db"), include_bytes!("../released/ids.db")).unwrap();
    let listed = env.ok(&["list", "--json"]);
    let first: serde_json::Value = serde_json::from_str(listed.lines().next().unwrap()).unwrap();
    let name = first["sequence"].as_str().unwrap();
    let before = first["value"].as_i64().unwrap();
    let id: i64 = env.ok(&["alloc", name]).trim().parse().unwrap();
    let (lines, code) = explained(&env, &[name, &before.to_string(), &id.to_string()], &[]);
    assert_eq!((fates(&lines)[0].2, code), ("unrecorded", Some(1)));
    assert_eq!(fates(&explained(&env, &[name, &id.to_string()], &[]).0), [(id, id, "given")]);
}

#[test]
fn record_failures_do_not_block_allocation() {
    let env = TestEnv::with_sequence(&["orders"]);
    env.execute("DROP TABLE IF EXISTS reservations; CREATE TABLE reservations (x TEXT);");
    assert_eq!(env.ok(&["alloc", "orders", "--count", "2"]), "1\n2\n");
}

/// Kills one client mid-block, stops another gracefully, and discards IDs from a third. Checks that
/// every missing ID has exactly one explanation.
#[cfg(all(unix, feature = "serve"))]
pub(super) fn check_client_exits(env: &TestEnv) {
    use rustix::process::Signal;

    use crate::env::wait_until;
    use crate::serve::Served;

    let [killed, ended] = [(); 2].map(|()| Served::start(env, &["--linger", "1ms"]));
    let [mut client, mut other] = [killed.client(), ended.client()];
    let mut used: Vec<i64> = (0..37).map(|_| client.id()).collect();
    // The record of the block is written in the background, and must precede the kill.
    let is_recorded =
        |id: i64| shown(env, &["explain", "orders", &id.to_string()]).contains("possibly issued");
    wait_until("the first block is recorded", || is_recorded(used[36]));

    used.extend((0..20).map(|_| other.id()));
    let [first, second] = [killed.process(), ended.process()];
    for (server, signal) in [(killed, Signal::KILL), (ended, Signal::TERM)] {
        server.signal(signal);
        server.wait();
    }
    let allocated = env.ok(&["alloc", "orders", "--count", "10"]);
    let last: i64 = allocated.lines().last().unwrap().parse().unwrap();
    used.extend(allocated.lines().take(7).map(|id| id.parse::<i64>().unwrap()));

    let all = ["orders", "1", &last.to_string(), "--used", "-"];
    let (lines, code) = explained(env, &all, &used);
    assert_eq!(code, Some(0), "{lines:#?}");
    let (verdict, parts) = lines.split_last().unwrap();
    let count = |part: &serde_json::Value| part["count"].as_i64().unwrap();
    let missing = last - i64::try_from(used.len()).unwrap();
    assert_eq!(parts.iter().map(count).sum::<i64>(), missing, "{lines:#?}");
    assert_eq!((&verdict["ids"], &verdict["listed"]), (&last.into(), &missing.into()));
    assert_eq!(verdict["unexplained"], 0);
    let of = |fate: &str| parts.iter().filter(|part| part["fate"] == fate).collect::<Vec<_>>();
    let is_by = |part: &serde_json::Value, process: u32| {
        let client = part["clients"][0]["client"].as_str().unwrap();
        client.contains(&format!("(process {process}, lseq)"))
    };
    let (silent, closed, issued) = (of("silent"), of("closed"), of("given"));
    assert!(!silent.is_empty() && silent.iter().all(|part| is_by(part, first)), "{lines:#?}");
    assert!(!closed.is_empty() && closed.iter().all(|part| is_by(part, second)), "{lines:#?}");
    assert_eq!(issued.iter().map(|part| count(part)).sum::<i64>(), 3, "{lines:#?}");
    assert_eq!(silent.len() + closed.len() + issued.len(), parts.len(), "{lines:#?}");
}

/// pingcap/tidb#5264, dotnet/efcore#8252: IDs jump after a restart.
#[cfg(all(unix, feature = "serve"))]
#[test]
fn each_missing_id_has_one_reason_and_the_counts_add_up() {
    check_client_exits(&TestEnv::embedded());
}

#[test]
fn ids_used_more_than_once_fail_and_are_listed_first() {
    let env = TestEnv::embedded();
    env.ok(&["alloc", "orders", "--create", "--count", "4"]);
    let (lines, code) = explained(&env, &["orders", "1", "4", "--used", "-"], &[3, 2, 3, 4]);
    assert_eq!((fates(&lines), code), (vec![(3, 3, "given"), (1, 1, "given")], Some(1)));
    assert_eq!((&lines[0]["used"], &lines[0]["uses"]), (&true.into(), &2.into()));
    env.write("used", "1\n1\n2\n");
    env.fails(1, "1  USED 2 TIMES: issued by", &["explain", "orders", "1", "2", "--used", "used"]);
}
