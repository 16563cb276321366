//! An operator's changes to the simulated cluster. Each takes time, during which clients run.

use uuid::Uuid;

use super::cluster::Schema;
use super::*;

#[derive(Clone, Copy)]
pub(super) enum Table {
    Counters,
    Sequences,
    Watermarks,
}

impl Table {
    pub(super) const ALL: [Self; 3] = [Self::Counters, Self::Sequences, Self::Watermarks];
}

impl Cluster {
    /// Empties a table after `duration`. As in Cassandra, the old watermarks can be read until
    /// then, and those that are written meanwhile survive.
    pub(super) async fn truncate(&self, table: Table, duration: Duration) {
        self.state().survivors = Some(Tables::default());
        sleep(duration).await;

        let survivors = self.state().survivors.take().unwrap();
        self.damage_all(|tables| match table {
            Table::Counters => {
                tables.timestamps.clear();
                tables.definitions.clear();
            }
            Table::Sequences => tables.creations.clear(),
            Table::Watermarks => tables.watermarks.clone_from(&survivors.watermarks),
        });
    }

    /// Adds the rows of `backup` to a table.
    pub(super) fn load(&self, table: Table, backup: &Tables) {
        self.damage_all(|tables| match table {
            Table::Counters => {
                tables.timestamps.extend(backup.timestamps.clone());
                tables.definitions.extend(backup.definitions.clone());
            }
            Table::Sequences => tables.creations.extend(backup.creations.clone()),
            Table::Watermarks => {
                for (key, watermarks) in &backup.watermarks {
                    for watermark in watermarks {
                        watermark.merge_into(tables.watermarks.entry(key.clone()).or_default());
                    }
                }
            }
        });
    }

    pub(super) fn load_all(&self, backup: &Tables) {
        for table in Table::ALL {
            self.load(table, backup);
        }
    }

    /// Drops the keyspace, and creates its tables again with a `pause` before each.
    pub(super) async fn recreate_tables(&self, mut pause: impl FnMut() -> Duration) {
        let instance = Uuid::from_u128(self.state().instance.as_u128() + 1);
        self.state().schema = Schema::Dropped;
        self.restore(&Tables::default());

        for schema in [Schema::HasRows, Schema::HasWatermarks, Schema::Complete] {
            sleep(pause()).await;
            self.state().instance = instance;
            self.state().schema = schema;
        }
    }

    pub(super) async fn restart_all(&self) {
        self.state().started.fill(None);
        self.start_nodes().await;
    }
}
