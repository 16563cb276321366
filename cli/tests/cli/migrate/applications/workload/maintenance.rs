//! The maintenance that a team does on its tables: resetting counters and adding partitions.

use super::Workload;
use crate::migrate::applications::application::{PARTITION_END, Space};
use crate::migrate::engine::Engine::{MariaDb, MySql, Postgres, Sqlite};

impl Workload<'_> {
    /// Resets the counter of an unsharded space, and returns a note for the transcript.
    ///
    /// The counter continues after the largest stored ID, or restarts after its tables are emptied.
    /// Without a migration, either would only reuse the IDs of deleted rows.
    pub(in crate::migrate) fn reset(&mut self, space: usize) -> String {
        let mut statements = Vec::new();
        let mut largest = self.stored(space, "true").into_iter().map(|(id, _)| id).max();
        if self.rng.u8(..3) == 0 {
            largest = None;
            let verb = if self.application.engine == Sqlite { "DELETE FROM" } else { "TRUNCATE" };
            let tables = self.application.tables_of(space);
            statements.extend(tables.map(|table| format!("{verb} {}", table.path())));
        }
        for statement in &statements {
            self.run(0, statement);
        }
        self.deleted[space].clear();
        statements.push(self.set_counter(space, largest));
        statements.join("\n")
    }

    /// Makes a counter continue after `largest`, or restart. Returns a note for the transcript.
    pub(in crate::migrate) fn set_counter(&mut self, space: usize, largest: Option<i64>) -> String {
        self.generator(0, space).pool.clear();
        // A pooled counter may move forward by part of a pool.
        self.spend(0, space);
        let sql = self.reset_statement(space, largest);
        // A fence may reject the statement.
        format!("{sql}: {:?}", self.sessions[0].run(&sql))
    }

    fn reset_statement(&mut self, space: usize, largest: Option<i64>) -> String {
        let engine = self.application.engine;
        let next = largest.unwrap_or(0) + self.application.step(space);
        let table = match &self.application.spaces[space] {
            Space::Sequence { name, .. } => {
                return match largest {
                    None => format!("ALTER SEQUENCE {name} RESTART"),
                    Some(id) if engine == Postgres && self.rng.bool() => {
                        format!("SELECT setval('{name}', {id})")
                    }
                    Some(_) => format!("ALTER SEQUENCE {name} RESTART WITH {next}"),
                };
            }
            Space::CounterTable { table, row, .. } => {
                return format!("UPDATE {table} SET next_val = {next} WHERE {row}");
            }
            Space::Tickets { table } => table,
            _ => &self.application.tables_of(space).next().unwrap().name,
        };
        // Both continue after the largest row.
        match engine {
            Sqlite => format!("DELETE FROM sqlite_sequence WHERE name = '{table}'"),
            _ => format!("ALTER TABLE {table} AUTO_INCREMENT = 1"),
        }
    }

    pub(in crate::migrate) fn run_in_all_shards(&mut self, sql: &str) {
        (0..self.application.shards).for_each(|shard| self.run(shard, sql));
    }

    /// Returns whether a table has a partition for `id`, or needs none.
    pub(in crate::migrate) fn has_room(&self, table: usize, id: i64) -> bool {
        id < PARTITION_END || !self.bounded.contains(&table)
    }

    /// Gives a table a partition for all later IDs. Returns whether it lacked one.
    pub(in crate::migrate) fn add_partition(&mut self, table: usize) -> bool {
        if !self.bounded.remove(&table) {
            return false;
        }
        let path = self.application.tables[table].path();
        let sql = match self.application.engine {
            MySql | MariaDb => {
                format!("ALTER TABLE {path} ADD PARTITION (PARTITION p1 VALUES LESS THAN MAXVALUE)")
            }
            _ => format!(
                "CREATE TABLE {path}_new PARTITION OF {path}
                 FOR VALUES FROM ({PARTITION_END}) TO (MAXVALUE)"
            ),
        };
        self.run_in_all_shards(&sql);
        true
    }

    /// Returns a hash of each statement with which another session is changing a shard's server.
    pub(in crate::migrate) fn running_changes(&mut self, shard: usize) -> Vec<i64> {
        let pattern = "'^(ALTER|CREATE|DROP|UPDATE|COMMIT)'";
        self.sessions[shard].ids(&match self.application.engine {
            MySql | MariaDb => format!(
                "SELECT CAST(crc32(info) AS SIGNED) FROM information_schema.processlist
                 WHERE db = database() AND info REGEXP {pattern}"
            ),
            _ => format!(
                "SELECT hashtext(query)::bigint FROM pg_stat_activity
                 WHERE datname = current_database() AND query ~ {pattern}"
            ),
        })
    }
}
