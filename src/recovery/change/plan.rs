//! The state machine of a store's protection (S32, S34). Performs no I/O.
//!
//! [`plan`] maps what the databases have recorded, and what the operator asks for, to the steps
//! that remain. A command keeps no other state, so any command can continue an interrupted one.

use crate::evidence::{Choice, Declaration, Declarations};

/// What the store and the watermark stores of a request have recorded.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Recorded {
    /// Includes the entry of the old watermark store if it is given, and otherwise the new one's.
    pub(super) declarations: Declarations,
    /// The watermark store of an open registration.
    pub(super) registration: Option<Choice>,
    /// The watermark store in the new settings.
    pub(super) new: Option<Database>,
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
pub(super) enum Step {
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
    /// Records that the restarts so far need no skip, which would burn the clients' buffers.
    RecordNodes,
    /// Waits for the skips that are due under this protection, and then watches for a crash.
    Watch(Declaration),
    /// Waits until the store's writes are on disk. Fails after a crash since `Watch`.
    AwaitDisk,
    /// Writes a heartbeat, which a restore would lose.
    WriteHeartbeat,
    /// Stops every sequence if that heartbeat is lost.
    StopIfRestored,
    /// Fails if that heartbeat is lost.
    CheckNotRestored,
    /// Gives the new watermark store its tag.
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
}

impl Recorded {
    fn current(&self) -> Choice {
        self.declarations.current().unwrap_or_default().choice
    }

    /// Returns the watermark store whose evidence the IDs so far depend on.
    pub(super) fn required(&self) -> Option<Choice> {
        let declared = Some(self.current()).filter(|choice| choice.is_independent());
        declared.or(self.registration).or(self.declarations.disputed().map(|entry| entry.choice))
    }
}

/// Returns the steps that give the store the `wanted` protection, starting with the next one.
/// Without a wanted protection, the store keeps as much of its own as `former` allows.
pub(super) fn plan(
    recorded: &Recorded,
    wanted: Option<Declaration>,
    former: Former<Database>,
) -> Result<Vec<Step>, Refusal> {
    let (current, is_kept) = (recorded.current(), former == Former::Kept);
    let is_disputed = recorded.declarations.disputed().is_some();
    let wanted = match wanted {
        Some(wanted) => wanted,
        None if is_kept && (current.is_independent() || is_disputed) => Declaration::Independent,
        None if is_kept => return Ok(Vec::new()),
        None if current.is_independent() => Declaration::None,
        None => current.declaration(),
    };
    if is_disputed && (wanted != Declaration::Independent || matches!(former, Former::Given(_))) {
        return Err(Refusal::Disputed);
    }
    let next = match wanted {
        Declaration::Independent => choose_independent(recorded, is_kept)?,
        Declaration::Skip { allows_keys } => Choice::Skip { allows_keys },
        Declaration::None => Choice::None,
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
    match (former, next, recorded.new.is_some_and(|new| new.has_tag)) {
        _ if next == required => Ok(Side::New),
        (Former::Given(old), ..) if old.has_tag => Ok(Side::Old),
        (Former::Given(_), ..) => Err(Refusal::WrongFormer),
        (Former::Lost, ..) | (Former::Kept, Choice::Independent { .. }, false) => Ok(Side::Neither),
        (Former::Kept, _, false) => Err(Refusal::WrongStore),
        (Former::Kept, Choice::Skip { .. }, true) => Err(Refusal::StillRequired),
        (Former::Kept, _, true) => Ok(Side::New),
    }
}

/// An accepted request. If `next` equals `current`, it cancels or repeats a change.
struct Transition<'a> {
    recorded: &'a Recorded,
    current: Choice,
    next: Choice,
    holder: Side,
    is_kept: bool,
    /// Whether the operator has named a database to give up, even one that is no longer required.
    has_old: bool,
}

impl Transition<'_> {
    fn steps(&self) -> Vec<Step> {
        let Self { recorded, current, next, holder, is_kept, has_old } = *self;
        let mut steps = Vec::new();
        if let Some(required) = recorded.required().filter(|_| holder != Side::Neither) {
            steps.push(Step::CheckSettings(holder, required));
        }
        if next.is_skip() {
            steps.push(Step::CheckNodes);
        }
        if has_old && !current.is_independent() {
            // Its evidence may be incomplete, so only a recovery may act on it.
            steps.extend([Step::Watch(current.declaration()), Step::CheckNoLoss(Side::Old)]);
        }
        steps.extend(self.handover());

        // A removal is always written again, because hosts may have entries that the store has lost.
        let is_removal = !is_kept && !next.is_independent();
        let entry = recorded.declarations.current();
        let decides = is_removal || entry.is_none_or(|it| it.is_suspended || it.choice != next);
        if decides {
            let side = if current.is_independent() { holder } else { Side::Neither };
            steps.push(Step::Decide(side, next));
        }
        if is_removal {
            steps.push(Step::Unregister);
        }
        steps.push(Step::Spread);
        if next != current && !steps.iter().any(|step| matches!(step, Step::Suspend(_))) {
            steps.push(Step::AwaitClients);
        }
        if next.is_independent() {
            steps.push(Step::Reconcile);
            if current == Choice::None {
                steps.push(Step::StopIfRestored);
            }
        }
        let is_routine = is_kept && next.is_independent() && recorded.declarations.store == entry;
        if decides || !is_routine {
            // A crash before the watch began may have lost the declaration.
            let watched = if next.is_skip() { next.declaration() } else { Declaration::None };
            steps.extend([Step::Watch(watched), Step::Spread, Step::AwaitDisk]);
        }
        steps
    }

    /// Returns the steps after which the next protection covers the IDs of the current one.
    fn handover(&self) -> Vec<Step> {
        use Choice::{Independent, Skip};
        let Self { recorded, current, next, holder, is_kept, .. } = *self;
        let (register, watch) = (Step::Register(next), Step::Watch(current.declaration()));
        // Claims would repair a row from incomplete evidence, and so end its stop. What a disputing
        // watermark store has beyond the rows was claimed, and can be repaired.
        let is_disputed = recorded.declarations.disputed().is_some();
        let check = Step::CheckNoLoss(if is_disputed { Side::Neither } else { Side::New });
        match (current, next) {
            _ if current == next => Vec::new(),
            (Choice::None, Independent { .. }) => vec![Step::WriteHeartbeat, check, register],
            (Skip { .. }, Independent { .. }) => vec![
                watch,
                Step::WriteHeartbeat,
                check,
                register,
                Step::Suspend(Side::Neither),
                Step::AwaitDisk,
                check,
                Step::Fill,
                Step::StopIfRestored,
            ],
            // The database has lost its contents, so its clients are refused already.
            (Independent { .. }, Independent { .. }) if is_kept => vec![register],
            (Independent { .. }, Independent { .. }) if holder == Side::Neither => {
                vec![register, Step::Suspend(holder)]
            }
            (Independent { .. }, Independent { .. }) => {
                vec![register, Step::Suspend(holder), Step::Copy(next)]
            }
            (Independent { .. }, _) => self.end_of_claims(),
            (Skip { .. }, Choice::None) => vec![watch, Step::AwaitDisk],
            (Choice::None, _) | (Skip { .. }, Skip { .. }) => Vec::new(),
        }
    }

    fn end_of_claims(&self) -> Vec<Step> {
        // The first repair finds any obstacle before the clients are affected.
        let repair = (self.holder != Side::Neither).then_some(Step::Repair(self.holder));
        let steps = [
            repair,
            (self.next == Choice::Skip { allows_keys: false }).then_some(Step::CheckKeys),
            (self.next.is_skip() && repair.is_some()).then_some(Step::RecordNodes),
            Some(Step::Watch(self.next.declaration())),
            Some(Step::Suspend(self.holder)),
            Some(Step::WriteHeartbeat),
            repair,
            Some(Step::AwaitDisk),
            Some(Step::CheckNotRestored),
        ];
        steps.into_iter().flatten().collect()
    }
}
