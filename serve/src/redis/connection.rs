//! The I/O loop of a Redis connection.

use std::io;

use super::async_command::{AsyncCommand, Response};
use super::command::Command;
use super::request::{Arguments, MAX_BYTES};
use super::session::{Pause, Session};
use crate::net::{Event, FLUSH_THRESHOLD, MAX_LOGIN_BYTES, Reading, Wire};

pub(super) struct Connection {
    pub(super) wire: Wire,
    pub(super) session: Session,
}

impl Connection {
    /// Serves until disconnect or shutdown.
    ///
    /// The session processes the buffered requests until it needs I/O, and returns the reason as a
    /// [`Pause`]. This loop performs that I/O, and then resumes the session.
    pub(super) async fn serve(&mut self) -> io::Result<()> {
        // A client may send only a small amount of data before it has logged in.
        let mut login_bytes_left = MAX_LOGIN_BYTES;
        loop {
            let (input, output) = self.wire.parts();
            let (used, pause) = self.session.process(input, output);
            self.wire.consume(used);
            self.wire.requests += std::mem::take(&mut self.session.requests);
            login_bytes_left = login_bytes_left.saturating_sub(used);

            match pause {
                Pause::Output => self.flush_all().await?,
                Pause::Async(requests) => self.run(&requests).await?,
                Pause::Exec(transaction) => self.run(&transaction.requests).await?,
                Pause::End => return self.flush_all().await,
                Pause::Input if self.session.pipeline.is_empty() => {
                    self.wire.flush().await?;
                    let is_authenticated = self.wire.context.is_authenticated();
                    let limit = if is_authenticated { MAX_BYTES } else { login_bytes_left };
                    if self.wire.read_more(limit).await? == Reading::Closed {
                        return Ok(());
                    }
                }
                // Earlier requests are still waiting for the store, so wait for one of their
                // responses or for more input, whichever comes first.
                Pause::Input => {
                    match self.wire.wait_or_read(self.session.pipeline.next(), MAX_BYTES).await? {
                        Event::Response(response) => self.respond(response?),
                        Event::Input => {}
                        Event::Closed => return self.flush_all().await,
                    }
                }
            }
        }
    }

    /// Executes requests in order. Those that need the store are left waiting in the pipeline.
    async fn run(&mut self, mut requests: &[u8]) -> io::Result<()> {
        while let Some((command, length)) = parse(requests) {
            let (request, rest) = requests.split_at(length);
            requests = rest;
            if let Some(command) = self.session.try_execute(command, &mut self.wire.output) {
                self.start(&command, request).await?;
            }
            if self.wire.output.len() >= FLUSH_THRESHOLD {
                self.flush_all().await?;
            }
        }
        Ok(())
    }

    /// Adds `command`, whose text is `request`, to the pipeline.
    async fn start(&mut self, command: &AsyncCommand<'_>, request: &[u8]) -> io::Result<()> {
        // A turn covers one name, so a command with several runs alone.
        let name = command.only_name();
        if name.is_none() || !self.session.pipeline.reserve(&self.wire, request.len()) {
            self.drain().await?;
        }

        let Session { pipeline, shared, version, .. } = &mut self.session;
        let ids = shared.ids.clone();
        let version = *version;
        let text = request.to_vec();
        let run = move |turn| async move {
            match parse(&text) {
                Some((Command::Async(command), _)) => command.run(&ids, &turn, version).await,
                _ => unreachable!("the request has been parsed before"),
            }
        };

        match pipeline.start(&mut self.wire, name.unwrap_or_default(), request.len(), run) {
            Some(response) => self.respond(response),
            None if name.is_none() => self.drain().await?,
            None => {}
        }
        Ok(())
    }

    /// Writes the reply to the oldest request that has none.
    fn respond(&mut self, response: Response) {
        self.wire.insert(|output| match response {
            Ok(reply) => output.extend(reply),
            Err(error) => self.session.fail(output, &error),
        });
    }

    /// Waits for all requests in the pipeline.
    async fn drain(&mut self) -> io::Result<()> {
        while !self.session.pipeline.is_empty() {
            let response = self.wire.wait(self.session.pipeline.next()).await??;
            self.respond(response);
        }
        Ok(())
    }

    /// Sends the replies to all requests so far.
    async fn flush_all(&mut self) -> io::Result<()> {
        self.drain().await?;
        self.wire.flush().await
    }
}

/// Returns the first command of `requests`, which have been validated, and its length.
fn parse(requests: &[u8]) -> Option<(Command<'_>, usize)> {
    let (arguments, length) = Arguments::read(requests).ok()??;
    Some((Command::read(arguments).ok()?, length))
}
