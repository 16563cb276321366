//! Values mangled by shells, editors and environment files are accepted if unambiguous and rejected
//! otherwise.

use insta::assert_snapshot;

use crate::env::{TestEnv, exists};

/// Lists the test directory, excluding SQLite's WAL and shared-memory files.
fn files(env: &TestEnv) -> Vec<String> {
    let entries = std::fs::read_dir(env.path("")).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> =
        names.filter(|name| !name.ends_with("-shm") && !name.ends_with("-wal")).collect();
    names.sort();
    names
}

/// `sqlite:ids.db<CR>` from a CRLF environment file would name a new store that starts at 1.
#[test]
fn invisible_url_suffix_never_creates_a_store() {
    let alloc = ["alloc", "orders", "--create"];
    let mut env = TestEnv::embedded();
    env.ok(&alloc);
    let mut last = 1;
    for url in ["sqlite:ids.db\r", "sqlite:ids.db ", "\"sqlite:ids.db\"\r", "SQLite:ids.db"] {
        env = env.without("LSEQ_STORE").with("LSEQ_STORE", url);
        last += 1;
        assert_eq!(env.ok(&alloc), format!("{last}\n"), "{url:?}");
    }
    for url in [
        "sqlite:ids.db\u{200b}",
        "sqlite:ids.db\u{a0}",
        "sqlite:ids.db?mode=rwc",
        "sqlite:file:ids.db",
        "sqlite:my%20ids.db",
        "sqlite:${IDS}",
        "sqlite:$IDS",
        "\"sqlite:ids.db",
    ] {
        let option = env.run(&[&alloc[..], &["--store", url]].concat());
        env = env.without("LSEQ_STORE").with("LSEQ_STORE", url);
        for shown in [option, env.run(&alloc)] {
            assert!(shown.starts_with("--- exit 2\nerror: "), "{url:?}: {shown}");
        }
    }
    assert_eq!(files(&env), ["ids.db"]);
    assert_snapshot!(env.run(&[&alloc[..], &["--store", "sqlite:ids.db\u{200b}"]].concat()), @r"
    --- exit 2
    error: the store URL contains the invisible character `\u{200b}` at position 14; remove it

    hint: check the URL in --store, LSEQ_STORE or the configuration file; see --help for the syntax
    ");
    assert_snapshot!(env.run(&[&alloc[..], &["--store", "sqlite:my%20ids.db"]].concat()), @"
    --- exit 2
    error: my%20ids.db does not exist and was not created: percent-encoding is not supported; use sqlite:FILE with a plain path

    hint: check the URL in --store, LSEQ_STORE or the configuration file; see --help for the syntax
    ");
}

/// Earlier versions created such files and issued IDs from them.
#[test]
fn existing_files_open_despite_unusual_names() {
    let env = TestEnv::embedded();
    env.ok(&["alloc", "orders", "--create"]);
    for name in ["old.db\r", "old db ", "old.db?mode=rwc", "old%20ids.db", "$IDS", "old\u{200b}"] {
        env.copy("ids.db", name);
        let url = format!("sqlite:{name}");
        assert_eq!(env.ok(&["alloc", "orders", "--create", "--store", &url]), "2\n", "{name:?}");
    }
    // The URL is now ambiguous between two existing stores.
    env.copy("ids.db", "old.db");
    assert_snapshot!(env.run(&["alloc", "orders", "--store", "sqlite:old.db\r"]), @r"
    --- exit 2
    error: the store URL names the file old.db\r, but old.db also exists; move one of them away, and advance the remaining file's sequences past the IDs issued from both

    hint: check the URL in --store, LSEQ_STORE or the configuration file; see --help for the syntax
    ");
}

#[test]
fn lookalike_sequence_names_are_rejected() {
    let env = TestEnv::with_sequence(&["orders"]);
    for name in ["orders ", " orders", "orders\u{a0}", "orders\u{200b}", "or\u{ad}ders"] {
        for command in [&["create"][..], &["create", "--if-not-exists"], &["alloc", "--create"]] {
            env.fails(2, "error: name has a", &[command, &[name]].concat());
        }
    }
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 1);
    assert_snapshot!(env.run(&["create", "orders\u{200b}"]), @r"
    --- exit 2
    error: name has a leading or trailing space or an invisible character: `orders\u{200b}`

    hint: remove the character, and check where the name came from
    ");
    assert_snapshot!(env.run(&["alloc", "orders "]), @"
    --- exit 1
    error: sequence `orders ` does not exist in sqlite:[FOLDER]/ids.db

    hint: the name has a leading or trailing space or an invisible character; remove it, or compare the name with `lseq list`
    ");
}

/// Earlier versions accepted these names and issued IDs under them.
#[test]
fn existing_lookalike_names_remain_usable() {
    for (name, shown) in [("orders ", r"orders\u{20}"), ("orders\u{200b}", r"orders\u{200b}")] {
        let env = TestEnv::embedded();
        env.ok(&["alloc", "orders", "--create"]);
        env.rename("orders", name);
        assert_eq!(env.ok(&["alloc", name]), "2\n");
        assert_eq!(env.ok(&["alloc", name, "--create"]), "3\n");
        env.ok(&["create", "--if-not-exists", name]);
        env.ok(&["advance", name, "--above", "10"]);
        let list = env.ok(&["list"]);
        assert!(list.ends_with(&format!(" {shown}\n")), "{list}");
        let status = env.ok(&["status", name]);
        assert!(status.starts_with(&format!("sequence     {shown}\n")), "{status}");
        assert!(env.ok(&["list", "--json"]).contains(&format!("{{\"sequence\":\"{name}\"")));
    }
}

/// The IDs would otherwise come from the default store.
#[test]
fn configuration_without_a_store_is_an_error() {
    let env = TestEnv::bare();
    for text in ["", "\u{feff}\r\n", "# store = 'cassandra://db1/ids'\n", "timeout = '5s'\n"] {
        env.write("lseq.toml", text);
        env.fails(2, "", &["alloc", "orders", "--create", "--config", "lseq.toml"]);
    }
    assert_snapshot!(env.run(&["alloc", "orders", "--create", "--config", "lseq.toml"]), @r#"
    --- exit 2
    error: the configuration file lseq.toml does not set `store`

    hint: add `store = "URL"`; use sqlite:FILE, cassandra://HOST/KEYSPACE or scylla://HOST/KEYSPACE
    "#);
    let with_password = TestEnv::bare().with("LSEQ_PASSWORD", "s3cret");
    assert_snapshot!(with_password.run(&["alloc", "orders", "--create"]), @"
    --- exit 2
    error: LSEQ_PASSWORD is set, but no store is configured

    hint: set LSEQ_STORE; use sqlite:FILE, cassandra://HOST/KEYSPACE or scylla://HOST/KEYSPACE
    ");
    assert!(!exists(&env.path("data")) && !exists(&with_password.path("data")));
    // The file may omit `store` if a flag provides it.
    env.ok(&["create", "orders", "--config", "lseq.toml", "--store", "sqlite:ids.db"]);
}

#[test]
fn configuration_accepts_bom_crlf_and_utf16() {
    let text = "# Größe\nStore = 'sqlite:ids.db '\n\nTIMEOUT = '5S'\n";
    let wide = |unit: fn(u16) -> [u8; 2]| -> Vec<u8> {
        format!("\u{feff}{text}").encode_utf16().flat_map(unit).collect()
    };
    let env = TestEnv::bare().with("LSEQ_CONFIG", "\"lseq.toml\"\r");
    for (count, saved) in [
        text.as_bytes().to_vec(),
        format!("\u{feff}{text}").into_bytes(),
        text.replace('\n', "\r\n").into_bytes(),
        text.replace('\n', "\r").into_bytes(),
        wide(u16::to_le_bytes),
        wide(u16::to_be_bytes),
    ]
    .into_iter()
    .enumerate()
    {
        std::fs::write(env.path("lseq.toml"), saved).unwrap();
        assert_eq!(env.ok(&["alloc", "orders", "--create"]), format!("{}\n", count + 1));
    }
    std::fs::write(env.path("lseq.toml"), b"store = 'sqlite:ids.db'\n# Gr\xf6\xdfe\n").unwrap();
    assert_snapshot!(env.run(&["alloc", "orders"]), @"
    --- exit 2
    error: cannot read the configuration file lseq.toml
    caused by: line 2 is not UTF-8: save the file as UTF-8

    hint: set --config or LSEQ_CONFIG to a TOML file, or omit both
    ");
}

#[test]
fn configuration_errors_show_invisible_characters() {
    let env = TestEnv::bare();
    env.write("lseq.toml", "# no-break space\nstore =\u{a0}'sqlite:ids.db'\n");
    let why = r"lseq.toml, line 2, which contains `\u{a0}`: invalid TOML: ";
    env.fails(2, why, &["list", "--config", "lseq.toml"]);
}

#[test]
fn cluster_urls_accept_common_variations() {
    for url in [
        "\"cassandra://127.0.0.1:1/shop\"",
        "'cassandra://127.0.0.1:1/shop'\r",
        "cassandra://127.0.0.1:1/shop/",
        "cassandra://127.0.0.1:1/shop/?dc=dc1",
        "Cassandra://127.0.0.1:1/shop?DC=dc1",
        "cassandra://127.0.0.1:1, 127.0.0.1:2/shop",
    ] {
        let env = TestEnv::bare().with("LSEQ_STORE", url);
        env.fails(4, "error: cannot connect to cassandra://127.0.0.1:1", &["list"]);
    }
}
