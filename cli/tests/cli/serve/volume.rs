//! A server whose watermark directory fails.

use std::fs;

use test_support::assert_contains;

use super::{Client, Served};
use crate::env::{TestEnv, wait_until};

/// Starts a server with sequences that buffer nothing, and waits until it is ready.
fn start(env: &TestEnv) -> Served {
    // An existing log would have room in its last block, even on a full disk.
    env.ok(&["create", "strict", "--strict", "--watermark-dir=off"]);
    env.ok(&["create", "tickets", "--per-key"]);
    let served = Served::start(env, &[]);
    wait_for_readiness(&served, 200);
    served
}

fn request(served: &Served, request: &str) -> (u16, String) {
    Client::connect(served.http).http(request, "")
}

fn allocate(served: &Served, name: &str) -> (u16, String) {
    request(served, &format!("POST /v1/sequences/{name}/ids"))
}

fn wait_for_readiness(served: &Served, status: u16) {
    wait_until("readiness has changed", || request(served, "GET /readyz").0 == status);
}

/// Asserts that the server is not ready, and that its errors tell clients to go elsewhere.
fn assert_unavailable(served: &Served, cause: &str) {
    wait_for_readiness(served, 503);
    // The first failure may come after the write to the store, and the second before it.
    for name in ["strict", "strict", "tickets:new", "tickets:new"] {
        let (status, body) = allocate(served, name);
        assert_eq!(status, 503, "{body}");
        assert_contains!(&body, r#""kind":"unavailable""#, "watermark directory", cause);
    }
    assert_contains!(&served.client().request("INCR strict"), "watermark directory", cause);
}

/// Asserts that the server becomes ready without any allocation, and then issues IDs.
fn assert_recovers(served: &Served) {
    wait_for_readiness(served, 200);
    for name in ["strict", "tickets:new"] {
        let (status, body) = allocate(served, name);
        assert_eq!(status, 200, "{body}");
    }
}

#[test]
fn server_is_unavailable_while_its_directory_is_a_file() {
    let env = TestEnv::embedded().with("LSEQ_WATERMARK_DIR", "volume");
    let served = start(&env);
    assert_eq!(allocate(&served, "strict").0, 200);
    fs::rename(env.path("volume"), env.path("saved")).unwrap();
    env.write("volume", "");
    assert_unavailable(&served, "Not a directory");
    env.fails(1, "error: cannot use the watermark directory", &["alloc", "strict"]);
    fs::remove_file(env.path("volume")).unwrap();
    fs::rename(env.path("saved"), env.path("volume")).unwrap();
    assert_recovers(&served);
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs the privilege to mount"]
fn privileged_full_or_read_only_volume_is_reported_and_survived() {
    use std::path::PathBuf;
    use std::process::Command;

    struct Mount(PathBuf);

    impl Drop for Mount {
        fn drop(&mut self) {
            drop(Command::new("umount").arg(&self.0).status());
        }
    }

    let env = TestEnv::embedded().with("LSEQ_WATERMARK_DIR", "volume");
    let volume = Mount(env.path("volume"));
    let mount = |options: &str| {
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", options, "tmpfs"]).arg(&volume.0);
        assert!(mount.status().unwrap().success());
    };
    fs::create_dir(&volume.0).unwrap();
    mount("size=1m");
    let served = start(&env);
    let metric = |name: &str| {
        let (_, body) = request(&served, "GET /metrics");
        let prefix = format!("lamport_seq_watermark_volume_{name}_bytes{{");
        let line = body.lines().find(|line| line.starts_with(&prefix)).unwrap();
        line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()
    };
    assert_eq!(metric("size"), 1 << 20);
    assert!(metric("free") > 1 << 19);
    assert_eq!(allocate(&served, "tickets:old").0, 200);

    let filler = volume.0.join("filler");
    fs::write(&filler, vec![1; 780 << 10]).unwrap();
    assert_contains!(&env.run(&["doctor"]), "watermark-space", "of 1 MiB free");
    // A check of the server may hold some space for a moment.
    wait_until("the volume is full", || {
        fs::write(&filler, vec![1; 2 << 20]).unwrap_err();
        rustix::fs::statvfs(&volume.0).unwrap().f_bavail == 0
    });
    assert_unavailable(&served, "free space");
    wait_until("no space is reported", || metric("free") == 0);
    assert_contains!(&env.run(&["alloc", "strict"]), "--- exit 3", "No space left", "enlarge");
    fs::remove_file(filler).unwrap();
    assert_recovers(&served);

    // An open database would prevent the remount.
    drop(served);
    mount("remount,ro");
    let served = Served::start(&env, &[]);
    served.wait_for_log("not ready until the watermark directory can be written", 1);
    assert_contains!(&request(&served, "GET /readyz").1, "read-only");
    assert_eq!(allocate(&served, "strict").0, 503);
    mount("remount,rw");
    assert_recovers(&served);
}
