//! Accepted findings, from `--accept` and the configuration file.

use lamport_seq_doctor::ids;

use super::Context;
use crate::failure::Failure;

/// Returns the accepted finding IDs. Rejects unknown IDs so that typos are noticed.
pub(super) fn all(from_flags: &[String], context: &Context) -> Result<Vec<String>, Failure> {
    let mut accepted = from_flags.to_vec();
    for setting in &context.tables()?.doctor {
        if setting.name != "accept" {
            let (line, name) = (&setting.line, &setting.name);
            let message = format!("configuration file, {line}: unknown key `{name}` in [doctor]");
            return Err(
                Failure::usage(message).hint("the only valid key is accept = [\"ID\", ...]")
            );
        }
        accepted.extend(setting.values.iter().cloned());
    }
    match accepted.iter().find(|accepted| ids().all(|id| id != *accepted)) {
        None => Ok(accepted),
        Some(unknown) => {
            let known: Vec<_> = ids().collect();
            Err(Failure::usage(format!("cannot accept unknown check `{unknown}`"))
                .hint(format!("valid checks: {}", known.join(", "))))
        }
    }
}
