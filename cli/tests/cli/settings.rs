//! Which store, which password: option over environment over file, and never a secret in sight.

use insta::assert_snapshot;

use crate::env::{TestEnv, exists};

#[test]
fn without_a_store_there_is_a_file_in_the_data_folder() {
    let env = TestEnv::bare();
    assert_snapshot!(env.run(&["alloc", "orders"]), @r#"
    --- exit 1
    note: no store is given, so this uses the file [FOLDER]/data/lseq/lseq.db; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE
    error: sequence `orders` does not exist in sqlite:[FOLDER]/data/lseq/lseq.db

    hint: `lseq create orders` creates it, starting at 1; if your data already has IDs, find their sequence with `lseq list`, or start beyond them with `lseq create --start N`
    "#);
    assert_snapshot!(env.run(&["alloc", "orders", "--create"]), @"
    1
    --- exit 0
    note: no store is given, so this uses the file [FOLDER]/data/lseq/lseq.db; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE
    ");
    assert_snapshot!(env.run(&["alloc", "orders", "-q"]), @"
    2
    --- exit 0
    note: no store is given, so this uses the file [FOLDER]/data/lseq/lseq.db; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE
    ");
    assert_snapshot!(env.run(&["alloc", "orders", "--json"]), @r#"
    {"id":3}
    --- exit 0
    {"note":"no store is given, so this uses the file [FOLDER]/data/lseq/lseq.db; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE"}
    "#);
    assert!(exists(&env.path("data/lseq/lseq.db")));
    let home = env.path("home").display().to_string();
    let env = env.without("XDG_DATA_HOME").with("HOME", &home);
    assert_snapshot!(env.run(&["alloc", "orders", "--create"]), @"
    1
    --- exit 0
    note: no store is given, so this uses the file [FOLDER]/home/.local/share/lseq/lseq.db; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE
    ");
    assert!(exists(&env.path("home/.local/share/lseq/lseq.db")));
    let env = env.with("XDG_DATA_HOME", "relative").without("HOME");
    assert_snapshot!(env.run(&["alloc", "orders"]), @"
    --- exit 2
    error: no store is given, and neither XDG_DATA_HOME nor HOME says where to keep a file

    hint: a store is sqlite:FILE, cassandra://HOST/KEYSPACE or scylla://HOST/KEYSPACE
    ");
}

#[test]
fn an_option_wins_over_the_environment_and_that_over_the_file() {
    let env = TestEnv::bare();
    env.write("lseq.toml", "store = 'sqlite:file.db'\ntimeout = '5s'\n");
    let config = ["alloc", "orders", "--create", "--config", "lseq.toml"];
    env.done(&config);
    assert!(exists(&env.path("file.db")));
    let env = env.with("LSEQ_STORE", "sqlite:environment.db");
    env.done(&config);
    assert!(exists(&env.path("environment.db")));
    env.done(&[&config[..], &["--store", "sqlite:option.db"]].concat());
    assert!(exists(&env.path("option.db")));
    let env = env.without("LSEQ_STORE").with("LSEQ_CONFIG", "lseq.toml");
    assert_eq!(env.done(&["alloc", "orders"]), "2\n");
    let env = env.without("LSEQ_CONFIG");
    let note = env.run(&["list"]);
    assert!(note.contains("no store is given"), "no file is read unless it is named: {note}");
}

#[test]
fn an_empty_variable_is_a_mistake() {
    let env = TestEnv::bare();
    for name in ["LSEQ_STORE", "LSEQ_CONFIG"] {
        let env = TestEnv::bare().with(name, "");
        env.refuses(2, &format!("error: {name} is set but empty\n\nhint: "), &["list"]);
    }
    for name in ["LSEQ_PASSWORD", "LSEQ_PASSWORD_FILE"] {
        let env = TestEnv::bare().with(name, "").with("LSEQ_STORE", "cassandra://127.0.0.1/shop");
        env.refuses(2, &format!("error: {name} is set but empty"), &["list"]);
    }
    assert_snapshot!(env.run(&["list", "--store", ""]), @"
    --- exit 2
    error: --store is empty

    hint: a store is sqlite:FILE, cassandra://HOST/KEYSPACE or scylla://HOST/KEYSPACE
    ");
}

#[test]
fn a_wrong_configuration_is_one_clear_line() {
    let env = TestEnv::bare();
    for (text, expected) in [
        ("stor = 'x'", "lseq.toml, line 1: unknown key `stor`"),
        ("\n\ntimeout = 10", "lseq.toml, line 3: `timeout` must be a text in quotes"),
        ("timeout = 'soon'", "lseq.toml, line 1: `timeout`: write a time as in"),
        ("store = 'x", "lseq.toml, line 1: not TOML: "),
        ("store = ''", "lseq.toml, line 1: `store` is empty"),
        ("[store]\nurl = 'x'", "lseq.toml, line 1: `store` must be a text"),
        ("password = 'a'\npassword_file = 'b'", "both `password` and `password_file`"),
        ("store = 'x'\nstore = 'y'", "lseq.toml, line 2: not TOML: duplicate key"),
    ] {
        env.write("lseq.toml", text);
        let shown = env.run(&["list", "--config", "lseq.toml"]);
        assert!(shown.starts_with("--- exit 2\nerror: "), "{shown}");
        assert!(shown.contains(expected), "{text}: {shown}");
        assert!(
            shown.contains("\n\nhint: its keys are store, password, password_file and timeout"),
            "{shown}"
        );
        assert_eq!(shown.lines().count(), 4, "{shown}");
    }
    assert_snapshot!(env.run(&["list", "--config", "absent.toml"]), @"
    --- exit 2
    error: can't read the configuration file absent.toml
    caused by: No such file or directory (os error 2)

    hint: --config and LSEQ_CONFIG name a TOML file; leave them out to use none
    ");
    assert_snapshot!(env.run(&["list", "--config", "."]), @"
    --- exit 2
    error: can't read the configuration file .
    caused by: Is a directory (os error 21)

    hint: --config and LSEQ_CONFIG name a TOML file; leave them out to use none
    ");
}

#[test]
fn hints_mean_the_store_that_was_named() {
    let env = TestEnv::bare();
    env.write("a b.toml", "store = 'sqlite:ids.db'\n");
    env.done(&["init", "--store", "sqlite:ids.db"]);
    let hint = "`lseq --store sqlite:ids.db create orders`";
    env.refuses(1, hint, &["alloc", "orders", "--store", "sqlite:ids.db"]);
    let shown = env.run(&["alloc", "orders", "--config", "a b.toml"]);
    assert!(shown.contains("`lseq --config 'a b.toml' create orders`"), "{shown}");
    // A name that looks like an option names no store.
    let shown = env.run(&["--store=sqlite:ids.db", "alloc", "--", "--store=x"]);
    assert!(shown.contains("`lseq --store sqlite:ids.db create -- --store=x`"), "{shown}");
}

#[cfg(unix)]
#[test]
fn a_path_that_is_no_unicode_is_a_path() {
    use std::os::unix::ffi::OsStrExt as _;

    let env = TestEnv::bare();
    let mut command = env.command(&["list", "--config"]);
    let output = command.arg(std::ffi::OsStr::from_bytes(b"\xff")).output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    let errors = String::from_utf8(output.stderr).unwrap();
    assert!(errors.starts_with("error: can't read the configuration file"), "{errors}");
}

#[test]
fn a_password_in_an_argument_is_refused_and_never_repeated() {
    let env = TestEnv::bare();
    let url = "cassandra://shop:s3cret@127.0.0.1:1/shop";
    assert_snapshot!(env.run(&["list", "--store", url]), @"
    --- exit 2
    error: the store's URL holds a password, which process lists and shell histories would show

    hint: set LSEQ_PASSWORD, LSEQ_PASSWORD_FILE or `password` in the file named by --config, and write cassandra://USER@HOST/KEYSPACE (any other @ is written %40)
    ");
    env.write("lseq.toml", &format!("store = '{url}'"));
    let with_environment = TestEnv::bare().with("LSEQ_STORE", url);
    for shown in [
        env.run(&["list", "--store", url, "-vvv"]),
        env.run(&["list", "--json", "--store", url]),
        env.run(&["list", "--config", "lseq.toml", "-vvv"]),
        with_environment.run(&["list", "-vvv"]),
        env.run(&[url]),
        env.run(&["list", url]),
        env.run(&["list", "--json", url]),
        env.run(&["list", &format!("--stor={url}")]),
        env.run(&["list", "--timeout", url]),
        env.run(&["list", "--limit", url]),
        env.run(&["alloc", "orders", "--count", url]),
        env.run(&["create", "orders", "--type", url]),
        env.run(&["completions", url]),
        env.run(&["man", url]),
        env.run(&["list", "--config", url]),
        env.run(&["list", "--store", "cassandra://shop:s3cret/x?y#z@127.0.0.1:1/shop"]),
        env.run(&["list", "--store", "cassandra://127.0.0.1:1/shop?password=s3cret"]),
    ] {
        assert!(shown.starts_with("--- exit 2\n"), "{shown}");
        assert!(!shown.contains("s3cret"), "{shown}");
    }
}

#[test]
fn a_password_comes_from_one_place() {
    let env = TestEnv::bare().with("LSEQ_STORE", "cassandra://shop@127.0.0.1:1/shop");
    let both = env.with("LSEQ_PASSWORD", "s3cret").with("LSEQ_PASSWORD_FILE", "secret");
    assert_snapshot!(both.run(&["list"]), @"
    --- exit 2
    error: both LSEQ_PASSWORD and LSEQ_PASSWORD_FILE are set

    hint: unset the one that is not meant
    ");
    let file = both.without("LSEQ_PASSWORD");
    assert_snapshot!(file.run(&["list"]), @"
    --- exit 2
    error: the password file secret can't be read
    caused by: No such file or directory (os error 2)

    hint: it holds the password and nothing else
    ");
    file.write("secret", "\n");
    assert_snapshot!(file.run(&["list"]), @"
    --- exit 2
    error: the password file secret is empty

    hint: it holds the password and nothing else
    ");
    file.write("secret", "s3cret\nanother\n");
    assert_snapshot!(file.run(&["list"]), @"
    --- exit 2
    error: the password file secret has more than one line

    hint: it holds the password and nothing else
    ");
    // A file needs none, and one that is meant for a cluster does no harm.
    let embedded = file.without("LSEQ_STORE").with("LSEQ_STORE", "sqlite:ids.db");
    embedded.done(&["create", "orders"]);
}

/// A pipe that nobody writes to was waited for without end.
#[cfg(unix)]
#[test]
fn a_pipe_is_read_if_it_ends_in_time_and_not_waited_for_if_it_does_not() {
    use std::io::Write as _;
    use std::process::{Command, Stdio};

    let env = TestEnv::bare();
    for pipe in ["silent", "late"] {
        assert!(Command::new("mkfifo").arg(env.path(pipe)).status().unwrap().success());
    }
    assert_snapshot!(env.run(&["list", "--config", "silent", "--timeout", "300ms"]), @"
    --- exit 2
    error: can't read the configuration file silent
    caused by: read timed out after 300ms; check that the pipe has a writer, or increase the timeout

    hint: --config and LSEQ_CONFIG name a TOML file; leave them out to use none
    ");
    let store = ["--store", "cassandra://shop@127.0.0.1:1/shop", "--timeout", "300ms"];
    let protected =
        TestEnv::bare().with("LSEQ_PASSWORD_FILE", env.path("silent").to_str().unwrap());
    let list = [&["list"][..], &store].concat();
    protected.refuses(2, "caused by: read timed out after 300ms", &list);
    env.refuses(2, "caused by: it is larger than 64 KiB", &["list", "--config", "/dev/zero"]);

    // As `--config <(...)`, whose writer may take its time.
    let text = "store = 'sqlite:ids.db'\n";
    let reader = env.spawn(&["alloc", "orders", "--create", "--config", "late"]);
    std::fs::write(env.path("late"), text).unwrap();
    assert_eq!(reader.wait_with_output().unwrap().stdout, b"1\n");
    let mut command = env.command(&["alloc", "orders", "--config", "/dev/stdin"]);
    let mut reader = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    reader.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
    assert_eq!(reader.wait_with_output().unwrap().stdout, b"2\n");
}
