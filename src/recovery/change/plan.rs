//! The state machine of a store's protection (S32, S34). Performs no I/O.
//!
//! [`plan`] maps what the databases have recorded, and what the operator asks for, to the steps
//! that remain. A command keeps no other state, so any command can continue an interrupted one.

use super::signs::History;
use crate::evidence::{Choice, Conversion, Declaration, Declarations};

/// What the store and the watermark stores of a request have recorded.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Recorded {
    /// Includes the entry of the old watermark store if it is given, and otherwise the new one's.
    pub(super) declarations: Declarations,
    /// The watermark store of an open registration.
    pub(super) registration: Option<Choice>,
    /// The watermark store in the new settings.
    pub(super) new: Option<Database>,
    /// Whether the store is a cluster, which reserves nothing without a declaration.
    pub(super) is_cluster: bool,
    /// Whether `skip-ahead` needs ceilings in this store.
    pub(super) has_ceilings: bool,
    /// Whether the store has no rows.
    pub(super) is_empty: bool,
    /// What the protection's row in `lseq_meta` says.
    pub(super) note: Option<Declaration>,
    /// The protection whose declaration the store has lost, as after a `TRUNCATE`.
    pub(super) lost: Option<Declaration>,
}

/// A watermark store that the operator has named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Database {
    /// Whether it has the tag of the [required](Recorded::required) one. A copy has it too.
    pub(super) has_tag: bool,
    /// Whether it is at the URL under which the required one was declared.
    pub(super) has_url: bool,
    /// The choice that would declare it under a new tag, if it can claim ranges.
    pub(super) candidate: Option<Choice>,
}

/// What becomes of the watermark store that clients have used so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Former<T> {
    /// If there is one, it is also in the new settings.
    Kept,
    /// It is given up, after its evidence has been read.
    Given(T),
    /// The operator declares that it is permanently gone.
    Lost,
}

/// The watermark store that a step uses beside the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Neither,
    Old,
    New,
}

/// One step of a change. Each is safe to repeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ChangeStep {
    /// Fails unless the command has the settings that clients of this watermark store need.
    CheckSettings(Side, Choice),
    /// Fails if the restarts of the nodes cannot be seen.
    CheckNodes,
    /// Fails if a sequence or key needs a recovery.
    CheckNoLoss(Side),
    /// Repairs the store from a watermark store, and fails if a sequence stays stopped.
    Repair(Side),
    /// Fails if there are keys that skipping would refuse.
    CheckKeys,
    /// Creates the table of the ceilings, and locks out the releases that ignore them.
    PrepareCeilings,
    /// Declares this unfinished conversion, which suspends reservations.
    BeginConversion(Choice),
    /// Records that the restarts so far need no skip, which would burn the clients' buffers.
    RecordNodes,
    /// Records the cluster's signs with each sequence, by which clients notice a later restore.
    RecordSigns(History),
    /// Waits for the skips that are due under this protection, and then watches for a crash.
    Watch(Declaration),
    /// Waits until the store's writes are on disk, and under `skip-ahead` a ceiling for each row.
    /// Fails after a crash since `Watch`.
    AwaitDisk,
    /// Writes a heartbeat, which a restore would lose.
    WriteHeartbeat,
    /// Stops every sequence if that heartbeat is lost.
    StopIfRestored,
    /// Fails if that heartbeat is lost.
    CheckNotRestored,
    /// Gives the new watermark store its tag, and records its URL and its server.
    Register(Choice),
    /// Suspends the declaration, and waits until no client reserves.
    Suspend(Side),
    /// Copies the old watermark store to the new one.
    Copy(Choice),
    /// Fills the new watermark store before it is declared.
    Fill,
    /// Writes the next declaration to this watermark store, or else to the store. Fails if another
    /// operator has written a different one first.
    Decide(Side, Choice),
    /// Lets clients start without the former watermark store.
    Unregister,
    /// Writes the declaration to every location of the new settings.
    Spread,
    /// Waits until running clients have read the declaration.
    AwaitClients,
    /// Gives the store and its declared watermark store whatever only the other one has.
    Reconcile,
    /// Records the protection outside the journal, so that a later loss of its declaration shows.
    Note(Declaration),
}

/// Why a request is refused before anything changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// The new settings have no database that can claim ranges.
    CannotClaim,
    /// The settings lack the required watermark store.
    WrongStore,
    /// The database that is to be given up is not the required one.
    WrongFormer,
    /// Skipping cannot begin while a watermark store is required.
    StillRequired,
    /// The store has left a watermark store that has no record of that.
    Disputed,
    /// The store has lost its declaration, and so needs a recovery first.
    Lost,
}

impl Recorded {
    fn current(&self) -> Choice {
        self.declarations.current().unwrap_or_default().choice
    }

    /// Returns `skip-ahead` in the form that lets this store's clients reserve.
    fn skip(&self, allows_keys: bool) -> Choice {
        let conversion =
            if self.has_ceilings { Conversion::Finished } else { Conversion::NotBegun };
        Choice::Skip { allows_keys, conversion }
    }

    /// Returns the watermark store whose evidence the IDs so far depend on.
    pub(super) fn required(&self) -> Option<Choice> {
        let declared = Some(self.current()).filter(|choice| choice.is_independent());
        declared.or(self.registration).or(self.declarations.disputed().map(|entry| entry.choice))
    }

    /// Returns the protection that the store gets if the operator names none, or `None` if there is
    /// nothing to do. `is_kept` says that no watermark store is given up.
    pub(super) fn default_protection(&self, is_kept: bool) -> Option<Declaration> {
        let entry = self.declarations.current().unwrap_or_default();
        let can_claim = self.new.is_some_and(|new| new.candidate.is_some());
        let alone = if self.is_cluster { Declaration::SKIP } else { Declaration::Off };

        match entry.choice {
            // A watermark store may have work left to complete.
            Choice::Independent { .. } if is_kept => Some(Declaration::Independent),
            _ if is_kept && self.declarations.disputed().is_some() => {
                Some(Declaration::Independent)
            }
            Choice::Missing if is_kept && !self.is_cluster => None,
            Choice::Missing if is_kept => Some(Declaration::default_for_cluster(can_claim)),
            Choice::Missing | Choice::Independent { .. } => Some(alone),
            Choice::Skip { allows_keys, .. } if entry.choice != self.skip(allows_keys) => {
                Some(Declaration::Skip { allows_keys })
            }
            // The protection's row in `lseq_meta` is written last, so the command that chose this
            // may have been interrupted.
            choice => {
                let is_noted = !self.is_cluster || self.note == Some(choice.declaration());
                let is_complete = is_kept && (is_noted || entry.is_suspended);
                (!is_complete).then(|| choice.declaration())
            }
        }
    }
}

/// Returns the remaining steps that give the store the `wanted` protection. `former` says what
/// becomes of the watermark store that clients have used so far.
pub(super) fn plan(
    recorded: &Recorded,
    wanted: Option<Declaration>,
    former: Former<Database>,
) -> Result<Vec<ChangeStep>, Refusal> {
    let current = recorded.current();
    let is_kept = former == Former::Kept;

    // In a dispute, the store has given up a watermark store that has no record of that. The store
    // may then lack issued IDs, so it must first return to a watermark store.
    let is_disputed = recorded.declarations.disputed().is_some();

    let wanted = wanted.or(recorded.default_protection(is_kept));
    match recorded.lost {
        None => {}
        // The watermark store has the evidence, unless the operator gives it up.
        Some(Declaration::Independent) if wanted == recorded.lost || !is_kept => {}
        Some(Declaration::Independent) => return Err(Refusal::WrongStore),
        Some(_) => return Err(Refusal::Lost),
    }
    let Some(wanted) = wanted else {
        // The table may be missing after a restore of the others.
        let needs_ceilings = recorded.has_ceilings && current.is_skip();
        return Ok(Vec::from_iter(needs_ceilings.then_some(ChangeStep::PrepareCeilings)));
    };
    if is_disputed && (wanted != Declaration::Independent || matches!(former, Former::Given(_))) {
        return Err(Refusal::Disputed);
    }

    let next = match wanted {
        Declaration::Independent => choose_independent(recorded, is_kept)?,
        Declaration::Skip { allows_keys } => recorded.skip(allows_keys),
        Declaration::Off => Choice::Off,
    };
    let holder = find_holder(recorded, next, former)?;
    let has_old = matches!(former, Former::Given(_));
    Ok(Transition { recorded, current, next, holder, is_kept, has_old }.steps())
}

/// Returns the tag under which the new watermark store is declared. A new tag locks out every
/// other copy of that database, including its backups, so the old one is kept where possible.
fn choose_independent(recorded: &Recorded, is_kept: bool) -> Result<Choice, Refusal> {
    let Some(Database { has_tag, has_url, candidate: Some(candidate) }) = recorded.new else {
        return Err(Refusal::CannotClaim);
    };
    let Some(required) = recorded.required() else { return Ok(candidate) };

    let is_declared = recorded.current().is_independent();
    let is_binding = is_declared || recorded.registration.is_some();
    match (has_tag, has_url) {
        (true, true) => Ok(required),
        // This is another name of the database, or a copy. Only a replacement switches to a copy.
        (true, false) if is_kept && is_declared => Ok(required),
        (false, false) if is_kept && is_binding => Err(Refusal::WrongStore),
        _ => Ok(candidate),
    }
}

/// Returns where the required watermark store is, unless there is none or it is lost.
fn find_holder(
    recorded: &Recorded,
    next: Choice,
    former: Former<Database>,
) -> Result<Side, Refusal> {
    let Some(required) = recorded.required() else { return Ok(Side::Neither) };
    if next == required {
        return Ok(Side::New);
    }

    let is_in_settings = recorded.new.is_some_and(|new| new.has_tag);
    match former {
        Former::Given(old) if old.has_tag => Ok(Side::Old),
        Former::Given(_) => Err(Refusal::WrongFormer),
        Former::Kept if is_in_settings && next.is_skip() => Err(Refusal::StillRequired),
        Former::Kept if is_in_settings => Ok(Side::New),
        Former::Kept if !next.is_independent() => Err(Refusal::WrongStore),
        Former::Kept | Former::Lost => Ok(Side::Neither),
    }
}

/// An accepted request. If `next` equals `current`, it cancels or repeats a change.
struct Transition<'a> {
    recorded: &'a Recorded,
    current: Choice,
    next: Choice,
    /// Which of the given databases is the current watermark store, if either is.
    holder: Side,
    /// Whether the operator has neither named a watermark store to give up nor declared it lost.
    is_kept: bool,
    /// Whether the operator has named a database to give up, even one that is no longer required.
    has_old: bool,
}

impl Transition<'_> {
    fn steps(&self) -> Vec<ChangeStep> {
        let mut steps = self.checks();
        // Leaving `skip-ahead` needs ceilings too, for the skips that are due.
        if self.recorded.has_ceilings && (self.next.is_skip() || self.current.is_skip()) {
            steps.push(ChangeStep::PrepareCeilings);
        }
        steps.extend(self.handover());
        steps.extend(self.history().map(ChangeStep::RecordSigns));
        self.add_declaration(&mut steps);

        let protection = self.next.declaration();
        if self.recorded.is_cluster && self.recorded.note != Some(protection) {
            steps.push(ChangeStep::Note(protection));
        }
        steps
    }

    /// Returns the steps that can refuse the change before the handover begins.
    fn checks(&self) -> Vec<ChangeStep> {
        let Self { recorded, current, next, holder, has_old, .. } = *self;
        let mut steps = Vec::new();
        if holder != Side::Neither
            && let Some(required) = recorded.required()
        {
            steps.push(ChangeStep::CheckSettings(holder, required));
        }
        if next.is_skip() {
            steps.push(ChangeStep::CheckNodes);
        }
        // At the end of claims, this check follows the repair, which may bring keys back.
        if next.declaration() == Declaration::SKIP
            && current.declaration() != Declaration::SKIP
            && !current.is_independent()
        {
            steps.push(ChangeStep::CheckKeys);
        }
        if has_old && !current.is_independent() {
            // Its evidence may be incomplete, so only a recovery may act on it.
            steps.extend([
                ChangeStep::Watch(current.declaration()),
                ChangeStep::CheckNoLoss(Side::Old),
            ]);
        }
        steps
    }

    /// Appends the steps that declare the next protection and make that durable.
    fn add_declaration(&self, steps: &mut Vec<ChangeStep>) {
        let Self { recorded, current, next, holder, is_kept, .. } = *self;

        // The removal of a watermark store is written even if the store already shows the result,
        // because hosts may have declarations that the store has lost.
        let is_removal = !is_kept && !next.is_independent();
        let entry = recorded.declarations.current();
        // A copy on a host or in a former watermark store does not make a cluster reserve (S32).
        let is_only_elsewhere = recorded.is_cluster
            && recorded.declarations.store.is_none()
            && !current.is_independent();
        let needs_new_entry = is_removal
            || is_only_elsewhere
            || entry.is_none_or(|entry| entry.is_suspended || entry.choice != next);
        if needs_new_entry {
            // A declared watermark store must learn of its successor first. Otherwise the entry
            // goes to the store.
            let side = if current.is_independent() { holder } else { Side::Neither };
            steps.push(ChangeStep::Decide(side, next));
        }
        if is_removal {
            steps.push(ChangeStep::Unregister);
        }
        steps.push(ChangeStep::Spread);

        // A suspension has already waited for the clients.
        let suspends = steps
            .iter()
            .any(|step| matches!(step, ChangeStep::Suspend(_) | ChangeStep::BeginConversion(_)));
        if next != current && !suspends {
            steps.push(ChangeStep::AwaitClients);
        }
        if next.is_independent() {
            steps.push(ChangeStep::Reconcile);
            // The handover has written a heartbeat. If it is gone, the rows that were just copied
            // may have lost writes.
            if !current.protects() {
                steps.push(ChangeStep::StopIfRestored);
            }
        }

        // Wait for the disk, unless the store already had this declaration of its watermark store.
        let is_routine = is_kept && next.is_independent() && recorded.declarations.store == entry;
        // If a crash loses the choice to do without a protection, clients are only refused.
        let stays_unprotected = is_kept && !current.protects() && !next.protects();
        if (needs_new_entry || !is_routine) && !stays_unprotected {
            // Only `skip-ahead` has skips to wait for. The declaration is spread a second time,
            // because a crash before the watch began may have lost it.
            let watched = if next.is_skip() { next.declaration() } else { Declaration::Off };
            steps.extend([ChangeStep::Watch(watched), ChangeStep::Spread, ChangeStep::AwaitDisk]);
        }
    }

    /// Returns the steps after which the next protection covers the IDs of the current one.
    fn handover(&self) -> Vec<ChangeStep> {
        use Choice::{Independent, Missing, Off, Skip};
        let Self { recorded, current, next, holder, is_kept, .. } = *self;
        let register = ChangeStep::Register(next);
        let watch = ChangeStep::Watch(current.declaration());

        // Check for lost writes before a watermark store is added. Afterward, clients would repair
        // the row from incomplete evidence, and so end its stop. If the store is returning to a
        // watermark store that never recorded its removal, leave that database out of the check:
        // its evidence is complete, so a repair from it is safe.
        let is_disputed = recorded.declarations.disputed().is_some();
        let check = ChangeStep::CheckNoLoss(if is_disputed { Side::Neither } else { Side::New });

        match (current, next) {
            _ if current == next => Vec::new(),
            (Missing | Off, Independent { .. }) => {
                vec![ChangeStep::WriteHeartbeat, check, register]
            }
            // The rows are final and on disk only after the suspension and the wait, so they are
            // checked again before they are copied.
            (Skip { .. }, Independent { .. }) => vec![
                watch,
                ChangeStep::WriteHeartbeat,
                check,
                register,
                ChangeStep::Suspend(Side::Neither),
                ChangeStep::AwaitDisk,
                check,
                ChangeStep::Fill,
                ChangeStep::StopIfRestored,
            ],
            // The same database gets a new tag after it has lost its contents. Its clients are
            // refused already, so there is nothing to suspend.
            (Independent { .. }, Independent { .. }) if is_kept => vec![register],
            // The old watermark store is lost, so there is nothing to copy.
            (Independent { .. }, Independent { .. }) if holder == Side::Neither => {
                vec![register, ChangeStep::Suspend(holder)]
            }
            (Independent { .. }, Independent { .. }) => {
                vec![register, ChangeStep::Suspend(holder), ChangeStep::Copy(next)]
            }
            (Independent { .. }, _) => self.end_of_claims(),
            // Complete any skip that is due, because no client will skip afterward.
            (Skip { .. }, Missing | Off) => vec![watch, ChangeStep::AwaitDisk],
            (_, Skip { allows_keys, .. }) if self.needs_conversion() => conversion(allows_keys),
            (Missing | Off, _) | (Skip { .. }, Skip { .. }) => Vec::new(),
        }
    }

    /// Returns what is known of the store's past, if its sequences begin to skip ahead. Otherwise
    /// their signs stay as they are, or any `lseq init` would end the stop after a restore.
    fn history(&self) -> Option<History> {
        let begins = self.next.is_skip() && (!self.current.is_skip() || self.needs_conversion());
        let is_repaired = self.current.is_independent() && self.holder != Side::Neither;
        begins.then_some(if is_repaired { History::Repaired } else { History::Unchecked })
    }

    /// Returns whether some rows may lack the ceiling that `skip-ahead` needs.
    fn needs_conversion(&self) -> bool {
        let is_new = self.current == Choice::Missing && self.recorded.is_empty;
        let is_converted = self.current.conversion() == Some(Conversion::Finished);
        self.recorded.has_ceilings && !is_new && !is_converted
    }

    /// Returns the steps that give up a declared watermark store. They bring the rows up to every
    /// ID that was claimed there, and make sure that the rows are on disk.
    fn end_of_claims(&self) -> Vec<ChangeStep> {
        // If the watermark store is lost, there is nothing to repair the rows from.
        let can_repair = self.holder != Side::Neither;
        let mut steps = Vec::new();

        // The first repair finds any obstacle before the clients are affected.
        if can_repair {
            steps.push(ChangeStep::Repair(self.holder));
        }
        if self.next.declaration() == Declaration::SKIP {
            steps.push(ChangeStep::CheckKeys);
        }

        // The repair makes up for the restarts so far, so they need no skip.
        if can_repair && self.next.is_skip() {
            steps.push(ChangeStep::RecordNodes);
        }

        // After the suspension, no client claims, so the second repair covers every issued ID.
        steps.extend([
            ChangeStep::Watch(self.next.declaration()),
            ChangeStep::Suspend(self.holder),
            ChangeStep::WriteHeartbeat,
        ]);
        if can_repair {
            steps.push(ChangeStep::Repair(self.holder));
        }
        steps.extend([ChangeStep::AwaitDisk, ChangeStep::CheckNotRestored]);
        steps
    }
}

/// Returns the steps that give every row a ceiling on disk, while no client reserves.
fn conversion(allows_keys: bool) -> Vec<ChangeStep> {
    let begun = Choice::Skip { allows_keys, conversion: Conversion::Begun };
    vec![
        // Clients that ignore the ceilings must not skip beside this command.
        ChangeStep::BeginConversion(begun),
        ChangeStep::Watch(begun.declaration()),
        // A crash before the watch began may have lost the suspension.
        ChangeStep::BeginConversion(begun),
        ChangeStep::AwaitClients,
        ChangeStep::AwaitDisk,
    ]
}
