//! A watermark directory that the user can read, but not write.

use std::fs::{Permissions, create_dir, set_permissions};
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use test_support::assert_contains;

use crate::env::{LSEQ, TestEnv};
use crate::live::Live;

const NOBODY: u32 = 65534;

/// Runs `lseq` as a user who is subject to file permissions.
fn run_unprivileged(env: &TestEnv, arguments: &[&str]) -> String {
    if !rustix::process::geteuid().is_root() {
        return env.run(arguments);
    }

    // The build directory may be private to root. Copy in a subprocess, so that concurrently forked
    // children cannot inherit a writable descriptor and cause ETXTBSY.
    let copy = env.path("lseq");
    if !copy.exists() {
        assert!(Command::new("cp").arg(LSEQ).arg(&copy).status().unwrap().success());
        set_permissions(&copy, Permissions::from_mode(0o555)).unwrap();
        chown(env.path("."), Some(NOBODY), None).unwrap();
        chown(env.path("watermarks"), Some(NOBODY), None).unwrap();
    }

    let mut command = env.isolate(Command::new(copy));
    env.snapshot(&command.args(arguments).uid(NOBODY).gid(NOBODY).output().unwrap())
}

#[test]
fn an_unwritable_directory_is_an_outage_until_the_user_gets_access() {
    let env = TestEnv::embedded();
    let directory = env.path("watermarks");
    create_dir(&directory).unwrap();
    let allow = |mode| set_permissions(&directory, Permissions::from_mode(mode)).unwrap();
    run_unprivileged(&env, &["create", "orders"]);
    let env = env.with("LSEQ_WATERMARK_DIR", "watermarks");

    allow(0o555);
    assert_contains!(
        run_unprivileged(&env, &["doctor", "-q"]),
        "outage  watermark-unavailable",
        "cannot write the watermark directory [FOLDER]/watermarks",
        "--- exit 1"
    );

    allow(0o755);
    assert_eq!(run_unprivileged(&env, &["doctor", "-q"]), "");
    assert_eq!(directory.read_dir().unwrap().count(), 0);
}

#[test]
#[ignore = "crashes: needs a default Cassandra node"]
fn stock_a_command_names_an_unwritable_directory_instead_of_a_crash() {
    let live = Live::new();
    live.env.ok(&["init", "--rf=1", "--protection=skip-ahead"]);
    let env = live.new_env().with("LSEQ_WATERMARK_DIR", "watermarks");
    create_dir(env.path("watermarks")).unwrap();
    set_permissions(env.path("watermarks"), Permissions::from_mode(0o555)).unwrap();

    let shown = run_unprivileged(&env, &["create", "orders"]);
    assert_contains!(shown, "cannot use the watermark directory", "--- exit 1");
    assert!(!shown.contains("lost writes"), "{shown}");
}
