//! Statements that return no rows: transaction control, settings and connection resets.

use super::token::Token::{self, Quoted, Symbol, Word};

/// A statement whose only response is a command tag.
#[derive(Debug)]
pub(crate) struct Command {
    pub(crate) tag: &'static str,
    pub(crate) effect: Effect,
}

/// A command's effect on the session.
#[derive(Debug)]
pub(crate) enum Effect {
    None,
    Begin,
    Commit,
    RollBack,
    /// Rolls back to a savepoint, keeping the transaction open.
    RollBackTo,
    Deallocate(Box<str>),
    DeallocateAll,
    /// Resets `currval` and `lastval`.
    DiscardSequences,
    DiscardAll,
}

/// Parses a command, or returns `None` if it is unsupported.
///
/// Drivers and connection pools send many commands for features that this server lacks. Those are
/// acknowledged with the tag that PostgreSQL would send, and have no effect.
pub(crate) fn parse(tokens: &[Token<'_>]) -> Option<Command> {
    let (tag, effect) = match tokens {
        [Word("begin"), ..] => ("BEGIN", Effect::Begin),
        [Word("start"), Word("transaction"), ..] => ("START TRANSACTION", Effect::Begin),
        // Two-phase commit is not supported.
        [Word("commit" | "rollback"), Word("prepared"), ..] => return None,
        [Word("commit" | "end"), ..] => ("COMMIT", Effect::Commit),
        [Word("rollback"), rest @ ..] if rest.contains(&Word("to")) => {
            ("ROLLBACK", Effect::RollBackTo)
        }
        [Word("rollback" | "abort"), ..] => ("ROLLBACK", Effect::RollBack),
        [Word("savepoint"), _] => ("SAVEPOINT", Effect::None),
        [Word("release"), ..] => ("RELEASE", Effect::None),
        [Word("set"), _, ..] => ("SET", Effect::None),
        [Word("reset"), _, ..] => ("RESET", Effect::None),
        [Word("close"), Word("all")] => ("CLOSE CURSOR ALL", Effect::None),
        [Word("unlisten"), _] => ("UNLISTEN", Effect::None),
        [Word("discard"), Word("all")] => ("DISCARD ALL", Effect::DiscardAll),
        [Word("discard"), Word("plans")] => ("DISCARD PLANS", Effect::None),
        [Word("discard"), Word("temp" | "temporary")] => ("DISCARD TEMP", Effect::None),
        [Word("discard"), Word("sequences")] => ("DISCARD SEQUENCES", Effect::DiscardSequences),
        [Word("deallocate"), rest @ ..] => return deallocate(rest),
        _ => return None,
    };

    // Parentheses could hide a function call or subquery, which must not be silently ignored.
    (!tokens.contains(&Symbol('('))).then_some(Command { tag, effect })
}

fn deallocate(tokens: &[Token<'_>]) -> Option<Command> {
    let tokens = match tokens {
        [Word("prepare"), rest @ ..] if !rest.is_empty() => rest,
        all => all,
    };
    let (tag, effect) = match tokens {
        [Word("all")] => ("DEALLOCATE ALL", Effect::DeallocateAll),
        [Word(name)] => ("DEALLOCATE", Effect::Deallocate((*name).into())),
        [Quoted(name)] => ("DEALLOCATE", Effect::Deallocate((&**name).into())),
        _ => return None,
    };
    Some(Command { tag, effect })
}
