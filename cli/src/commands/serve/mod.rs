//! `lseq serve`

mod announce;
mod arguments;
mod system;
mod values;

use std::path::Path;
use std::{fs, io};

use lamport_seq::__private::admin::Creation;
use lamport_seq::store::WatermarkKind;
use lamport_seq::{Catalog, Definition, Error, SequenceName, StopCause};
use lamport_seq_serve::{Server, View};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use tokio::sync::oneshot;

use self::announce::announce;
pub(crate) use self::arguments::Args;
use self::system::{ExitOnSignal, notify, raise_descriptor_limit};
use super::Context;
use crate::connection::{Connection, IfMissing};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::history::History;
use crate::signals::Signals;
use crate::{logging, status_line};

impl Args {
    /// Validates the options, connects to the store, creates the sequences in `--create`, and
    /// serves until a signal stops the server.
    pub(super) fn run(&self, context: &Context) -> anyhow::Result<Exit> {
        // Install this first: startup can block, and SIGHUP must never terminate the server.
        let hangups = Signals::new(&[SIGHUP])?;

        let timeout = context.timeout()?;
        let file = Self::from_config(context.config()?, context.tables()?)?;
        let password = self.password(&file, context.config()?, timeout)?;
        let mut options = self.options(&file, password.text.clone());
        // Reject invalid options before anything is created.
        self.server_config(&file, options.clone(), &password).check().map_err(to_failure)?;
        raise_descriptor_limit(options.connections);

        let to_create = self.created(&file);
        check_names(to_create, &options.views).map_err(to_failure)?;

        // Unlike other commands, the server logs at info level by default.
        let defaults = logging::directives(context.verbose.max(1));
        let log = if context.printer.is_quiet() { "error" } else { defaults };
        logging::start(log, context.printer, logging::Process::Server)?;

        context.require_named_store()?;
        let runner = context.runner(timeout)?;
        let history = self.history(&file).map(History::start).transpose()?;
        options.history = history.map(|history| history.recorder);
        let starting = ExitOnSignal::new(&[SIGINT, SIGTERM])?;
        let connection = Connection::when_up(
            runner,
            context.settings()?,
            IfMissing::create_if(!to_create.is_empty()),
        )?;
        create_watermark_directory(&connection);

        // Build the configuration again, because `options` now includes the history recorder.
        let config = self.server_config(&file, options.clone(), &password);
        let bound = connection.wait(Server::bind_with(connection.store.clone(), config));
        let server = bound.map_err(to_failure)?;
        create(&connection, to_create)?;

        let signals = Signals::new(&[SIGINT, SIGTERM])?;
        drop(starting);
        // An idle server keeps nobody waiting.
        status_line::stop();
        // Clients need the server even if a log collector has died or its disk is full.
        if let Err(error) = announce(context.printer, &server, &options, to_create) {
            let error = format!("{:#}", anyhow::Error::from(error));
            tracing::warn!(error, "cannot print the addresses; the server keeps running");
        }
        Ok(connection.wait(until_stopped(server, signals, hangups)))
    }
}

/// Creates the host's watermark directory, so that `lseq recover` does not report it as missing on
/// a host that has reserved nothing yet.
fn create_watermark_directory(connection: &Connection) {
    for origin in connection.store.watermark_origins() {
        let directory = &origin.location;
        let path = Path::new(&**directory);
        if origin.kind != WatermarkKind::Host || path.exists() {
            continue;
        }

        match (fs::create_dir_all(path), origin.is_required) {
            (Ok(()), true) => tracing::warn!(
                %directory,
                hint = "unless this host is new, check the path and that its volume is mounted",
                "created the watermark directory, so this host has no record of earlier reservations"
            ),
            (Err(error), true) => tracing::warn!(
                %directory,
                %error,
                hint = "make the directory writable, or choose another with `--watermark-dir`",
                "cannot create the watermark directory, so reservations will fail"
            ),
            // The first reservation reports a default directory that cannot be used.
            (_, false) => {}
        }
    }
}

/// Creates the sequences that do not exist, with one wait for the disks.
fn create(connection: &Connection, names: &[SequenceName]) -> Result<(), Error> {
    // Confirming that a row is missing can take half of the timeout, so each name gets its own.
    let catalog = Catalog::new(&connection.store).timeout(connection.timeout());
    let creation =
        Creation { definition: Definition::default(), is_per_key: false, may_exist: false };
    connection.wait(creation.create_each(&catalog, names, &accept_existing))
}

/// Accepts the error for a sequence that exists, whatever its definition. One that was lost does
/// not prevent startup: the server refuses it until it is recovered, and serves the others (S20).
fn accept_existing(error: Error) -> Result<(), Error> {
    match error {
        Error::AlreadyExists { .. } => Ok(()),
        Error::Stopped(stop)
            if matches!(
                stop.cause,
                StopCause::Missing
                    | StopCause::RolledBack { .. }
                    | StopCause::Recreated { .. }
                    | StopCause::KeyRolledBack { .. }
                    | StopCause::AwaitingRecovery
            ) =>
        {
            let sequence = &stop.sequence;
            tracing::warn!(%sequence, error = %stop, hint = stop.hint(), "not ready yet");
            Ok(())
        }
        error => Err(error),
    }
}

/// Rejects creating a sequence with the name of a view, which would make the next start fail.
fn check_names(created: &[SequenceName], views: &[View]) -> Result<(), lamport_seq_serve::Error> {
    match views.iter().find(|view| created.contains(&view.name)) {
        Some(View { name, sequence, .. }) => Err(lamport_seq_serve::Error::Option(format!(
            "`{name}` cannot be both a new sequence and a view of `{sequence}`; rename the view"
        ))),
        None => Ok(()),
    }
}

/// Serves until a graceful shutdown completes or a second termination signal arrives.
///
/// Also reloads the credentials on SIGHUP, and reports the server's state to systemd.
async fn until_stopped(server: Server, mut signals: Signals, mut hangups: Signals) -> Exit {
    let credentials = server.reload_handle();
    let reload = async move {
        loop {
            hangups.next().await;
            tracing::info!("received SIGHUP; checking the password and certificate files");
            credentials.reload();
        }
    };

    // Dropping `stop` begins the graceful shutdown. `reload` never completes, and is in the
    // `select!` only so that it runs until then.
    let (stop, stopped) = oneshot::channel::<()>();
    let running = server.run(async {
        tokio::select! {
            _ = stopped => {}
            () = reload => {}
        }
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

/// Adds an exit code and a hint to an error from configuring or starting the server.
fn to_failure(error: lamport_seq_serve::Error) -> Failure {
    use lamport_seq_serve::Error as Cause;
    let message = error.to_string();
    match error {
        Cause::NoPassword(_) => Failure::usage(message).hint(
            "set one with --password-file FILE, or disable authentication with --no-password",
        ),
        Cause::NoTls(_) => Failure::usage(message).hint(
            "set one with --tls-cert FILE and --tls-key FILE, or pass --no-tls if you trust the \
             network",
        ),
        Cause::Listen { address, source } => {
            let hint = match source.kind() {
                io::ErrorKind::AddrInUse => {
                    "check for another server on this port, or use port 0 to pick a free one"
                        .to_owned()
                }
                io::ErrorKind::PermissionDenied => {
                    format!(
                        "port {} requires elevated privileges; use a port above 1023",
                        address.port()
                    )
                }
                _ => "use an address of this machine, or 0.0.0.0 for all interfaces".to_owned(),
            };
            Failure::refused(message).source(source).hint(hint)
        }
        Cause::Tls { .. } => Failure::usage(message)
            .hint("--tls-cert and --tls-key must be a matching pair of PEM files"),
        _ => Failure::usage(message).hint("see `lseq serve --help` for the accepted values"),
    }
}
