//! A forked process issues none of the IDs that it has inherited.

use std::fmt::Debug;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::{Command, exit};
use std::time::Duration;

use fork::{Fork, fork, waitpid};
use lamport_seq::{Client, Definition, Error, Lease, State, TryNextError};
use test_support::{assert_contains, assert_matches};

/// Set in the process that runs a single test.
const ALONE: &str = "TEST_RUNS_ALONE";

/// Runs `test` in a process of its own, because other tests could hold a lock during the fork.
fn alone(test: impl FnOnce()) {
    if std::env::var_os(ALONE).is_some() {
        return test();
    }

    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", "--nocapture", std::thread::current().name().unwrap()]);
    let output = command.env(ALONE, "1").output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_contains!(String::from_utf8_lossy(&output.stdout), "1 passed");
}

/// Runs `work` in a forked process, and asserts that it does not panic.
fn in_child(work: impl FnOnce()) {
    match fork().unwrap() {
        Fork::Child => exit(catch_unwind(AssertUnwindSafe(work)).is_err().into()),
        Fork::Parent(child) => assert_eq!(waitpid(child).unwrap(), 0, "the child has failed"),
    }
}

fn block_on<T>(future: impl IntoFuture<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    runtime.block_on(future.into_future())
}

#[track_caller]
fn assert_forked(result: Result<impl Debug, Error>) {
    let error = result.unwrap_err();
    assert_matches!(error, Error::Forked);
    assert_contains!(error.hint().unwrap(), "fork first");
}

#[test]
fn only_the_parent_issues_buffered_ids() {
    alone(|| {
        let client = Client::in_memory();
        let orders = client.sequence("orders").block_size(100).open_blocking().unwrap();
        assert_eq!(orders.blocking_next_id().unwrap(), 1);

        in_child(|| {
            assert_forked(orders.blocking_next_id());
            assert_matches!(orders.try_next_id(), Err(TryNextError::Forked));
            assert_forked(block_on(orders.next_id()));
            assert_forked(block_on(orders.next_ids(2)));
            assert_forked(block_on(orders.reserve(2)));
            assert_forked(orders.blocking_next_range(2));
            assert_matches!(orders.local().try_next_id(), Err(TryNextError::Forked));
            assert_matches!(orders.state(), State::Closed);
            client.blocking_shutdown();

            in_child(|| assert_forked(orders.blocking_next_id()));
        });

        assert_eq!(orders.try_next_id().unwrap(), 2);
    });
}

#[test]
fn only_the_parent_issues_the_batch_of_a_local_handle() {
    alone(|| {
        let orders = Client::in_memory().sequence("orders").block_size(100);
        let mut local = orders.open_blocking().unwrap().local();
        assert_eq!(block_on(local.next_id()).unwrap(), 1);

        in_child(|| {
            assert_matches!(local.try_next_id(), Err(TryNextError::Forked));
            assert_forked(block_on(local.next_id()));
        });

        assert_eq!(local.try_next_id().unwrap(), 2);
    });
}

#[test]
fn only_the_parent_uses_its_keys_and_its_client() {
    alone(|| {
        let client = Client::in_memory();
        let tickets = client.per_key("tickets").open_blocking().unwrap();
        assert_eq!(tickets.blocking_next_id("acme").unwrap(), 1);
        let acme = block_on(tickets.key("acme")).unwrap();

        in_child(|| {
            assert_forked(tickets.blocking_next_id("acme"));
            assert_forked(tickets.blocking_next_id("globex"));
            assert_forked(acme.blocking_next_id());
            assert_forked(client.sequence("orders").open_blocking());
            assert_forked(client.per_key("tickets").open_blocking());
            assert_forked(block_on(client.catalog().create("orders", Definition::default())));
        });

        assert_eq!(tickets.blocking_next_id("acme").unwrap(), 2);
    });
}

#[test]
fn a_child_can_use_a_client_of_its_own() {
    alone(|| {
        let first_id = || {
            let orders = Client::in_memory().sequence("orders").open_blocking().unwrap();
            assert_eq!(orders.blocking_next_id().unwrap(), 1);
        };

        // This starts the background thread, which no child inherits.
        first_id();
        in_child(|| {
            first_id();
            in_child(first_id);
        });
    });
}

#[test]
fn a_child_opens_a_sqlite_store_only_if_it_has_inherited_no_connection() {
    alone(|| {
        let directory = tempfile::tempdir().unwrap();
        let url = format!("sqlite:{}", directory.path().join("ids.db").display());
        let connect = || Client::connect(&url).create(true).connect_blocking();

        in_child(|| {
            let client = connect().unwrap();
            block_on(client.catalog().create("orders", Definition::default())).unwrap();
            assert_eq!(block_on(client.sequence("orders")).unwrap().blocking_next_id().unwrap(), 1);
        });

        let client = connect().unwrap();
        in_child(|| {
            let error = connect().unwrap_err();
            assert_matches!(error, Error::Refused { .. });
            assert_contains!(error.hint().unwrap(), "fork first");
        });

        let orders = client.sequence("orders").open_blocking().unwrap();
        assert!(orders.blocking_next_id().unwrap() > 1);
    });
}

#[test]
fn a_child_does_not_release_the_lease_of_its_parent() {
    alone(|| {
        let client = Client::in_memory();
        let acquire = || Lease::acquire(client.store(), "report").ttl(Duration::from_secs(600));
        let mut lease = Some(block_on(acquire()).unwrap());

        // The child's copy of the store shows whether the child has written to it.
        in_child(|| {
            block_on(lease.take().unwrap().release()).unwrap();
            let deadline = tokio::time::Instant::now() + Duration::from_secs(60);
            let name = "report".parse().unwrap();
            let row = block_on(client.store().store().read_lease(&name, deadline));
            assert!(!row.unwrap().unwrap().is_free());
        });
    });
}
