//! Tests of `lseq check` and `lseq alloc --history`.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::process::Command;

use insta::assert_snapshot;

use crate::env::{TestEnv, assert_distinct, closed_pipe, finish, full_disk, ids, wait_until};

/// Returns the history of a process that opens a generator and reserves ten IDs after `old`.
fn run_of(client: &str, run: u32, old: i64) -> String {
    let value = old + 10;
    let lines = [
        format!(
            r#"{{"process":{{"format":1,"client":"{client}","run":"00000000-0000-8000-8000-00000000000{run}","boot_id":"b","time_namespace":"n"}}}}"#
        ),
        format!(
            r#"{{"open":{{"g":1,"h":1,"sequence":"orders","definition":{{"start_value":1,"increment_by":1,"min_value":1,"max_value":99}},"value":{old},"t":1}}}}"#
        ),
        format!(
            r#"{{"reserve":{{"g":1,"n":1,"attempt":"00000000-0000-8000-8000-0000000000a{run}","old":{old},"value":{value},"t":2}}}}"#
        ),
        r#"{"ok":{"n":1,"t":3}}"#.to_owned(),
    ];
    lines.join("\n") + "\n"
}

fn give(id: i64, time: u64) -> String {
    format!("{{\"give\":{{\"g\":1,\"id\":{id},\"t\":{time}}}}}\n")
}

/// Writes the histories of two clients that each issue two distinct IDs.
fn two_clients(env: &TestEnv) {
    env.write("a.jsonl", &(run_of("web-1", 1, 0) + &give(1, 4) + &give(2, 5)));
    env.write("b.jsonl", &(run_of("web-2", 2, 10) + &give(11, 4) + &give(12, 5)));
}

#[test]
fn all_files_are_one_history() {
    let env = TestEnv::bare();
    two_clients(&env);
    assert_snapshot!(env.run(&["check", "a.jsonl", "b.jsonl"]), @"
    12 events of 2 runs: 4 IDs of 1 sequence issued by 2 generators
    2 reservations, 0 failed, 0 unknown; 0 faults, 0 stops
    0 violations
    ");
    assert_snapshot!(env.run(&["check", "a.jsonl", "b.jsonl", "--json"]), @r#"{"violations":[],"found":{},"torn":[],"unlocated":[],"summary":{"events":12,"processes":2,"generators":2,"sequences":1,"gives":4,"ids":4,"reserved":2,"reserved_ids":20,"failed":0,"unknown":0,"observed":0,"stops":0,"faults":{},"unplaced":0}}"#);
}

#[test]
fn violation_reports_its_line_numbers() {
    let env = TestEnv::bare();
    two_clients(&env);
    env.write("b.jsonl", &(run_of("web-2", 2, 10) + &give(2, 4) + &give(12, 5)));
    assert_snapshot!(env.run(&["check", "a.jsonl", "b.jsonl"]), @"
    unique: sequence `orders`: 2 was issued twice: give 2 by web-1/1 at a.jsonl:6; give 2 by web-2/1 at b.jsonl:5
    explained: sequence `orders`: give 2 is not in any reservation of its generator: give 2 by web-2/1 at b.jsonl:5
    12 events of 2 runs: 4 IDs of 1 sequence issued by 2 generators
    2 reservations, 0 failed, 0 unknown; 0 faults, 0 stops
    2 violations
    --- exit 1
    ");
    assert_snapshot!(env.run(&["check", "b.jsonl", "a.jsonl", "--json"]), @r#"
    {"violations":[{"property":"unique","sequence":"orders","problem":"2 was issued twice","operations":[{"operation":"give 2","client":"web-2","generator":1,"file":"b.jsonl","line":5},{"operation":"give 2","client":"web-1","generator":1,"file":"a.jsonl","line":6}]},{"property":"explained","sequence":"orders","problem":"give 2 is not in any reservation of its generator","operations":[{"operation":"give 2","client":"web-2","generator":1,"file":"b.jsonl","line":5}]}],"found":{"unique":1,"explained":1},"torn":[],"unlocated":[],"summary":{"events":12,"processes":2,"generators":2,"sequences":1,"gives":4,"ids":4,"reserved":2,"reserved_ids":20,"failed":0,"unknown":0,"observed":0,"stops":0,"faults":{},"unplaced":0}}
    --- exit 1
    "#);
}

#[test]
fn closed_pipe_does_not_change_the_exit_code() {
    let env = TestEnv::bare();
    two_clients(&env);
    env.write("b.jsonl", &(run_of("web-2", 2, 0) + &give(2, 4)));
    for (files, expected) in [(&["a.jsonl", "b.jsonl"][..], "--- exit 1\n"), (&["a.jsonl"], "")] {
        let shown = env.run_into(closed_pipe(), &[&["check"], files].concat());
        assert_eq!(shown, expected);
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn full_stdout_does_not_invert_the_verdict() {
    let env = TestEnv::bare();
    two_clients(&env);
    env.write("c.jsonl", &(run_of("web-3", 3, 0) + &give(2, 4)));
    let check = |files: &[&str]| env.run_into(full_disk().unwrap(), &[&["check"], files].concat());
    assert_snapshot!(check(&["a.jsonl", "b.jsonl"]), @"
    --- exit 2
    error: no violations were found, and standard output cannot be written
    caused by: No space left on device (os error 28)
    ");
    let violated = check(&["a.jsonl", "c.jsonl"]);
    assert!(violated.starts_with("--- exit 1\nerror: violations were found, and "), "{violated}");
}

#[test]
fn a_stop_needs_a_cause_unless_no_faults_were_recorded() {
    let env = TestEnv::bare();
    let stop = "{\"stop\":{\"g\":1,\"cause\":\"regressed\",\"t\":9}}\n";
    env.write("a.jsonl", &(run_of("web-1", 1, 0) + stop));
    assert_snapshot!(env.run(&["check", "a.jsonl"]), @"
    cause: sequence `orders`: stopped (regressed) without a recorded cause: stop by web-1/1 at a.jsonl:5
    5 events of 1 run: 0 IDs of 1 sequence issued by 1 generator
    1 reservation, 0 failed, 0 unknown; 0 faults, 1 stop
    1 violation
    --- exit 1
    ");
    env.ok(&["check", "a.jsonl", "--allow-unexplained-stops"]);
}

#[test]
fn invalid_input_is_rejected_with_a_hint() {
    let env = TestEnv::bare();
    std::fs::create_dir(env.path("directory")).unwrap();
    assert!(Command::new("mkfifo").arg(env.path("pipe")).status().unwrap().success());
    env.write("empty", "");
    env.write("words", "id,at\n1,2\n");
    env.write("json", "{\"id\":7}\n");
    env.write("long", &"x".repeat(10_000_000));
    env.write("headless", &give(1, 4));
    let elf = std::fs::read(crate::env::LSEQ).unwrap();
    std::fs::write(env.path("binary"), &elf[..200_000]).unwrap();
    let format = run_of("a", 1, 0).replace("\"format\":1", "\"format\":2");
    env.write("later", &format);
    assert_snapshot!(env.run(&["check", "directory"]), @"
    --- exit 2
    error: cannot read directory
    caused by: the path is a directory

    hint: pass the files in it, for example `DIRECTORY/*.jsonl`
    ");
    assert_snapshot!(env.run(&["check", "pipe"]), @"
    --- exit 2
    error: cannot read pipe
    caused by: not a regular file; a history may need to be read twice

    hint: save the stream to a file and check that file
    ");
    let hint =
        "record a history with `lseq alloc NAME --history FILE` or an application's recorder";
    for (file, why) in [
        ("missing", "cannot read missing\ncaused by: No such file or directory (os error 2)"),
        ("empty", "nothing to check: the files contain no events"),
        ("words", "words:1: expected value at column 1"),
        ("binary", "binary:1: expected value at column 1"),
        ("long", "long:1: the line is too long for an event"),
        ("headless", "headless:1: the first line is not a `process` event"),
        ("later", "later:1: unsupported format 2; this version reads 1"),
    ] {
        env.fails(2, &format!("error: {why}\n\nhint: {hint}\n"), &["check", file]);
    }
    assert_snapshot!(env.run(&["check", "json"]), @"
    --- exit 2
    error: json:1: unknown variant `id`, expected one of `process`, `open`, `reserve`, `ok`, `fail`, `info`, `give`, `observe`, `advance`, `stop`, `close`, `alter`, `nemesis` at column 5

    hint: record a history with `lseq alloc NAME --history FILE` or an application's recorder
    ");
    assert_snapshot!(env.run(&["check", "missing", "--json"]), @r#"
    --- exit 2
    {"error":"cannot read missing","causes":["No such file or directory (os error 2)"],"hint":"record a history with `lseq alloc NAME --history FILE` or an application's recorder","exit":2}
    "#);
    env.write("a.jsonl", &run_of("web-1", 1, 0));
    assert_snapshot!(env.run(&["check", "a.jsonl", "./a.jsonl"]), @"
    --- exit 2
    error: ./a.jsonl:1: this process run was already read from a.jsonl

    hint: pass each file only once
    ");
    assert_snapshot!(env.run(&["check", "a.jsonl", "empty"]), @"
    4 events of 1 run: 0 IDs of 1 sequence issued by 1 generator
    1 reservation, 0 failed, 0 unknown; 0 faults, 0 stops
    0 violations
    --- exit 0
    note: empty is empty
    ");
}

#[test]
fn a_line_is_torn_at_the_end_of_a_run_only() {
    let env = TestEnv::bare();
    let (one, next) = (run_of("web-1", 1, 0) + &give(1, 4), run_of("web-1", 2, 10) + &give(11, 4));
    let torn = &one[..one.len() - 7];
    env.write("end", torn);
    assert_snapshot!(env.run(&["check", "end"]), @"
    4 events of 1 run: 0 IDs of 1 sequence issued by 1 generator
    1 reservation, 0 failed, 0 unknown; 0 faults, 0 stops
    0 violations
    --- exit 0
    note: end:5 was truncated by a crash; skipped
    ");
    env.write("restarted", &format!("{torn}\n{next}"));
    assert_snapshot!(env.run(&["check", "restarted"]), @"
    9 events of 2 runs: 1 ID of 1 sequence issued by 2 generators
    2 reservations, 0 failed, 0 unknown; 0 faults, 0 stops
    0 violations
    --- exit 0
    note: restarted:5 was truncated by a crash; skipped
    ");
    let hint = "only the last line of a run may be truncated; check whether the file was edited or \
                written by two processes";
    env.write("middle", &format!("{torn}\n{}", give(2, 5)));
    env.assert_usage_error(&["check", "middle"], "middle:5: unexpected end of line", hint);
    env.write("garbage", &format!("{one}garbage"));
    env.assert_usage_error(&["check", "garbage"], "garbage:6: expected value at column 1", hint);
}

#[test]
fn alloc_records_a_clean_history_and_appends_to_it() {
    let env = TestEnv::embedded();
    let recorded = ["alloc", "orders", "--create", "--count", "7", "--block", "3"];
    let history = ["--history", "h.jsonl"];
    assert_eq!(ids(env.ok(&[&recorded[..], &history].concat()).as_bytes()), [1, 2, 3, 4, 5, 6, 7]);
    assert_eq!(env.ok(&[&["alloc", "orders", "--range"][..], &history].concat()), "8 8\n");
    // An unrecorded run leaves a gap.
    env.ok(&["alloc", "orders"]);
    // Simulate a process that was killed in the middle of a line.
    let mut file = OpenOptions::new().append(true).open(env.path("h.jsonl")).unwrap();
    file.write_all(b"{\"give\":{\"g\"").unwrap();
    assert_eq!(env.ok(&[&["alloc", "orders"][..], &history].concat()), "10\n");
    assert_snapshot!(env.run(&["check", "h.jsonl"]), @"
    22 events of 3 runs: 9 IDs of 1 sequence issued by 4 generators
    5 reservations, 0 failed, 0 unknown; 0 faults, 0 stops
    0 violations
    --- exit 0
    note: h.jsonl:18 was truncated by a crash; skipped
    ");
}

/// Kills and restarts concurrent processes, each with its own history file.
#[test]
#[ignore = "real-time: races between processes"]
fn real_time_every_id_that_was_printed_is_in_the_history_of_its_process() {
    let env = TestEnv::with_sequence(&["orders"]);
    let mut printed = Vec::new();
    let size = |client: u64| {
        std::fs::metadata(env.path(&format!("{client}.jsonl"))).map_or(0, |file| file.len())
    };
    for _ in 0..2 {
        let before: Vec<_> = (0..3).map(size).collect();
        let alloc = |client: u64| {
            let history = format!("{client}.jsonl");
            env.spawn(&[
                "alloc",
                "orders",
                "--count",
                "1000000",
                "--block",
                "20",
                "--history",
                &history,
            ])
        };
        let mut running: Vec<_> = (0..3).map(alloc).collect();
        wait_until("every process has recorded several blocks", || {
            (0..3).zip(&before).all(|(client, before)| size(client) > before + 20_000)
        });
        for child in &mut running {
            child.kill().unwrap();
        }
        for child in running {
            printed.extend(ids(&finish(child).stdout));
        }
    }
    assert!(printed.len() > 500, "only {} IDs were printed", printed.len());
    assert_distinct(printed.clone());
    let report = env.json(&["check", "0.jsonl", "1.jsonl", "2.jsonl"]);
    assert_eq!(report["summary"]["processes"], 6);
    let recorded = report["summary"]["ids"].as_u64().unwrap();
    // IDs are printed by block, so each run has at most one recorded but unprinted block.
    let range = printed.len() as u64..=printed.len() as u64 + 6 * 20;
    assert!(range.contains(&recorded), "{recorded} recorded, {} printed", printed.len());
}

#[test]
fn unwritable_history_prevents_allocation() {
    let env = TestEnv::with_sequence(&["orders"]);
    env.write("ids.csv", "id,at\n1,2\n");
    let hint = "specify a writable regular file in an existing directory";
    for (file, cause) in [
        ("nowhere/h.jsonl", "No such file or directory (os error 2)"),
        (".", "the path is a directory"),
        ("ids.csv", "not a history file: ids.csv:1: expected value at column 1"),
    ] {
        let error = format!("cannot record to {file}\ncaused by: {cause}");
        env.assert_usage_error(&["alloc", "orders", "--history", file], &error, hint);
    }
    let held = std::fs::File::create(env.path("held")).unwrap();
    held.lock().unwrap();
    assert_snapshot!(env.run(&["alloc", "orders", "--history", "held"]), @"
    --- exit 2
    error: cannot record to held
    caused by: the file is locked by another recorder

    hint: use a separate file for each concurrent process; `lseq check` accepts several
    ");
    assert_eq!(env.read("ids.csv"), "id,at\n1,2\n");
    assert_eq!(env.ok(&["alloc", "orders"]), "1\n", "nothing was reserved");
}

#[test]
fn unrecorded_id_is_not_printed() {
    let env = TestEnv::with_sequence(&["orders"]);
    // Fill the history to a few blocks below the file size limit. The store stays far below it.
    let limit = 512 * 512;
    let run = |run: usize| {
        format!(
            "{{\"process\":{{\"format\":1,\"client\":\"a\",\"run\":\"{run:032x}\",\"boot_id\":\"b\",\"time_namespace\":\"n\"}}}}\n\
             "
        )
    };
    let before: String = (0..(limit - 3000) / run(0).len()).map(run).collect();
    env.write("h.jsonl", &before);
    let options = ["--count", "100000", "--block", "1", "--history", "h.jsonl"];
    let (printed, errors) = env.run_limited(512, &[&["alloc", "orders"], &options[..]].concat());
    assert!(printed.len() > 2, "{printed:?}");
    assert_snapshot!(errors, @"
    --- exit 3
    error: only [N] of 100000 IDs were issued
    caused by: the reserved IDs could not be recorded and are burned
    caused by: cannot write the history h.jsonl: File too large (os error 27)

    hint: free up disk space and retry to get new IDs
    ");
    let report = env.json(&["check", "h.jsonl"]);
    assert!(report["summary"]["ids"].as_u64().unwrap() >= printed.len() as u64);
}
