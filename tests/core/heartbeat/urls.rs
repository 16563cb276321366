//! Simulates which URLs may follow a restart of the watermark store (S35).

use std::collections::BTreeSet;
use std::sync::Arc;

use lamport_seq::__private::{admin, open_sequence};
use lamport_seq::recovery::{Declaration, declare};
use lamport_seq::store::{Claims, DurableWatermark, StoreFuture, WatermarkOptions, WatermarkStore};
use lamport_seq::{Catalog, Definition, Error, SequenceName, StoreHandle};
use test_support::outage::Databases;
use tokio::time::Instant;

use super::assert_other_server;

const SCHEMES: [&str; 2] = ["postgres", "postgresql"];
// The host in each URL, and the address that it selects with its parameters.
const ORIGINAL: (&str, &str) = ("sql1", "original");
const POOLER: (&str, &str) = ("pooler", "pooler");
const SOCKET: (&str, &str) = ("sql1", "socket");
const COPY: (&str, &str) = ("sql1", "copy");
const SERVER_OF_COPY: u64 = 0;

#[derive(Clone, Copy, PartialEq)]
enum Release {
    /// 0.1.6, which knows a URL only by its location.
    Previous,
    Current,
}

/// The watermark store behind one URL.
struct Url {
    databases: Databases,
    location: String,
    address: Option<&'static str>,
    other_spellings: Vec<String>,
}

impl WatermarkStore for Url {
    fn watermark_location(&self) -> String {
        self.location.clone()
    }

    fn watermark_address(&self) -> Option<&str> {
        self.address
    }

    fn other_spellings(&self) -> &[String] {
        &self.other_spellings
    }

    fn server(&self) -> Option<u64> {
        self.databases.independent_store().server()
    }

    fn claims(&self) -> Option<&dyn Claims> {
        self.databases.independent_store().claims()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        end: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        self.databases.independent_store().read_watermarks(scope, name, end)
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        to: DurableWatermark,
        end: Instant,
    ) -> StoreFuture<'a, ()> {
        self.databases.independent_store().raise_watermark(scope, name, to, end)
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        end: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        self.databases.independent_store().list_watermarks(scope, end)
    }
}

struct World {
    databases: Databases,
    /// Identifies the primary server, and changes with each restart.
    server: u64,
}

impl World {
    /// Lets `release` declare the original URL, and take an ID through the pooler.
    async fn start(release: Release) -> Self {
        let world = Self { databases: Databases::undeclared(), server: 1 };
        let catalog = Catalog::new(&world.process(release, 0, ORIGINAL));
        declare(&catalog, Declaration::Independent).await.unwrap();

        if release == Release::Current {
            let copy = Catalog::new(&world.process(release, 0, COPY));
            assert_other_server(admin::check_admission(&copy).await);
        }

        let pooled = world.process(release, 0, POOLER);
        let strict = Definition::builder().strict(true).build().unwrap();
        Catalog::new(&pooled).create("invoices", strict).await.unwrap();
        take_id(&pooled).await.unwrap();
        world
    }

    /// Returns the handle of a new process, whose URL has the scheme with that index.
    fn process(
        &self,
        release: Release,
        scheme: usize,
        target: (&str, &'static str),
    ) -> StoreHandle {
        let (host, address) = target;
        let server = if target == COPY { SERVER_OF_COPY } else { self.server };
        let mut other_spellings = SCHEMES.map(|scheme| format!("{scheme}://{host}/lseq")).to_vec();
        let url = Url {
            databases: self.databases.through("", server),
            location: other_spellings.remove(scheme),
            address: (release == Release::Current).then_some(address),
            other_spellings,
        };

        let options = WatermarkOptions::default().independent(Arc::new(url));
        self.databases.handle_without_independent_store().with_watermarks(options)
    }
}

async fn take_id(store: &StoreHandle) -> Result<i64, Error> {
    open_sequence(store, "invoices").await?.next_id().await
}

#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn s35_exactly_the_accepted_addresses_follow_a_restart() {
    for seed in 0..40 {
        let mut random = fastrand::Rng::with_seed(seed);
        let first = if seed % 2 == 0 { Release::Previous } else { Release::Current };
        let mut world = World::start(first).await;
        if first == Release::Previous {
            // The upgrade may coincide with a restart and a change of spelling.
            world.server += random.u64(..2);
            take_id(&world.process(Release::Current, random.usize(..2), ORIGINAL)).await.unwrap();
        }

        let mut accepted = BTreeSet::from([ORIGINAL, POOLER]);
        let mut server_in_use = world.server;
        for step in 0..30 {
            let target = random.choice([ORIGINAL, POOLER, SOCKET, COPY]).unwrap();
            let process = world.process(Release::Current, random.usize(..2), target);
            let reaches_server_in_use = target != COPY && world.server == server_in_use;

            match random.u8(..5) {
                0 => world.server += 1,
                1 => {
                    let target = random.choice([ORIGINAL, POOLER]).unwrap();
                    take_id(&world.process(Release::Previous, 0, target)).await.unwrap();
                    server_in_use = world.server;
                }
                2 if reaches_server_in_use => {
                    admin::check_admission(&Catalog::new(&process)).await.unwrap();
                    accepted.insert(target);
                }
                _ if reaches_server_in_use || accepted.contains(&target) => {
                    let result = take_id(&process).await;
                    assert!(result.is_ok(), "seed {seed}, step {step}: {result:?}");
                    accepted.insert(target);
                    server_in_use = world.server;
                }
                _ => assert_other_server(take_id(&process).await),
            }
        }
    }
}

/// The counterexample for a rule that compares only locations.
#[tokio::test(start_paused = true)]
async fn s35_without_addresses_a_copy_at_the_declared_location_takes_over() {
    let world = World::start(Release::Current).await;
    assert_other_server(take_id(&world.process(Release::Current, 0, COPY)).await);
    take_id(&world.process(Release::Previous, 0, COPY)).await.unwrap();
}
