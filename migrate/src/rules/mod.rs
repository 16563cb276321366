//! The rules that keep the source and the target from issuing the same ID. Every step uses them.
//!
//! 1. **Every planned counter is bounded.** A table fence adds to that bound, and `accepted` waives
//!    a finding but never removes a fence. See [`limits`].
//! 2. **The origin of a key's IDs is never guessed.** It is proven by the catalog ([`link`]) or
//!    decided by the operator ([`decisions`]), and the stored IDs must agree ([`counter`]).
//! 3. **Keys are linked to counters before the scope is applied**, so that the scope cannot hide a
//!    counter. See [`link`].
//! 4. **A table fence needs no code review.** Stored code is a finding only for an entry that
//!    accepts target IDs. See [`findings`].
//! 5. **No step breaks the application silently.** A table that the database fills stays open, and
//!    stored code never blocks a rollback. An ignored table keeps its counter. See [`effects`] and
//!    [`standalone`].
//! 6. **Shards share one sequence, and no step moves a shard onto another's IDs.** See [`shards`].

mod counter;
pub(crate) mod counter_tables;
mod decisions;
mod effects;
mod findings;
pub(crate) mod history;
pub(crate) mod limits;
mod link;
mod seed_rows;
pub(crate) mod shards;
pub(crate) mod standalone;
pub(crate) mod tenants;

pub(crate) use self::counter::{Counter, State};
pub use self::decisions::Decisions;
pub(crate) use self::decisions::is_undecided;
pub use self::effects::tables;
pub(crate) use self::effects::{
    dynamic_trigger, end_of_columns, filling_trigger, ignored_column, other_generators,
};
pub use self::findings::assumptions;
pub(crate) use self::findings::{
    dependents, description, findings, needs_table_fence, open_routines, range_problem, unplanned,
};
pub use self::limits::is_enforced;
pub(crate) use self::seed_rows::last_seed_row;

/// The number of names that a message lists in full.
const LISTED: usize = 5;

/// Joins the first few `names`, and counts the rest.
pub(crate) fn some_of(names: impl IntoIterator<Item = impl ToString>) -> String {
    let mut names = names.into_iter();
    let first: Vec<_> = names.by_ref().take(LISTED).map(|name| name.to_string()).collect();
    match names.count() {
        0 => first.join(", "),
        rest => format!("{} and {rest} more", first.join(", ")),
    }
}
