//! `lseq serve`

mod announce;
mod arguments;
mod system;
mod values;

use std::io;

use lamport_seq::SequenceName;
use lamport_seq_serve::{Options, Server, View};
use signal_hook::consts::{SIGINT, SIGTERM};
use tokio::sync::oneshot;

use self::announce::announce;
pub(crate) use self::arguments::Args;
use self::system::notify;
use super::Context;
use crate::client::Client;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::history::History;
use crate::logging;
use crate::signals::Signals;

impl Args {
    pub(super) fn run(&self, context: &Context) -> anyhow::Result<Exit> {
        let patience = context.timeout()?;
        let file = Self::of_file(context.file()?)?;
        let mut options = self.options(&file, patience)?;
        options.check().map_err(explain)?;
        let created = self.created(&file);
        check_names(created, &options.views).map_err(explain)?;
        if is_overheard(&options) {
            context.printer.warning(
                "Redis and HTTP clients on other machines send the password as plain text: --tls-cert and --tls-key encrypt it",
            );
        }
        // A server has nobody else to tell how it fares.
        let usual = logging::directives(context.verbose.max(1));
        let log = if context.printer.is_quiet() { "error" } else { usual };
        logging::start(log, context.printer)?;
        let runner = context.runner(patience)?;
        let history = self.history(&file).map(History::start).transpose()?;
        options.history = history.map(|history| history.recorder);
        let client = Client::on(runner, context.settings()?, !created.is_empty())?;
        let bound = client.wait(Server::bind(client.store.clone(), options.clone()));
        let server = bound.map_err(explain)?;
        created.iter().try_for_each(|name| client.create_if_missing(name))?;
        let signals = Signals::new(&[SIGINT, SIGTERM]).map_err(|error| {
            Failure::refused("can't wait for signals, and would not end in order").source(error)
        })?;
        announce(context.printer, &server, &options, created)?;
        Ok(client.wait(until_stopped(server, signals)))
    }
}

/// Whether the password goes over a network as it is. PostgreSQL clients only prove that they know it.
fn is_overheard(options: &Options) -> bool {
    let mut addresses = [options.redis, options.http].into_iter().flatten();
    let is_plain = options.password.is_some() && options.tls.is_none();
    is_plain && addresses.any(|address| !address.ip().is_loopback())
}

/// Refuses to create a sequence that has the name of a view: the next start would refuse the view.
fn check_names(created: &[SequenceName], views: &[View]) -> Result<(), lamport_seq_serve::Error> {
    match views.iter().find(|view| created.contains(&view.name)) {
        Some(View { name, sequence, .. }) => Err(lamport_seq_serve::Error::Option(format!(
            "`{name}` is to be created as a sequence, and can't be a view of `{sequence}` too: give the view a name of its own"
        ))),
        None => Ok(()),
    }
}

/// Serves until a signal has come and all connections have ended, or until a second signal.
async fn until_stopped(server: Server, mut signals: Signals) -> Exit {
    let (stop, stopped) = oneshot::channel::<()>();
    let running = server.run(async {
        let _ = stopped.await;
    });
    tokio::pin!(running);
    notify("READY=1");
    tokio::select! {
        () = &mut running => return Exit::Done,
        _ = signals.next() => {}
    }
    notify("STOPPING=1");
    drop(stop);
    tokio::select! {
        () = &mut running => Exit::Done,
        _ = signals.next() => Exit::Unknown,
    }
}

fn explain(error: lamport_seq_serve::Error) -> Failure {
    use lamport_seq_serve::Error as Cause;
    let message = error.to_string();
    match error {
        Cause::NoPassword(_) => Failure::usage(message)
            .hint("--password-file FILE asks clients for one; --no-password answers everybody"),
        Cause::Listen { address, source } => {
            let hint = match source.kind() {
                io::ErrorKind::AddrInUse => {
                    "is another server there already? port 0 finds a free one".to_owned()
                }
                io::ErrorKind::PermissionDenied => {
                    format!(
                        "port {} needs rights that this user doesn't have: take one above 1023",
                        address.port()
                    )
                }
                _ => {
                    "an address is one of this machine's own, or 0.0.0.0 for all of them".to_owned()
                }
            };
            Failure::refused(message).source(source).hint(hint)
        }
        Cause::Tls { .. } => Failure::usage(message)
            .hint("--tls-cert and --tls-key name PEM files that belong together"),
        _ => Failure::usage(message).hint("`lseq serve --help` says what each option takes"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_password_that_crosses_a_network_as_it_is_is_overheard() {
        let redis = |address: &str, password: Option<&str>| Options {
            redis: address.parse().ok(),
            password: password.map(str::to_owned),
            ..Options::default()
        };
        assert!(is_overheard(&redis("0.0.0.0:7379", Some("secret"))));
        assert!(!is_overheard(&redis("0.0.0.0:7379", None)));
        assert!(!is_overheard(&redis("127.0.0.1:7379", Some("secret"))));
        let proven = Options { postgres: "0.0.0.0:7432".parse().ok(), ..redis("", Some("secret")) };
        assert!(!is_overheard(&proven));
    }
}
