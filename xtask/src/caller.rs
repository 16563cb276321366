//! The caller of `bench events` that uses the library, with its default options.

use lamport_seq::Client;

use crate::out;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// A sequence in the store that `LSEQ_STORE` names
    sequence: String,
}

/// Answers each line of the standard input with an ID, or with an error.
pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let client = Client::from_env().connect_blocking()?;
    let sequence = client.sequence(options.sequence.as_str()).open_blocking()?;

    for line in std::io::stdin().lines() {
        line?;
        match sequence.blocking_next_id() {
            Ok(id) => out::result(format_args!("{id}")),
            Err(error) => out::result(format_args!("{:#}", anyhow::Error::from(error))),
        }
    }
    Ok(())
}
