//! One host directory shared by several processes and users.

use std::fs::{self, Permissions};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{env, io};

use futures::future::join_all;
use tempfile::TempDir;

use super::key_database::{copy, database, raise, read, scope, tree};
use super::*;

const ROLE: &str = "LAMPORT_SEQ_TEST_ROLE";
const ROOT: &str = "LAMPORT_SEQ_TEST_DIRECTORY";
const SERVICE: u32 = 65534;
const OPERATOR: u32 = 65533;
const GROUP: u32 = 65532;

fn process(executable: &Path, role: &str, root: &Path) -> Command {
    let mut command = Command::new(executable);
    command.args(["--exact", "watermarks::processes::child", "--ignored", "--nocapture"]);
    command.env(ROLE, role).env(ROOT, root).stdout(Stdio::piped());
    command
}

#[tokio::test]
#[ignore = "subprocess entry point"]
async fn child() {
    let role = env::var(ROLE).expect("only other tests may run this entry point");
    let root = PathBuf::from(env::var(ROOT).unwrap());
    let location = WatermarkDirectory::new(&root);
    match role.split_once(' ') {
        Some(("count", name)) => count(&location, name).await,
        Some(("write", value)) => write(&root, value.parse().unwrap()).await,
        None if role == "crash" => {
            raise(&location, "a", 1).await.unwrap();
            super::raise(&root, 1, TIMEOUT).await.unwrap();
            std::process::exit(0);
        }
        None if role == "read" => {
            assert_eq!((read(&location, "a").await.unwrap(), value(&root).await), (Some(1), 1));
            assert_eq!(scan(&location, &scope()).await, [(key("a"), 1)].into());
            assert_eq!(raise(&location, "a", 2).await.unwrap_err().kind(), StoreErrorKind::Refused);
            chmod(&root, "u+w");
            raise(&location, "b", 1).await.unwrap();
        }
        _ => panic!("no such role: {role}"),
    }
}

/// Raises a key of its own and a shared one until it is killed, and prints each finished value.
async fn count(location: &WatermarkDirectory, own: &str) {
    for value in 1..i64::MAX {
        let raises = [own, "shared"].map(async |name| {
            raise(location, name, value).await.unwrap();
            assert!(read(location, name).await.unwrap() >= Some(value));
        });
        join_all(raises).await;
        io::stdout().write_all(format!("\n{value}\n").as_bytes()).unwrap();
    }
}

async fn write(root: &Path, value: i64) {
    super::raise(root, value, TIMEOUT).await.unwrap();
    raise(&WatermarkDirectory::new(root), "a", value).await.unwrap();
}

fn chmod(root: &Path, mode: &str) {
    assert!(Command::new("chmod").args(["-R", mode]).arg(root).status().unwrap().success());
}

/// A directory for a test with several users, and a copy of this program that they can run.
struct Host(TempDir);

impl Host {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        copy(&env::current_exe().unwrap(), &directory.path().join("test"));
        chmod(directory.path(), "a+rx");
        Self(directory)
    }

    /// Creates a state directory. It belongs to `owner` if this process is root.
    fn state(&self, name: &str, owner: u32, mode: u32) -> PathBuf {
        let path = self.0.path().join(name);
        fs::create_dir(&path).unwrap();
        if rustix::process::geteuid().is_root() {
            chown(&path, Some(owner), Some(GROUP)).unwrap();
        }
        fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
        path
    }

    /// Runs `role`, as `user` if this process is root.
    fn run(&self, user: u32, role: &str, root: &Path) {
        let mut command = process(&self.0.path().join("test"), role, root);
        if rustix::process::geteuid().is_root() {
            command.uid(user).gid(GROUP);
        }
        let output = command.output().unwrap();
        assert!(output.status.success(), "{}: {output:?}", root.display());
    }
}

#[tokio::test]
#[ignore = "real-time: races between processes"]
async fn real_time_s18_killed_processes_lose_no_acknowledged_raise() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().join("new/watermarks");
    let spawn =
        |name| process(&env::current_exe().unwrap(), &format!("count {name}"), &root).spawn();
    let mut acknowledged = Vec::new();
    for mut child in [0, 1, 2, 3].map(|name| spawn(name).unwrap()) {
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut values = lines.flat_map(|line| line.unwrap().parse::<i64>());
        let reached = values.nth(40).expect("the process failed");
        child.kill().unwrap();
        acknowledged.push(values.last().unwrap_or(reached));
        assert_eq!(child.wait().unwrap().code(), None, "the process failed");
    }
    let location = WatermarkDirectory::new(&root);
    for (name, value) in acknowledged.into_iter().enumerate() {
        assert!(read(&location, name).await.unwrap() >= Some(value));
        assert!(read(&location, "shared").await.unwrap() >= Some(value));
    }
}

#[test]
fn a_read_only_directory_can_be_read_and_later_written() {
    let host = Host::new();
    for (role, is_wal_empty) in [("write 1", true), ("crash", false)] {
        let root = host.state(role, SERVICE, 0o700);
        host.run(SERVICE, role, &root);
        let wal = database(&root).with_extension("db-wal");
        assert_eq!(wal.metadata().unwrap().len() == 0, is_wal_empty);
        chmod(&root, "a-w");
        host.run(SERVICE, "read", &root);
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn privileged_what_root_creates_belongs_to_the_service() {
    let host = Host::new();
    let state = host.state("state", SERVICE, 0o700);
    // As with systemd's `DynamicUser`, the configured path is a link.
    symlink(&state, host.0.path().join("link")).unwrap();
    let root = host.0.path().join("link/lseq/watermarks");
    write(&root, 1).await;
    let log = tree(&root).into_iter().find(|path| path.extension() == Some("wm".as_ref())).unwrap();
    let private = host.0.path().join("private");
    fs::write(&private, "unchanged").unwrap();
    symlink(&private, log.with_extension("tmp")).unwrap();
    for value in 2..200 {
        super::raise(&root, value, TIMEOUT).await.unwrap();
    }
    assert!(fs::read_to_string(&log).unwrap().contains("# compacted"));
    for path in tree(&state) {
        let found = path.symlink_metadata().unwrap();
        assert_eq!((found.uid(), found.gid()), (SERVICE, GROUP), "{}", path.display());
    }
    host.run(SERVICE, "write 200", &root);

    for file in [log, database(&root).with_extension("db-wal"), database(&root)] {
        fs::remove_file(&file).unwrap();
        symlink(&private, &file).unwrap();
    }
    super::raise(&root, 201, TIMEOUT).await.unwrap_err();
    raise(&WatermarkDirectory::new(&root), "a", 201).await.unwrap_err();
    assert_eq!(private.metadata().unwrap().uid(), 0);
    assert_eq!(fs::read_to_string(private).unwrap(), "unchanged");
}

#[test]
#[ignore = "needs root"]
fn privileged_the_service_can_write_what_others_create_in_a_shared_directory() {
    let host = Host::new();
    let cases = [(SERVICE, 0o770, OPERATOR), (SERVICE, 0o1777, OPERATOR), (0, 0o2770, 0)];
    for (owner, mode, user) in cases {
        let root = host.state(&format!("{mode:o}"), owner, mode).join("watermarks");
        host.run(user, "write 1", &root);
        host.run(SERVICE, "write 2", &root);
    }
    let root = host.state("tmp", 0, 0o1777).join("watermarks");
    host.run(0, "write 1", &root);
    assert_eq!(root.metadata().unwrap().mode() & 0o002, 0);
}
