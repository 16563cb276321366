//! Several names share one wait for the disks.

use std::io::{BufRead as _, BufReader};

use crate::live::Live;

#[test]
#[ignore = "crashes: needs a default Cassandra node"]
fn stock_every_name_is_written_before_the_wait_for_the_disks() {
    let live = Live::new();
    let env = &live.env;
    env.ok(&["init", "--rf=1", "--protection=skip-ahead"]);

    for (command, expected) in [
        (["serve", "--http=127.0.0.1:0", "--create=a", "--create=b"], 1),
        (["alter", "a", "b", "--min=-5"], -5),
    ] {
        let mut child = env.spawn(&command);
        let mut log = BufReader::new(child.stderr.take().unwrap()).lines();
        let is_waiting = log.any(|line| line.unwrap().contains("on the cluster's disks"));
        child.kill().unwrap();
        child.wait().unwrap();

        assert!(is_waiting, "{command:?}");
        for name in ["a", "b"] {
            assert_eq!(env.json(&["status", name])["min_value"], expected);
        }
    }
}
