//! The I/O loop of a Redis connection.

use std::io;

use tokio::time::{Instant, timeout_at};

use super::command::Command;
use super::request::{Arguments, MAX_BYTES};
use super::session::{Pause, Session};
use crate::net::{FLUSH_THRESHOLD, MAX_LOGIN_BYTES, Wire};

pub(super) struct Client {
    pub(super) wire: Wire,
    pub(super) session: Session,
}

impl Client {
    /// Serves until disconnect or shutdown. The client must authenticate by `deadline`.
    pub(super) async fn serve(mut self, deadline: Instant) -> io::Result<()> {
        let mut before_login = MAX_LOGIN_BYTES;
        loop {
            let (input, output) = self.wire.parts();
            let (used, pause) = self.session.process(input, output);
            self.wire.consume(used);
            self.wire.requests += std::mem::take(&mut self.session.requests);
            before_login = before_login.saturating_sub(used);
            match pause {
                Pause::Output => self.wire.flush().await?,
                Pause::Async(requests) => self.run(&requests).await?,
                Pause::Exec(transaction) => self.run(&transaction.requests).await?,
                Pause::End => return self.wire.flush().await,
                Pause::Input => {
                    self.wire.flush().await?;
                    let is_open = if self.session.authenticated {
                        self.wire.read_more(MAX_BYTES).await?
                    } else {
                        timeout_at(deadline, self.wire.read_more(before_login)).await??
                    };
                    if !is_open {
                        return Ok(());
                    }
                }
            }
        }
    }

    /// Executes requests in order, waiting for the store where necessary.
    async fn run(&mut self, mut requests: &[u8]) -> io::Result<()> {
        while let Ok(Some((arguments, length))) = Arguments::read(requests) {
            requests = &requests[length..];
            let Ok(command) = Command::read(arguments) else { continue };
            if let Some(command) = self.session.try_execute(command, &mut self.wire.output) {
                let response = command.run(&self.session.shared.ids, self.session.version);
                match self.wire.wait(response).await? {
                    Ok(response) => self.wire.output.extend(response),
                    Err(error) => self.session.fail(&mut self.wire.output, &format!("ERR {error}")),
                }
            }
            if self.wire.output.len() >= FLUSH_THRESHOLD {
                self.wire.flush().await?;
            }
        }
        Ok(())
    }
}
