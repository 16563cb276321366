//! With five or more replicas, several have missed a write that others then lose (S24, S42).

use super::*;

impl Large {
    /// Returns a sequence whose ID 1 has reached only a quorum: the first of the nodes.
    async fn with_bare_quorum(replicas: usize) -> (Self, String) {
        let large = Self::start(replicas, replicas).await;
        let text = large.create_on(0, Definition::default()).await;
        large.cluster.state().deaf = (replicas / 2 + 1..replicas).collect();
        assert_eq!(large.alloc(&text).await.unwrap(), 1);

        // From now on, quorums leave out as many holders as they can.
        let holders = (0..=replicas / 2).rev().take((replicas - 1) / 2);
        large.cluster.state().deaf = holders.collect();
        (large, text)
    }
}

#[tokio::test(start_paused = true)]
async fn s42_one_coordinator_that_reaches_all_replicas_is_enough() {
    for replicas in [5, 7, 9] {
        let (large, text) = Large::with_bare_quorum(replicas).await;
        large.lose_power(&[0]);
        large.start_unseen(&[0]).await;
        large.cluster.state().fails_at_all = true;
        assert_eq!(large.alloc(&text).await.unwrap(), 2, "{replicas} replicas");
    }
}

#[tokio::test(start_paused = true)]
async fn s42_two_suspects_matter_among_an_even_number_of_replicas() {
    for replicas in [6, 8] {
        let (large, text) = Large::with_bare_quorum(replicas).await;
        large.lose_power(&[0, 1]);
        large.start_unseen(&[0, 1]).await;
        assert_eq!(large.alloc(&text).await.unwrap(), 2, "{replicas} replicas");
    }
}

#[tokio::test(start_paused = true)]
async fn s24_restarts_beside_a_dead_replica_can_leave_a_quorum_without_a_write() {
    for (replicas, restarted) in [(5, &[0][..]), (7, &[0]), (8, &[0, 1]), (9, &[0])] {
        let (large, text) = Large::with_bare_quorum(replicas).await;
        let dead = replicas / 2;
        large.lose_power(&[dead]);
        large.crash(restarted).await;
        assert!(large.alloc(&text).await.unwrap() > 1, "{replicas} replicas");
    }
}
