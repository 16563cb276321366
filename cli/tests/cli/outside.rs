//! Values as shells, editors and files of variables hand them over: taken where their meaning is plain, or refused.

use insta::assert_snapshot;

use crate::env::{TestEnv, exists};

/// What lies in the test's folder, but for what SQLite keeps beside a file.
fn files(env: &TestEnv) -> Vec<String> {
    let entries = std::fs::read_dir(env.path("")).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> =
        names.filter(|name| !name.ends_with("-shm") && !name.ends_with("-wal")).collect();
    names.sort();
    names
}

/// `sqlite:ids.db<CR>`, from a file of variables with the line ends of Windows, was a new file that began at 1.
#[test]
fn a_tail_that_nobody_sees_makes_no_new_store() {
    let alloc = ["alloc", "orders", "--create"];
    let mut env = TestEnv::embedded();
    env.done(&alloc);
    let mut last = 1;
    for url in ["sqlite:ids.db\r", "sqlite:ids.db ", "\"sqlite:ids.db\"\r", "SQLite:ids.db"] {
        env = env.without("LSEQ_STORE").with("LSEQ_STORE", url);
        last += 1;
        assert_eq!(env.done(&alloc), format!("{last}\n"), "{url:?}");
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
    error: the store's URL contains the invisible character `\u{200b}` at position 14; remove it

    hint: it comes from --store, LSEQ_STORE or the configuration file; --help shows how it is written
    ");
    assert_snapshot!(env.run(&[&alloc[..], &["--store", "sqlite:my%20ids.db"]].concat()), @"
    --- exit 2
    error:  does not exist and was not created: percent-encoding is not supported; use sqlite:FILE with a plain path

    hint: it comes from --store, LSEQ_STORE or the configuration file; --help shows how it is written
    ");
}

/// An earlier version made them, and the ids in them were given.
#[test]
fn a_file_that_is_there_opens_under_whatever_name_it_has() {
    let env = TestEnv::embedded();
    env.done(&["alloc", "orders", "--create"]);
    for name in ["old.db\r", "old db ", "old.db?mode=rwc", "old%20ids.db", "$IDS", "old\u{200b}"] {
        env.copy("ids.db", name);
        let url = format!("sqlite:{name}");
        assert_eq!(env.done(&["alloc", "orders", "--create", "--store", &url]), "2\n", "{name:?}");
    }
    // Nobody can tell from the address which of these two holds the ids that were given.
    env.copy("ids.db", "old.db");
    assert_snapshot!(env.run(&["alloc", "orders", "--store", "sqlite:old.db\r"]), @r"
    --- exit 2
    error: the store URL names the file old.db\r, but old.db also exists; move one of them away, and advance the remaining file's sequences past the IDs issued from both

    hint: it comes from --store, LSEQ_STORE or the configuration file; --help shows how it is written
    ");
}

#[test]
fn a_sequence_is_not_created_under_a_name_that_looks_like_another() {
    let env = TestEnv::embedded();
    env.done(&["create", "orders"]);
    for name in ["orders ", " orders", "orders\u{a0}", "orders\u{200b}", "or\u{ad}ders"] {
        for command in [&["create"][..], &["create", "--if-not-exists"], &["alloc", "--create"]] {
            env.refuses(2, "error: name has a", &[command, &[name]].concat());
        }
    }
    assert_eq!(env.done(&["list", "--json"]).lines().count(), 1);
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

/// An earlier version created them: their ids were given.
#[test]
fn a_sequence_that_has_such_a_name_can_be_seen_and_used() {
    for (name, shown) in [("orders ", r"orders\u{20}"), ("orders\u{200b}", r"orders\u{200b}")] {
        let env = TestEnv::embedded();
        env.done(&["alloc", "orders", "--create"]);
        env.rename("orders", name);
        assert_eq!(env.done(&["alloc", name]), "2\n");
        assert_eq!(env.done(&["alloc", name, "--create"]), "3\n");
        env.done(&["create", "--if-not-exists", name]);
        env.done(&["advance", name, "--above", "10"]);
        let list = env.done(&["list"]);
        assert!(list.ends_with(&format!(" {shown}\n")), "{list}");
        let status = env.done(&["status", name]);
        assert!(status.starts_with(&format!("sequence     {shown}\n")), "{status}");
        assert!(env.done(&["list", "--json"]).contains(&format!("{{\"sequence\":\"{name}\"")));
    }
}

/// Ids came from a file in the home folder, and nobody was told.
#[test]
fn a_configuration_that_names_no_store_is_an_error() {
    let env = TestEnv::bare();
    for text in ["", "\u{feff}\r\n", "# store = 'cassandra://db1/ids'\n", "timeout = '5s'\n"] {
        env.write("lseq.toml", text);
        env.refuses(2, "", &["alloc", "orders", "--create", "--config", "lseq.toml"]);
    }
    assert_snapshot!(env.run(&["alloc", "orders", "--create", "--config", "lseq.toml"]), @r#"
    --- exit 2
    error: the configuration file lseq.toml names no store

    hint: write `store = "URL"` into it: a store is sqlite:FILE, cassandra://HOST/KEYSPACE or scylla://HOST/KEYSPACE
    "#);
    let with_password = TestEnv::bare().with("LSEQ_PASSWORD", "s3cret");
    assert_snapshot!(with_password.run(&["alloc", "orders", "--create"]), @"
    --- exit 2
    error: LSEQ_PASSWORD is set, and no store is given

    hint: set LSEQ_STORE: a store is sqlite:FILE, cassandra://HOST/KEYSPACE or scylla://HOST/KEYSPACE
    ");
    assert!(!exists(&env.path("data")) && !exists(&with_password.path("data")));
    // Who names the store elsewhere may have the rest in the file.
    env.done(&["create", "orders", "--config", "lseq.toml", "--store", "sqlite:ids.db"]);
}

#[test]
fn a_configuration_is_read_however_it_was_saved() {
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
        assert_eq!(env.done(&["alloc", "orders", "--create"]), format!("{}\n", count + 1));
    }
    std::fs::write(env.path("lseq.toml"), b"store = 'sqlite:ids.db'\n# Gr\xf6\xdfe\n").unwrap();
    assert_snapshot!(env.run(&["alloc", "orders"]), @"
    --- exit 2
    error: can't read the configuration file lseq.toml
    caused by: line 2 is not UTF-8: save the file as UTF-8

    hint: --config and LSEQ_CONFIG name a TOML file; leave them out to use none
    ");
}

#[test]
fn what_can_not_be_seen_is_named_where_a_file_is_refused() {
    let env = TestEnv::bare();
    env.write("lseq.toml", "# no-break space\nstore =\u{a0}'sqlite:ids.db'\n");
    let why = r"lseq.toml, line 2, which contains `\u{a0}`: not TOML: ";
    env.refuses(2, why, &["list", "--config", "lseq.toml"]);
}

/// Each was refused for a reason that it did not have, or for none.
#[test]
fn the_address_of_a_cluster_is_taken_as_people_write_it() {
    for url in [
        "\"cassandra://127.0.0.1:1/shop\"",
        "'cassandra://127.0.0.1:1/shop'\r",
        "cassandra://127.0.0.1:1/shop/",
        "cassandra://127.0.0.1:1/shop/?dc=dc1",
        "Cassandra://127.0.0.1:1/shop?DC=dc1",
        "cassandra://127.0.0.1:1, 127.0.0.1:2/shop",
    ] {
        let env = TestEnv::bare().with("LSEQ_STORE", url);
        env.refuses(4, "error: cassandra://127.0.0.1:1", &["list", "--timeout", "300ms"]);
    }
}
