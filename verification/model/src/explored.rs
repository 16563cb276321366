//! What can be explored: a protocol in some setup, under its rules or others.

use std::fmt::{Debug, Write as _};

use crate::model::Protocol;
use crate::rules::Rules;
use crate::run::{self, Found};
use crate::setup::{Kind, Kinds, LAST_ID, Origin, Setup};

/// A setup in which rules can be tried.
pub trait Explored: Copy + Debug {
    /// The rules of the protocol.
    type Rules: Copy + Debug + PartialEq;

    /// The rules as they are.
    const PUBLISHED: Self::Rules;

    /// Explores everything.
    fn exhaust(self, rules: Self::Rules) -> Found;

    /// Looks for the shortest history that violates `property`.
    fn shortest(self, rules: Self::Rules, property: &'static str) -> Found;

    /// The same setup, small enough to be explored in seconds.
    #[must_use]
    fn smaller(self) -> Self;

    /// It in words.
    fn text(&self) -> String;
}

impl Explored for Setup {
    type Rules = Rules;

    const PUBLISHED: Rules = Rules::PUBLISHED;

    fn exhaust(self, rules: Rules) -> Found {
        run::exhaust(Protocol::new(self, rules))
    }

    fn shortest(self, rules: Rules, property: &'static str) -> Found {
        run::shortest(&Protocol::new(self, rules), property)
    }

    fn smaller(self) -> Self {
        Self {
            reservations: self.reservations.min(2),
            clients: self.clients.min(2),
            faults: self.faults.min(2u8.saturating_sub(self.disasters)),
            last_id: self.last_id.min(4),
            ..self
        }
    }

    fn text(&self) -> String {
        text(self)
    }
}

/// A setup in words.
fn text(setup: &Setup) -> String {
    let clients = usize::from(setup.clients);
    let shared = setup.handles[..clients].windows(2).any(|pair| pair[0] == pair[1]);
    let plural = if setup.reservations == 1 { "" } else { "s" };
    let mut text =
        format!("{} clients x {} reservation{plural}", setup.clients, setup.reservations);
    text += match (shared, clients) {
        (false, _) => ", each a process of its own",
        (true, 2) => ", in one process",
        (true, _) => ", two of them in one process",
    };
    if setup.blocks[..clients].iter().any(|block| *block != 1) {
        text += ", blocks of 1 and 2";
    }
    if setup.peeks {
        text += ", peeking at one replica before they write";
    }
    text += match setup.origin {
        Origin::Born => "",
        Origin::JustBorn => ", while an insertion of the row is still under way",
        Origin::Unborn => ", creating the sequence",
        Origin::Returning => ", while a sequence that lost its row comes back",
    };
    if setup.faults > 0 {
        let _ = write!(text, "; up to {} of: timeout, give up, repeat, crash", setup.faults);
    }
    if setup.disasters > 0 {
        let kinds = kinds(setup.kinds).join(", ");
        let _ = write!(text, "; up to {} of: {kinds}", setup.disasters);
    }
    if setup.last_id < LAST_ID {
        let _ = write!(text, "; ids up to {}", setup.last_id);
    }
    if setup.faults + setup.disasters == 0 {
        text += "; nothing goes wrong";
    }
    text
}

/// The names of disasters and operators' acts.
pub(crate) fn kinds(among: Kinds) -> Vec<&'static str> {
    let names = [
        (Kind::Restore, "restore"),
        (Kind::SetBack, "value set back"),
        (Kind::Shadow, "shadow"),
        (Kind::BriefShadow, "brief shadow"),
        (Kind::Lose, "lost row"),
        (Kind::LoseEarly, "lost row while it is inserted"),
        (Kind::Skew, "clock ahead"),
        (Kind::Drop, "drop"),
        (Kind::Recreate, "recreate"),
        (Kind::Break, "broken by an operator"),
    ];
    let names = names.into_iter().filter(|(kind, _)| among.has(*kind));
    names.map(|(_, name)| name).collect()
}
