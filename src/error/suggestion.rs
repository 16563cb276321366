//! The `lseq` commands that messages suggest.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use uuid::Uuid;

use crate::text::{shell_argument, shell_word};
use crate::values::{Definition, Headroom};

/// A command that a message tells the user to run, displayed in backticks and quoted for a shell.
///
/// Uppercase words, such as `N` and `NAME`, are placeholders for what only the user knows.
///
/// `cli/tests/cli/hints` runs every variant as it is printed, and rejects a message that spells out
/// a command instead.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "`line` shows the command of each variant")]
pub enum Suggestion<'a> {
    Init,
    Protect,
    Refill,
    AddIndependentStore,
    RemoveIndependentStore,
    AllowUnsafeKeys,
    // Holds the number of usable nodes in each datacenter.
    CreateKeyspace(&'a BTreeMap<String, u32>),
    Adopt,

    Create(&'a str),
    CreatePerKey(&'a str),
    ContinueTable {
        name: &'a str,
        columns: &'a [String],
        definition: Option<&'a Definition>,
        is_per_key: bool,
        has_gap: bool,
    },
    CreateWithStart,
    CreateWithBounds,
    Alloc(&'a str),
    RecordHistory,
    Advance(&'a str),
    AdvanceAbove {
        name: &'a str,
        above: i64,
        is_large: bool,
    },
    AdvanceKey {
        name: &'a str,
        key: &'a str,
        above: i64,
        is_large: bool,
    },
    Recreate {
        name: &'a str,
        definition: &'a Definition,
    },
    Widen {
        name: &'a str,
        is_ascending: bool,
    },
    SetHeadroom {
        name: &'a str,
        headroom: Headroom,
    },
    Drop(&'a str),

    List,
    Status(&'a str),
    Keys(&'a str),
    LeaseStatus(&'a str),
    BreakLease(&'a str),
    Doctor,
    DoctorAll,
    DoctorSpellings,

    // These are dry runs. `Recover` has no name, because a rollback affects other sequences too.
    Recover,
    RecoverAbove {
        name: &'a str,
        above: Option<i64>,
    },
    RecoverMigration(&'a Path),
    RecoverKeys(&'a str),
    RecoverColumn {
        name: &'a str,
        column: &'a str,
    },
    Revive(&'a str),
    ReviveFromLostStore {
        name: &'a str,
        is_per_key: bool,
    },

    // These repeat the other `arguments` of the command that has failed, which may be a dry run.
    ContinueRecovery {
        id: Uuid,
        arguments: &'a [String],
    },
    StartRecoveryOver {
        lost: Option<u8>,
        arguments: &'a [String],
    },

    Discover,
    WritePlan,
    AddToPlan {
        plan: &'a Path,
        has_table_fence: bool,
        headroom: Option<u64>,
    },
    Seed(&'a Path),
    SeedAdopting(&'a Path),
    Fence(&'a Path),
    Extend(&'a Path),
    CutOverIdle(&'a Path),
    RollBack(&'a Path),
}

impl Suggestion<'_> {
    /// Returns the command line, without backticks.
    pub fn line(&self) -> String {
        let on = |command: &str, name: &str| format!("{command} {}", shell_argument(name));
        let step =
            |step, plan: &Path| on(&format!("migrate {step} --execute"), &plan.to_string_lossy());
        let number = |id: Option<i64>| id.map_or_else(|| "N".to_owned(), |id| id.to_string());

        let arguments = match *self {
            Self::Init => "init".to_owned(),
            Self::CreateKeyspace(nodes) => format!("init {}", replication(nodes)),
            Self::Protect => "init --protection skip-ahead".to_owned(),
            Self::Refill => "init --protection independent".to_owned(),
            Self::AddIndependentStore => "init --watermark-store URL".to_owned(),
            Self::RemoveIndependentStore => "init --watermark-store off".to_owned(),
            Self::AllowUnsafeKeys => "init --allow-unsafe-keys".to_owned(),
            Self::Adopt => "init --adopt".to_owned(),

            Self::Create(name) => on("create", name),
            Self::CreatePerKey(name) => on("create --per-key", name),
            Self::ContinueTable { name, columns, definition, is_per_key, has_gap } => {
                let kind = if is_per_key { " --per-key" } else { "" };
                let flags = definition.map_or_default(flags);
                let gap = if has_gap { "" } else { " --complete" };
                recover_from(name, columns, &format!("{kind}{flags}{gap} --execute"))
            }
            Self::CreateWithStart => "create --start N NEW".to_owned(),
            Self::CreateWithBounds => "create --min MIN --max MAX NEW".to_owned(),
            Self::Alloc(name) => on("alloc", name),
            Self::RecordHistory => "alloc NAME --history FILE".to_owned(),
            Self::Advance(name) => on("advance --above ID", name),
            Self::AdvanceAbove { name, above, is_large } => {
                let consent = if is_large { " --yes" } else { "" };
                on(&format!("advance --above {above}{consent}"), name)
            }
            Self::AdvanceKey { name, key, above, is_large } => {
                let consent = if is_large { " --yes" } else { "" };
                on(&format!("advance --key={} --above={above}{consent}", shell_word(key)), name)
            }
            Self::Recreate { name, definition } => {
                on(&format!("advance --above N --recreate{}", flags(definition)), name)
            }
            Self::Widen { name, is_ascending: true } => on("alter --max N", name),
            Self::Widen { name, is_ascending: false } => on("alter --min N", name),
            Self::SetHeadroom { name, headroom } => match headroom {
                Headroom::Automatic => on("alter --headroom auto", name),
                Headroom::Ids(ids) => on(&format!("alter --headroom {ids}"), name),
            },
            Self::Drop(name) => on("drop --yes", name),

            Self::List => "list".to_owned(),
            Self::Status(name) => on("status", name),
            Self::Keys(name) => on("keys", name),
            Self::LeaseStatus(name) => on("lease status", name),
            Self::BreakLease(name) => on("lease break --yes", name),
            Self::Doctor => "doctor".to_owned(),
            Self::DoctorAll => "doctor --all".to_owned(),
            Self::DoctorSpellings => "doctor --key-spellings".to_owned(),

            Self::Recover => "recover".to_owned(),
            Self::RecoverAbove { name, above } => {
                on(&format!("recover --above {}", number(above)), name)
            }
            Self::RecoverMigration(plan) => {
                format!("recover --migration={}", shell_word(&plan.to_string_lossy()))
            }
            Self::RecoverKeys(name) => on("recover --keys FILE", name),
            // Joined with `=`, because a name may start with a hyphen.
            Self::RecoverColumn { name, column } => {
                on(&format!("recover --column={}", shell_word(&format!("{name}={column}"))), name)
            }
            Self::Revive(name) => on("recover --revive --complete", name),
            Self::ReviveFromLostStore { name, is_per_key } => {
                let last_ids = if is_per_key { "--keys FILE" } else { "--above N" };
                on(&format!("recover --revive --new-store-lost {last_ids} --complete"), name)
            }

            Self::ContinueRecovery { id, arguments } => {
                format!("recover --continue {id}{}", words(arguments))
            }
            Self::StartRecoveryOver { lost, arguments } => {
                let lost = number(lost.map(i64::from));
                let arguments = words(arguments);
                format!("recover --start-over --incomplete --lost-recoveries {lost}{arguments}")
            }

            Self::Discover => "migrate discover".to_owned(),
            Self::WritePlan => "migrate discover -o FILE".to_owned(),
            Self::AddToPlan { plan, has_table_fence, headroom } => {
                let plan = shell_word(&plan.to_string_lossy());
                let fence = if has_table_fence { " --fence table" } else { "" };
                let headroom = headroom.map_or_default(|ids| format!(" --headroom {ids}"));
                format!("migrate discover --add-to={plan}{fence}{headroom}")
            }
            Self::Seed(plan) => step("seed", plan),
            Self::SeedAdopting(plan) => step("seed --adopt", plan),
            Self::Fence(plan) => step("fence", plan),
            Self::Extend(plan) => step("extend", plan),
            Self::CutOverIdle(plan) => step("cutover --idle --measure TIME", plan),
            Self::RollBack(plan) => step("rollback", plan),
        };
        format!("lseq {arguments}")
    }
}

impl fmt::Display for Suggestion<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}`", self.line())
    }
}

/// Returns `arguments` quoted for a shell, each after a space.
fn words(arguments: &[String]) -> String {
    arguments.iter().flat_map(|argument| [" ".to_owned(), shell_word(argument)]).collect()
}

/// Returns the option for three replicas in each datacenter, or as many as it has nodes.
fn replication(nodes: &BTreeMap<String, u32>) -> String {
    let replicas = nodes.values().map(|nodes| *nodes.min(&3));
    let most = replicas.clone().max().unwrap_or(3);
    if replicas.clone().all(|count| count == most) {
        return format!("--rf {most}");
    }

    let used = nodes.keys().zip(replicas).filter(|(_, count)| *count > 0);
    let each: Vec<_> = used.map(|(name, count)| format!("{name}={count}")).collect();
    format!("--replication {}", shell_word(&each.join(",")))
}

/// Returns the `lseq create` flags that reproduce `definition`, each after a space.
fn flags(definition: &Definition) -> String {
    let min = definition.min_value();
    let max = definition.max_value();
    let is_ascending = definition.increment_by() > 0;

    // Each flag, with its value and its default.
    let numbers = [
        ("increment", definition.increment_by(), 1),
        ("min", min, if is_ascending { 1 } else { i64::MIN }),
        ("max", max, if is_ascending { i64::MAX } else { -1 }),
        ("start", definition.start_value(), if is_ascending { min } else { max }),
    ];

    let non_default = numbers.into_iter().filter(|(_, number, default)| number != default);
    let mut flags: Vec<_> =
        non_default.map(|(flag, number, _)| format!(" --{flag} {number}")).collect();
    if definition.is_strict() {
        flags.push(" --strict".to_owned());
    }
    flags.concat()
}

/// Returns the arguments that recover `name` from its `columns`. Each of `options` follows a space.
fn recover_from(name: &str, columns: &[String], options: &str) -> String {
    // A name that looks like an option must be joined to `--column`, and come last.
    let is_like_option = name.starts_with('-');
    let separator = if is_like_option { '=' } else { ' ' };
    let option =
        |column| format!(" --column{separator}{}", shell_word(&format!("{name}={column}")));
    let columns = columns.iter().map(option).collect::<Vec<_>>().concat();

    let name = shell_argument(name);
    if is_like_option {
        format!("recover{columns}{options} {name}")
    } else {
        format!("recover {name}{columns}{options}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_reproduce_the_definition() {
        let flags_of = |builder: crate::values::DefinitionBuilder| flags(&builder.build().unwrap());
        let new = Definition::builder;
        assert_eq!(flags_of(new()), "");
        assert_eq!(flags_of(new().increment_by(-1)), " --increment -1");
        assert_eq!(flags_of(new().int().start_value(7)), " --max 2147483647 --start 7");
        let descending = new().increment_by(-5).min_value(1).max_value(1000).strict(true);
        assert_eq!(flags_of(descending), " --increment -5 --min 1 --max 1000 --strict");
    }

    #[test]
    fn replication_fits_every_datacenter() {
        let of = |east, west| replication(&[("east".into(), east), ("west".into(), west)].into());
        assert_eq!(of(1, 1), "--rf 1");
        assert_eq!(of(3, 5), "--rf 3");
        assert_eq!(of(5, 2), "--replication east=3,west=2");
        assert_eq!(of(5, 0), "--replication east=3");
    }
}
