//! Improves the hint of a failed command with what the store knows about its sequence.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::{admin, widening_hint};
use lamport_seq::{Catalog, Error, StoreHandle};

use crate::context::Context;
use crate::failure::Failure;
use crate::runner::Runner;
use crate::target::Target;

/// Kept short, because the command has already failed.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// A command's store and runtime, which stay open until its error has been explained.
pub(crate) struct Lookup {
    pub(crate) store: StoreHandle,
    pub(crate) runner: Arc<Runner>,
}

/// Replaces the hint for a missing sequence, and returns any other error unchanged. `has_key` tells
/// whether the command needs a per-key sequence.
pub(crate) fn explain(error: anyhow::Error, context: &Context, has_key: bool) -> anyhow::Error {
    let outermost = error.chain().next().and_then(|error| error.downcast_ref());
    let Some(Error::NotFound { sequence, .. }) = outermost else { return error };
    let Some(Lookup { store, runner }) = context.lookup.get() else { return error };

    let known = runner.wait(admin::known_names(&Catalog::new(store).timeout(READ_TIMEOUT)));
    Failure::refused(error.to_string()).hint(known.hint(sequence, has_key)).into()
}

/// Returns the hint for an exhausted sequence or key, if the store can be read.
pub(crate) fn widening(error: &anyhow::Error, context: &Context) -> Option<String> {
    let Error::Exhausted { sequence, .. } = error.downcast_ref()? else { return None };
    let Lookup { store, runner } = context.lookup.get()?;

    let catalog = Catalog::new(store).timeout(READ_TIMEOUT);
    let target =
        runner.wait(Target { name: sequence.clone(), key: None }.resolve(&catalog)).ok()?;
    let info = runner.wait(admin::inspect(&catalog, &target.name)).ok()?;
    Some(widening_hint(&info.name, &info.definition, info.per_key))
}
