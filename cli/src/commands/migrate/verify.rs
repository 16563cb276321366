//! `lseq migrate verify`

use std::sync::Arc;

use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq_migrate::__private::{assumptions, verify_with_warnings};
use lamport_seq_migrate::{Target, Targeted, Verified};
use serde_json::json;

use super::{Context, Outcome, PlanArgs};
use crate::connection::Connection;
use crate::failure::Failure;

/// Check that the plan is complete and that source and target cannot issue the same ID
///
/// Changes nothing. On success, lists what it had to assume. Run it again after every schema change
/// in the source.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq migrate verify plan.toml --source postgres://shop@db/shop

Prints each problem and exits with 1 if there are any.
With --json: {\"sequence\":..,\"value\":..,\"furthest\":..} for each verified sequence, and
{\"sequence\":..,\"value\":..,\"target\":..} for each target table.")]
pub(crate) struct Args {
    #[command(flatten)]
    plan: PlanArgs,
    /// Also check that a target table has no ID that its sequence has not reserved (repeatable)
    ///
    /// Scans the whole table, which must be in the same cluster as the sequences. Fails if the
    /// column's type cannot hold the next ID, and warns if it cannot hold later ones.
    #[arg(long = "target", value_name = "SEQUENCE=KEYSPACE.TABLE.COLUMN")]
    #[arg(value_parser = Target::parse)]
    targets: Vec<Target>,
}

impl Args {
    /// Checks the plan against the source and the store, and then any target tables that were
    /// named. Prints all problems before it fails.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let (plan, mut source, connection) = self.plan.open_both(context)?;
        // Only scanning target tables needs a CQL session.
        let session = match &self.targets[..] {
            [] => None,
            _ => Some(connect(&connection)?),
        };

        let mut outcome = Outcome::read_only(context);
        let (report, warnings) =
            connection.wait(verify_with_warnings(&plan, &mut source, &connection.store))?;
        outcome.problems(&report.problems);
        for warning in &warnings {
            context.printer.warning(warning);
        }

        for Verified { sequence, value, furthest } in &report.done {
            let object =
                json!({ "sequence": sequence.as_str(), "value": value, "furthest": furthest });
            outcome.answer(format!("{sequence}: at {value}, the source at {furthest}"), &object);
        }

        if let Some(session) = session {
            let tables = Target::verify_all(
                &self.targets,
                &plan,
                &session,
                &connection.store,
                source.options(),
            );
            let tables = connection.wait(tables);
            outcome.problems(&tables.problems);
            for warning in &tables.warnings {
                context.printer.warning(warning);
            }
            for table in &tables.verified {
                show_table(table, context, &mut outcome);
            }
        }

        if report.problems.is_empty() {
            for assumption in assumptions(&plan) {
                context.printer.note(&format!("assumed, not checked: {assumption}"));
            }
        }
        outcome.confirm("verification", report.done.len(), &plan);
        outcome.exit(
            "verification failed",
            "see docs/guides/migration.md for how to resolve each problem",
        )
    }
}

fn show_table(table: &Targeted, context: &Context, outcome: &mut Outcome) {
    let Targeted { sequence, value, furthest } = table;
    let Some(furthest) = furthest else {
        context.printer.note(&format!("{sequence}: its table is empty"));
        return;
    };

    let object = json!({ "sequence": sequence.as_str(), "value": value, "target": furthest });
    outcome.answer(format!("{sequence}: at {value}, its table at {furthest}"), &object);
}

/// Returns a driver session for the cluster that stores the sequences.
fn connect(connection: &Connection) -> anyhow::Result<Arc<Session>> {
    if connection.store.location().starts_with("sqlite:") {
        let message = "--target requires a Cassandra or ScyllaDB store, but the store is SQLite";
        return Err(Failure::usage(message)
            .hint("omit --target, or select the cluster with --store")
            .into());
    }
    Ok(connection.cluster()?.session().clone())
}
