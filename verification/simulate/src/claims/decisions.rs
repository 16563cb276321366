//! Checks that a repair restores what an operator has decided (S30).

use futures::future::join;
use lamport_seq::__private::admin;
use lamport_seq::{Advance, Definition, Error};

use super::process::{Process, Role};
use super::{Counter, Scenario};

const REFUNDS: Counter = ("refunds", None);

impl Scenario {
    /// Widens, drops and revives a sequence. After each decision, the store goes back to any
    /// earlier one, and a client reserves while it is being repaired.
    pub(super) async fn lose_decisions(&self) -> Result<(), Error> {
        let name = REFUNDS.0;
        let mut max = 1000;
        let mut is_dropped = false;
        let definition = Definition::builder().max_value(max).build()?;

        let mut backups = vec![self.store.servers().backup()];
        admin::reconcile(&self.catalog(), &mut |_| ()).await?;
        self.catalog().create(name, definition).await?;

        for _ in 0..4 {
            backups.push(self.store.servers().backup());
            if is_dropped {
                // Another system has issued an ID in the meantime.
                let taken = self.catalog().get(name).await?.timestamp.value + 1;
                self.monitor.issued(REFUNDS, taken);
                self.catalog().advance(name, Advance::above(taken).recreate(definition)).await?;
                is_dropped = false;
                self.count("revival");
            } else if self.rng.happens(600) {
                self.catalog().drop(name).await?;
                is_dropped = true;
            } else {
                max += 1000;
                self.catalog().alter(name, None, Some(max)).await?;
                self.count("widening");
            }

            // Both a client and a reconciliation then meet a store that lacks the decision.
            self.store.servers().restore(self.rng.choose(&backups).expect("there is a backup"));
            let mut client = Process::start(self, Role::Command);
            let catalog = self.catalog();
            let (call, repaired) =
                join(client.reserve(REFUNDS), admin::reconcile(&catalog, &mut |_| ())).await;
            repaired?;

            let found = catalog.get(name).await?;
            let is_drop_kept = call.is_err() == is_dropped && found.retired == is_dropped;
            if !is_drop_kept || found.definition.max_value() != max {
                self.monitor.report(format!("a decision was lost: {call:?}, {found:?}"));
            }
        }
        Ok(())
    }
}
