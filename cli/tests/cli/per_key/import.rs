//! `lseq import`

use std::fs::File;

use super::{KEYS, fails, ok, prints, tickets};
use crate::env::{TestEnv, wait_until};

#[test]
fn keys_only_move_forward_to_their_furthest_value() {
    let env = tickets();
    env.write("in.csv", "acme;3\nglobex;9\n\"a,\"\"b\";4\nglobex;7\nunused;0\n");
    prints(&env, "1 to create, 1 to advance, 2 unchanged", "import tickets in.csv --dry-run");
    assert_eq!(ok(&env, "keys tickets"), KEYS);
    prints(&env, r#""total":4,"missing":1,"behind":1"#, "import tickets in.csv --json");
    let list = ok(&env, "keys tickets");
    assert_eq!(list, "lseq_key,value\n\"a,\"\"b\",4\nacme,5\nglobex,9\n");

    env.write("out.csv", &list);
    ok(&env, "create copy --per-key");
    let input = File::open(env.path("out.csv")).unwrap();
    assert!(env.command(&["import", "copy", "-"]).stdin(input).output().unwrap().status.success());
    assert_eq!(ok(&env, "keys copy"), list);
}

#[test]
fn only_the_header_of_lseq_keys_vouches_for_a_doubtful_key() {
    let env = TestEnv::with_sequence(&["tickets", "--per-key"]);
    env.write("redis.csv", "key,value\ntickets:acme,41\n");
    fails(&env, 2, "--strip-prefix tickets:", "import tickets redis.csv");
    ok(&env, "import tickets redis.csv --strip-prefix tickets:");
    assert_eq!(ok(&env, "alloc tickets --key acme"), "42\n");

    assert_eq!(ok(&env, "alloc tickets --key NULL"), "1\n");
    env.write("saved.csv", &ok(&env, "keys tickets"));
    ok(&env, "create copy --per-key");
    ok(&env, "import copy saved.csv");
    assert_eq!(ok(&env, "alloc copy --key NULL"), "2\n");
}

/// The files are the output of the page's export commands.
#[test]
fn documented_imports_read_real_exports() {
    let page = include_str!("../../../../docs/guides/import.md");
    let commands = page.lines().filter_map(|line| line.strip_prefix("lseq import tickets "));
    let commands: Vec<_> = commands.collect();
    assert_eq!(commands.len(), 5);
    let exports = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cli/per_key/exports");
    let keys =
        ["007", "5\" pipes", "=1+1", r"CORP\ann", r"\\srv\x41", "a, 5\" b", "müller", "注文"];
    for command in commands {
        let env = TestEnv::with_sequence(&["tickets", "--per-key"]);
        let file = command.split(' ').next().unwrap();
        std::fs::copy(format!("{exports}/{file}"), env.path(file)).unwrap();
        prints(&env, "8 created", &format!("import tickets {command}"));
        for key in keys {
            assert_eq!(env.ok(&["alloc", "tickets", "--key", key]), "42\n", "{file}: {key}");
        }
    }
}

#[test]
fn ambiguous_list_changes_nothing_until_an_option_settles_it() {
    for command in ["import tickets in.csv", "recover tickets --keys in.csv --margin 0 --execute"] {
        let env = tickets();
        env.write("in.csv", "name,next_id\nnew,8\ntickets:acme,42\n");
        fails(&env, 2, "`--value-is next`", command);
        let command = format!("{command} --value-is next");
        fails(&env, 2, "line 3: key `tickets:acme` includes the sequence's name", &command);
        assert_eq!(ok(&env, "keys tickets"), KEYS);
        ok(&env, &format!("{command} --strip-prefix tickets:"));
        assert_eq!(ok(&env, "alloc tickets:acme") + &ok(&env, "alloc tickets:new"), "42\n8\n");
    }
}

#[test]
fn uuid_as_binary_data_or_urn_is_refused_unless_allowed() {
    let env = tickets();
    let uuid = "7c9e6679-7425-40de-944b-e07fc1f90ae7";
    let hex = uuid.replace('-', "").to_uppercase();
    for key in [
        format!("0x{hex}"),
        format!("eu:0x{hex}:2027"),
        format!(r"\x{hex}"),
        format!("X'{hex}'"),
        format!("urn:uuid:{uuid}"),
    ] {
        env.write("in.csv", &format!("tenant,max\n{key},41\n"));
        let import = "import tickets in.csv --allow backslashes --decode uuids";
        fails(&env, 2, "as binary data or as a URN", import);
        prints(&env, "1 created", &format!("{import} --allow uuids"));
        assert_eq!(env.ok(&["alloc", "tickets", "--key", &key]), "42\n");
    }
}

#[test]
fn numeric_columns_that_could_be_swapped_must_be_named() {
    let env = tickets();
    for (key, remark) in [("account_number", ""), ("counter_id", ""), ("number", ",note")] {
        env.write("in.csv", &format!("current,{key}{remark}\n41,1001{remark}\n"));
        let options = format!("--key-column {key} --value-column current");
        fails(&env, 2, &options, "import tickets in.csv");
        ok(&env, &format!("import tickets in.csv {options}"));
    }
    for header in ["account,max(number)", "account,last_number", "key,number"] {
        env.write("in.csv", &format!("{header}\n1001,41\n"));
        prints(&env, "1 unchanged", "import tickets in.csv");
    }
}

#[test]
fn next_values_are_issued_next_with_any_increment() {
    for (increment, first, later) in [("10", 1, 41), ("-2", -1, -7)] {
        let env = TestEnv::with_sequence(&["n", "--per-key", &format!("--increment={increment}")]);
        env.write("in.csv", &format!("a,{first}\nb,{later}\n"));
        ok(&env, "import n in.csv --value-is next");
        assert_eq!(ok(&env, "alloc n:a") + &ok(&env, "alloc n:b"), format!("{first}\n{later}\n"));
    }
}

#[test]
fn descending_keys_take_their_smallest_value() {
    let env = TestEnv::with_sequence(&["refunds", "--per-key", "--increment=-2"]);
    env.write("in.csv", "a,-3\na,-8\na,-5\n");
    ok(&env, "import refunds in.csv");
    assert_eq!(ok(&env, "alloc refunds:a"), "-9\n");
}

#[test]
fn invalid_last_line_prevents_every_write() {
    let env = tickets();
    for (exit, line) in [(2, "z,1.5"), (2, ",7"), (2, "z,2147483648"), (1, "z,2000000000")] {
        env.write("in.csv", &format!("acme,9\nnew,1\n{line}\n"));
        fails(&env, exit, "in.csv: line 3", "import tickets in.csv");
    }
    fails(&env, 2, "cannot open", "import tickets absent.csv");
    fails(&env, 2, "empty", "import tickets -");
    assert_eq!(ok(&env, "keys tickets"), KEYS);
    ok(&env, "import tickets in.csv --yes");
    prints(&env, "3 unchanged", "import tickets in.csv");
}

#[test]
fn corrupt_key_fails_the_import_and_the_list() {
    let env = tickets();
    env.execute("UPDATE counters SET value = -5 WHERE name = 'tickets:acme'");
    env.write("in.csv", "acme,9\nglobex,9\n");
    fails(&env, 1, "1 of 2 keys", "import tickets in.csv --concurrency 1");
    assert_eq!(ok(&env, "alloc tickets:globex"), "10\n");
    env.run_into(File::create(env.path("out.csv")).unwrap(), &["keys", "tickets"]);
    fails(&env, 2, "incomplete", "import tickets out.csv");
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_killed_import_resumes() {
    let env = TestEnv::with_sequence(&["tickets", "--per-key"]);
    // More than one page, both of the import and of the list.
    let lines: Vec<_> = (1..=1100).map(|index| format!("k{index:04},{index}\n")).collect();
    let list = format!("lseq_key,value\n{}", lines.concat());
    env.write("in.csv", &list);
    let mut import = env.spawn(&["import", "tickets", "in.csv", "--concurrency=1"]);
    wait_until("a key is imported", || ok(&env, "keys tickets --limit 1").contains("k0001"));
    import.kill().unwrap();
    import.wait().unwrap();
    ok(&env, "import tickets in.csv");
    assert_eq!(ok(&env, "keys tickets"), list);
}
