//! What the user of a MariaDB or a MySQL may not see or do, and servers that follow another.

use std::process::Output;

use super::server::Database;
use super::{FENCE, ROLLBACK, SEED, VERIFY};

/// A user with these rights, who is gone when the test ends.
struct User<'d> {
    database: &'d Database,
    name: String,
}

impl<'d> User<'d> {
    /// `rights`: as in `SELECT ON {}.orders`, with the database's name.
    fn new(database: &'d Database, rights: &[&str]) -> Self {
        let name = format!("u{}", &database.name()[5..]);
        database.run(&format!("CREATE USER {name}@'127.0.0.1' IDENTIFIED BY 'secret'"));
        for right in rights {
            let right = right.replace("{}", database.name());
            database.run(&format!("GRANT {right} TO {name}@'127.0.0.1'"));
        }
        Self { database, name }
    }

    fn output(&self, arguments: &[&str]) -> Output {
        let url = self.database.url();
        let (_, place) = url.split_once('@').unwrap();
        let mut command = self.database.env.command(arguments);
        command.env("LSEQ_SOURCE", format!("mysql://{}@{place}", self.name));
        command.env("MYSQL_PWD", "secret").output().unwrap()
    }

    /// The exit code, and what is on standard error.
    fn run(&self, arguments: &[&str]) -> (i32, String) {
        let output = self.output(arguments);
        (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
    }
}

impl Drop for User<'_> {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.database.run(&format!("DROP USER {}@'127.0.0.1'", self.name));
        }
    }
}

#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_tables_that_rights_hide_are_told_of() {
    for database in Database::mariadb_and_mysql() {
        database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY); CREATE TABLE users (id int AUTO_INCREMENT PRIMARY KEY)");
        let user = User::new(&database, &["SELECT, TRIGGER ON {}.orders"]);
        let discover = ["migrate", "discover", "--head-room", "5", "-o", "plan.toml"];
        let (_, told) = user.run(&discover);
        assert!(told.contains("the user may not read the whole database"), "{told}");
        database.env.done(&SEED);
        database.env.done(&FENCE);
        let (code, told) = user.run(&VERIFY);
        assert!(code == 1 && told.contains("the user may not read the whole database"), "{told}");
        // A person who names the tables wants no others.
        std::fs::remove_file(database.env.path("plan.toml")).unwrap();
        let (code, told) = user.run(&[&discover[..], &["--table", "orders"]].concat());
        assert!(code == 0 && !told.contains("the user may not"), "{told}");
        database.run(&format!(
            "GRANT SELECT, TRIGGER, EXECUTE, EVENT ON {}.* TO {}@'127.0.0.1'",
            database.name(),
            user.name
        ));
        let (code, told) = user.run(&["migrate", "discover", "--head-room", "5"]);
        assert!(code == 0 && !told.contains("the user may not"), "{told}");
    }
}

/// One of them may number rows. The server shows no event and no procedure, or a procedure without its text.
#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_procedures_and_events_that_rights_hide_are_told_of() {
    for database in Database::mariadb_and_mysql() {
        database.run(
            "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY); CREATE TABLE bills (id int AUTO_INCREMENT PRIMARY KEY);
             CREATE PROCEDURE bill() INSERT INTO bills SELECT MAX(id) + 1 FROM bills;
             CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DISABLE DO INSERT INTO orders SELECT MAX(id) + 1 FROM orders WHERE 'it''s' <> ''",
        );
        database.env.plan_and_seed("5");
        let user = User::new(&database, &["SELECT, TRIGGER ON {}.*"]);
        let grant = |right: &str| {
            database.run(&format!("GRANT {right} TO {}@'127.0.0.1'", user.name));
        };
        for what in ["events", "procedures and functions"] {
            let hidden = format!("the user may not see what the {what} of ");
            let (code, told) = user.run(&VERIFY);
            assert!(code == 1 && told.contains(&hidden), "{told}");
            let (_, told) = user.run(&["migrate", "discover", "--head-room", "5"]);
            let (_, told) = told.split_once(&hidden).unwrap();
            let (_, right) = told.split_once(": GRANT ").unwrap();
            grant(right.split_once(" to it").unwrap().0);
            grant(&format!("EXECUTE ON {}.*", database.name()));
        }
        let output = user.output(&["migrate", "discover", "--head-room", "5"]);
        let told = String::from_utf8(output.stderr).unwrap();
        assert!(!told.contains("the user may not"), "{told}");
        let plan = String::from_utf8(output.stdout).unwrap();
        for maker in ["bill", "nightly"] {
            assert!(plan.contains(&format!("the trigger {maker} may set its ids")), "{plan}");
        }
    }
}

/// A second plan would take a fence that is not shown for none, and start among ids of the first.
#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_a_user_who_can_not_see_triggers_is_refused() {
    for database in Database::mariadb_and_mysql() {
        database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY)");
        database.env.plan_and_fence("5");
        let user = User::new(&database, &["SELECT, INSERT ON {}.*"]);
        let discover = ["migrate", "discover", "--head-room", "5", "-o", "second.toml"];
        for step in [&discover[..], &VERIFY, &SEED, &ROLLBACK] {
            let (code, told) = user.run(step);
            assert!(
                code == 1 && told.contains("the user may not see the triggers of orders"),
                "{told}"
            );
        }
        assert_eq!(database.env.done(&["alloc", "orders"]), "6\n", "nothing was dropped");
    }
}

/// MySQL and MariaDB say "You do not have the SUPER privilege", and few have it.
#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_the_setting_that_lets_others_set_triggers_is_named() {
    for database in Database::mariadb_and_mysql() {
        database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY)");
        let user = User::new(&database, &["ALL ON {}.*"]);
        for step in [
            &["discover", "--head-room", "5", "-o", "plan.toml"][..],
            &["seed", "plan.toml", "--execute"],
        ] {
            let (code, told) = user.run(&[&["migrate"], step].concat());
            assert_eq!(code, 0, "{told}");
        }
        let (code, told) = user.run(&FENCE);
        assert_eq!(code, 1);
        assert!(told.contains("SET GLOBAL log_bin_trust_function_creators = 1"), "{told}");
        database.run("INSERT INTO orders VALUES (NULL)");
    }
}

/// A server that is read only, and one that follows another in a channel of its own.
fn refuses_a_replica(database: &Database, follow: &str, end: &str) {
    database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY)");
    let user = User::new(database, &["SELECT, TRIGGER ON {}.*"]);
    let discover = ["migrate", "discover", "--head-room", "5"];
    let refused = |is_shown: bool| {
        let told = database.env.run(&discover);
        assert!(
            told.contains("--- exit 1\n") && told.contains("the source is a replica"),
            "{told}"
        );
        let (_, told) = user.run(&discover);
        assert_eq!(told.contains("the source is a replica"), is_shown, "{told}");
    };
    database.run("SET GLOBAL read_only = 1");
    refused(true);
    database.run("SET GLOBAL read_only = 0");
    database.run(follow);
    // Without the right to see it, only one that runs is known.
    refused(false);
    database.run(end);
    database.env.done(&discover);
}

#[test]
#[ignore = "sources: needs a MariaDB"]
fn sources_a_replica_is_refused_in_mariadb() {
    let follow = "CHANGE MASTER 'other' TO MASTER_HOST = '127.0.0.1', MASTER_PORT = 1";
    refuses_a_replica(&Database::mariadb_alone(), follow, "RESET SLAVE 'other' ALL");
}

#[test]
#[ignore = "sources: needs a MySQL"]
fn sources_a_replica_is_refused_in_mysql() {
    let follow = "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = 1 FOR CHANNEL 'other'";
    let end = "RESET REPLICA ALL FOR CHANNEL 'other'";
    refuses_a_replica(&Database::mysql_alone(), follow, end);
}
