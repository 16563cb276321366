//! A forgotten or overridden configuration must not lead to another store unnoticed.

use test_support::assert_contains;
use test_support::mock_cql::Cluster;
use tokio::runtime::Runtime;

use crate::env::{TestEnv, exists, words};

const CONFIG_HINT: &str = "repeat the command with `--config lseq.toml`";

fn beside_a_configuration() -> TestEnv {
    let env = TestEnv::bare();
    env.write("lseq.toml", "store = 'sqlite:real.db'\n");
    env
}

#[test]
fn failed_commands_create_no_default_store() {
    let env = TestEnv::bare();
    env.write("keys.csv", "acme,1\n");
    for line in [
        "alloc orders",
        "status orders",
        "keys orders",
        "import orders keys.csv",
        "advance orders --above 5",
        "alter orders --max 5",
        "drop orders --yes",
        "init --rf 3",
        "init --protection independent",
        "doctor",
    ] {
        assert!(!env.output(&words(line)).status.success(), "{line}");
        assert!(!exists(&env.path("data/lseq/lseq.db")), "{line}");
    }
}

#[test]
#[cfg(all(unix, feature = "serve"))]
fn a_server_needs_a_named_store() {
    let env = TestEnv::bare();
    let line = words("serve --create orders --http 127.0.0.1:0");
    env.fails(2, "does not use the default file", &line);
    assert!(!exists(&env.path("data")));

    env.ok(&words("alloc orders --create"));
    env.fails(2, "sqlite:[FOLDER]/data/lseq/lseq.db", &line);
    let server = crate::serve::Served::start(&env, &["--store", "sqlite:data/lseq/lseq.db"]);
    assert_eq!(server.client().id(), 2);
}

#[test]
fn listings_and_dry_runs_succeed_without_creating_the_default_store() {
    let env = TestEnv::bare();
    for line in [
        "list",
        "init --dry-run",
        "advance orders --above 5 --recreate --dry-run",
        #[cfg(unix)]
        "lease list",
        #[cfg(unix)]
        "lease status report",
    ] {
        env.ok(&words(line));
        assert!(!exists(&env.path("data")), "{line}");
    }
}

#[test]
fn nothing_is_created_beside_a_forgotten_configuration() {
    let env = beside_a_configuration();
    for line in [
        "init",
        "create orders",
        "alloc orders --create",
        "advance orders --above 5 --recreate",
        "recover orders --above 5 --execute",
        #[cfg(feature = "bench")]
        "bench",
        #[cfg(feature = "serve")]
        "serve --create orders --http 127.0.0.1:0",
    ] {
        env.fails(2, CONFIG_HINT, &words(line));
        assert!(!exists(&env.path("data")), "{line}");
    }
    assert_eq!(env.ok(&words("alloc orders --create --config lseq.toml")), "1\n");
}

#[test]
fn an_existing_default_store_does_not_hide_a_forgotten_configuration() {
    let env = TestEnv::bare();
    env.ok(&["create", "orders"]);
    for text in ["store = 'sqlite:real.db'", "store = 'sqlite:unclosed"] {
        env.write("lseq.toml", text);
        env.fails(2, CONFIG_HINT, &words("alloc orders --create"));
        assert_contains!(env.run(&["doctor", "-q"]), CONFIG_HINT);
    }

    for harmless in ["timeout = '5s'", "store = 'sqlite:data/lseq/lseq.db'"] {
        env.write("lseq.toml", harmless);
        env.ok(&words("alloc orders --create"));
    }
}

#[test]
fn a_variable_cannot_replace_the_store_of_a_configuration() {
    let line = "alloc orders --create --config lseq.toml";
    let run = |url, line: &str| beside_a_configuration().with("LSEQ_STORE", url).run(&words(line));

    assert_contains!(run("sqlite:other.db", line), "--- exit 2", "run `unset LSEQ_STORE`");
    assert_eq!(run("sqlite:./real.db", line), "1\n");
    assert_eq!(run("sqlite:other.db", &format!("{line} --store sqlite:third.db")), "1\n");

    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_WATERMARK_STORE", "sqlite:other.db");
    env.write("lseq.toml", "watermark_store = 'sqlite:marks.db'");
    env.fails(2, "run `unset LSEQ_WATERMARK_STORE`", &words(line));
}

#[test]
fn a_variable_can_add_contact_points_but_not_change_the_cluster_or_the_keyspace() {
    for (url, is_same) in [
        ("cassandra://127.0.0.1:2,127.0.0.1:1/ids?dc=east", true),
        ("cassandra://localhost:1/ids", true),
        ("cassandra://127.0.0.1:1/trial", false),
        ("cassandra://127.0.0.1:1/ids?prefix=trial_", false),
    ] {
        let env = TestEnv::bare().with("LSEQ_STORE", url);
        env.write("lseq.toml", "store = 'cassandra://127.0.0.1:1/ids'");
        let shown = env.run(&words("list --config lseq.toml --timeout 100ms"));
        assert_eq!(shown.contains("name different databases"), !is_same, "{url}: {shown}");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn the_peers_of_a_node_are_its_cluster_but_a_copy_is_not() {
    let runtime = Runtime::new().unwrap();
    let [cluster, copy] = [(); 2].map(|()| runtime.block_on(Cluster::with_tables().start()));
    let url = cluster.url();

    for (other, is_same) in [(cluster.url_of_peer(), true), (copy.url(), false)] {
        let env = TestEnv::bare().with("LSEQ_STORE", &url);
        env.write("lseq.toml", &format!("store = '{other}'\n[columns]\norders = 'no.such.id'"));
        let shown = env.run(&words("list --config lseq.toml"));
        assert_eq!(shown.contains("name different databases"), !is_same, "{shown}");
        let shown = env.run(&words("create orders"));
        assert_eq!(shown.contains("no.such.id in [columns]"), is_same, "{shown}");
    }
    assert!(copy.requests("").is_empty());
}

#[test]
fn a_similar_variable_is_no_error_beside_the_setting_itself() {
    let env = TestEnv::embedded().with("LSEQ_STAGE", "production").with("LSEQ_STORE2", "sqlite:b");
    assert_eq!(env.ok(&words("alloc orders --create")), "1\n");
    let env = env.without("LSEQ_STORE");
    assert_eq!(env.ok(&words("alloc orders --store sqlite:ids.db")), "2\n");
    env.fails(2, "did you mean LSEQ_STORE?", &words("alloc orders"));
}

#[test]
#[cfg(unix)]
fn a_changed_link_to_the_configuration_starts_no_new_store() {
    let env = TestEnv::bare();
    for release in ["old", "new"] {
        std::fs::create_dir(env.path(release)).unwrap();
        env.write(&format!("{release}/lseq.toml"), "store = 'sqlite:ids.db'");
    }
    env.ok(&words("create orders --config old/lseq.toml"));

    for (link, suffix, config) in [("link.toml", "/lseq.toml", ""), ("current", "", "/lseq.toml")] {
        let alloc = format!("alloc orders --create --config {link}{config}");
        std::os::unix::fs::symlink(format!("old{suffix}"), env.path(link)).unwrap();
        env.ok(&words(&alloc));
        std::fs::remove_file(env.path(link)).unwrap();
        std::os::unix::fs::symlink(format!("new{suffix}"), env.path(link)).unwrap();
        env.fails(2, "write an absolute path", &words(&alloc));
    }
    assert!(!exists(&env.path("new/ids.db")));
}

#[test]
fn a_misspelled_variable_does_not_lead_to_the_default_store() {
    let env = TestEnv::bare().with("LSEQ_STOR", "sqlite:real.db");
    env.fails(2, "did you mean LSEQ_STORE?", &words("alloc orders --create"));
    assert!(!exists(&env.path("data")));
}

/// Returns an environment whose configuration is in `app/`, outside the working directory.
fn with_configuration_elsewhere(text: &str) -> TestEnv {
    let env = TestEnv::bare().with("LSEQ_CONFIG", "app/lseq.toml");
    std::fs::create_dir(env.path("app")).unwrap();
    env.write("app/lseq.toml", text);
    env
}

#[test]
fn paths_in_a_configuration_start_at_its_directory() {
    let env = with_configuration_elsewhere("store = 'sqlite:ids.db'\nwatermark_dir = 'marks'");
    assert_eq!(env.ok(&words("alloc orders --create")), "1\n");
    assert!(exists(&env.path("app/marks")) && !exists(&env.path("ids.db")));

    let mut inside = env.command(&words("alloc orders --config lseq.toml"));
    assert_eq!(env.snapshot(&inside.current_dir(env.path("app")).output().unwrap()), "2\n");
    #[cfg(unix)]
    {
        std::os::unix::fs::symlink("app/lseq.toml", env.path("link.toml")).unwrap();
        assert_eq!(env.ok(&words("alloc orders --config link.toml")), "3\n");
    }

    env.write(
        "app/lseq.toml",
        "store = 'cassandra://shop@127.0.0.1:1/ids'\npassword_file = 'absent'",
    );
    env.fails(2, "the password file [FOLDER]/app/absent", &["list"]);
}

#[test]
fn a_relative_path_that_also_exists_in_the_working_directory_is_refused() {
    let env = with_configuration_elsewhere("store = 'sqlite:ids.db'");
    env.ok(&words("alloc orders --create --store sqlite:ids.db --watermark-dir marks"));
    env.fails(2, "the working directory has [FOLDER]/ids.db", &words("alloc orders --create"));
    assert!(!exists(&env.path("app/ids.db")));

    env.write("app/lseq.toml", "store = 'sqlite:../ids.db'\nwatermark_dir = 'marks'");
    env.fails(2, "the working directory has [FOLDER]/marks", &words("alloc orders"));
    env.write("app/lseq.toml", "store = 'sqlite:../ids.db'\nwatermark_dir = '../marks'");
    assert_eq!(env.ok(&words("alloc orders")), "2\n");
}

#[test]
fn commands_outside_the_hints_of_errors_name_the_configuration_once() {
    let env = beside_a_configuration();
    env.ok(&words("create orders --config lseq.toml"));
    env.write("used.txt", "7\n");

    for (line, suggested) in [
        ("setval", "advance"),
        ("explain orders 1 9 --used used.txt", "advance"),
        ("advance orders --above 9 --recreate --max 999999", "alter"),
        ("status", "doctor"),
    ] {
        let shown = env.run(&words(&format!("{line} --config=lseq.toml")));
        assert_contains!(shown, &format!("`lseq --config lseq.toml {suggested}"));
    }
}

#[test]
fn the_columns_in_the_working_directory_apply_only_to_their_own_store() {
    let env = TestEnv::bare();
    env.write("lseq.toml", "store = 'sqlite:real.db'\n[columns]\norders = 'shop.orders.id'\n");
    env.fails(1, "shop.orders.id in [columns]", &words("create orders --store sqlite:real.db"));
    assert_eq!(env.run(&words("alloc orders --create --store sqlite:other.db")), "1\n");
}
