//! In each outage, the gauge of an idle server, `lseq doctor` and a real reservation agree.

use test_support::assert_contains;

use super::connections::on_commit;
use super::{Durable, Link, Proxy};
use crate::env::{TestEnv, wait_until};
use crate::serve::Served;
use crate::serve::health::{assert_available, assert_outage, serve};

/// A server whose watermark store is behind a proxy. The fields are dropped in this order.
struct Deployment {
    server: Served,
    proxy: Proxy,
    env: TestEnv,
    durable: Durable,
}

impl Deployment {
    fn start() -> Self {
        let durable = Durable::postgres();
        let proxy = Proxy::to(&durable.database);
        let env = durable.host_at(&proxy.url).without("LSEQ_WATERMARK_PASSWORD");
        let env = env.with("LSEQ_WATERMARK_PASSWORD_FILE", "password");
        env.write("password", &durable.database.parts()[1]);
        env.ok(&["init"]);
        Self { server: serve(&env), proxy, env, durable }
    }

    fn run(&self, sql: &str) {
        self.durable.database.run(sql);
    }

    fn close_connections(&self) {
        self.proxy.set(Link::Up);
    }

    /// Asserts that there is an outage until `end` has run.
    fn assert_outage_until(&self, end: impl FnOnce()) {
        assert_outage(&self.env, &self.server);
        end();
        assert_available(&self.env, &self.server);
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_server_is_down_or_frozen() {
    let it = Deployment::start();
    for link in [Link::Closed, Link::Silent] {
        it.proxy.set(link);
        it.assert_outage_until(|| it.proxy.set(Link::Up));
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_server_is_read_only() {
    let it = Deployment::start();
    let (mut session, name) = (it.durable.database.session(), it.durable.database.name());
    it.run(&format!("ALTER DATABASE {name} SET default_transaction_read_only = on"));
    it.close_connections();
    it.assert_outage_until(|| session.run(&format!("ALTER DATABASE {name} RESET ALL")).unwrap());
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_disk_is_full() {
    let it = Deployment::start();
    it.run(&on_commit("RAISE disk_full"));
    it.assert_outage_until(|| it.run("DROP FUNCTION hook CASCADE"));
}

/// This is the effect of a missing synchronous standby.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_commits_wait_while_reads_succeed() {
    let it = Deployment::start();
    let mut blocker = it.durable.database.session();
    it.run(&on_commit("PERFORM pg_advisory_xact_lock_shared(1)"));
    blocker.run("SELECT pg_advisory_lock(1)").unwrap();
    it.assert_outage_until(|| drop(blocker));
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_table_is_lost() {
    let it = Deployment::start();
    it.run("DROP TABLE lseq_watermarks");
    it.assert_outage_until(|| drop(it.env.ok(&["init"])));
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_password_is_rejected() {
    let it = Deployment::start();
    it.env.write("password", "outdated");
    it.close_connections();
    it.assert_outage_until(|| {
        it.env.write("password", &it.durable.database.parts()[1]);
    });
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_replacement_is_killed() {
    let (new, it) = (Durable::postgres(), Deployment::start());
    new.initialized_host();
    // The command cannot finish, because it waits when it copies a sequence.
    let mut blocker = new.database.session();
    let wait = "PERFORM pg_advisory_xact_lock_shared(1) WHERE NEW.name = 'invoices'";
    new.database.run(&on_commit(wait));
    blocker.run("SELECT pg_advisory_lock(1)").unwrap();
    let [new_url, old_url] =
        [&new.database.url(), &it.proxy.url].map(|url| new.without_password(url));
    let mut init = it.env.spawn(&[
        "init",
        "--watermark-store",
        &new_url,
        "--replace-watermark-store",
        &old_url,
    ]);
    let waiting = "SELECT count(*) FROM pg_stat_activity \
                   WHERE datname = current_database() AND wait_event = 'advisory'";
    wait_until("the command copies", || blocker.ids(waiting) != [0]);
    init.kill().unwrap();
    init.wait().unwrap();
    it.assert_outage_until(|| drop(it.env.ok(&["init", "--protection=independent"])));
}

/// PostgreSQL warns about the wraparound of any database when a transaction first writes.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_warning_before_the_commit_is_no_outage() {
    let it = Deployment::start();
    it.run(&on_commit("RAISE WARNING 'must be vacuumed'").replace("DEFERRED", "IMMEDIATE"));
    assert_available(&it.env, &it.server);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_doctor_works_with_a_role_that_only_reads() {
    let durable = Durable::postgres();
    let env = durable.initialized_host();
    env.ok(super::ALLOC);
    let [user, password, .., role] = durable.database.parts();
    durable.database.run(&format!(
        "CREATE ROLE {role} LOGIN PASSWORD '{password}'; GRANT SELECT ON lseq_watermarks TO {role}"
    ));
    let url = durable.database.url().replace(&format!("{user}:{password}@"), &format!("{role}@"));
    let report = env.ok(&["doctor", "--watermark-store", &url]);
    durable.database.run(&format!("DROP OWNED BY {role}; DROP ROLE {role}"));
    assert_contains!(report, "unseen  watermark-unavailable", "permission denied");
}
