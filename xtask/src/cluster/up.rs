//! `cluster up`: stops leftover nodes, starts new ones and waits until they are ready.

use std::net::{SocketAddr, TcpListener};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};

use super::backend::{Backend, BackendKind};
use super::open_backend;
use super::ready::{self, NotReady};
use super::spec::{CQL_PORT, ClusterSpec, STORAGE_PORT, SUPERUSER};
use crate::interrupt::CleanupGuard;
use crate::lock::Lock;
use crate::{out, paths};

/// Three nodes take 20 to 30 s on two idle cores.
pub(crate) const READY_TIMEOUT: Duration = Duration::from_secs(240);
/// How long an existing cluster has to pass the readiness checks before it is replaced.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(10);

/// Starts a cluster, unless a healthy one with the same configuration is running.
pub(crate) fn up(spec: &ClusterSpec) -> anyhow::Result<()> {
    let started = Instant::now();
    let _lock = Lock::take(&paths::cluster_dir())?;
    let nodes: Vec<u8> = spec.numbers().collect();
    let backend = open_backend(spec.kind)?;

    if is_up(backend.as_ref(), spec, &nodes) {
        out::note(format_args!("already up and healthy: {spec}"));
        print_how_to_connect(spec);
        return Ok(());
    }

    clear_leftovers()?;
    check_ports(spec)?;

    out::note(format_args!("starting {spec}"));
    spec.save()?;
    let ready = backend
        .start_fresh(spec)
        .and_then(|()| ready::wait(backend.as_ref(), spec, &nodes, READY_TIMEOUT));
    if let Err(error) = ready {
        print_failed_node_log(backend.as_ref(), &error);
        // Stop the partially started cluster, but keep its logs.
        stop(backend.as_ref())?;
        return Err(error.context("the cluster did not start and has been stopped"));
    }

    out::note(format_args!("ready after {:.0} s: {spec}", started.elapsed().as_secs_f64()));
    print_how_to_connect(spec);
    Ok(())
}

fn is_up(backend: &dyn Backend, spec: &ClusterSpec, nodes: &[u8]) -> bool {
    ClusterSpec::load().is_ok_and(|running| running.as_ref() == Some(spec))
        && ready::wait(backend, spec, nodes, HEALTH_TIMEOUT).is_ok()
}

/// Stops all nodes recorded by an earlier run, and returns their count.
pub(crate) fn clear_leftovers() -> anyhow::Result<usize> {
    let _cleaning = CleanupGuard::start();
    let mut stopped = 0;
    match ClusterSpec::load() {
        Ok(Some(ClusterSpec { kind: BackendKind::Docker, .. })) => {
            match open_backend(BackendKind::Docker) {
                Ok(docker) => stopped += stop(docker.as_ref())?,
                // Without a running engine there are no containers to stop.
                Err(error) => out::note(format_args!("skipping container cleanup: {error:#}")),
            }
        }
        Ok(_) => {}
        Err(error) => out::note(format_args!("ignoring the state file: {error:#}")),
    }
    // Local nodes have their own PID files, so they are found even without the state file.
    stopped += stop(&*open_backend(BackendKind::Maven)?)?;
    Ok(stopped)
}

fn stop(backend: &dyn Backend) -> anyhow::Result<usize> {
    let _cleaning = CleanupGuard::start();
    let stopped = backend.stop_all()?;
    if stopped > 0 {
        out::note(format_args!("stopped {stopped} running node(s)"));
    }
    ClusterSpec::forget()?;
    Ok(stopped)
}

/// Prints the end of the log of the node that caused `error`.
pub(crate) fn print_failed_node_log(backend: &dyn Backend, error: &anyhow::Error) {
    if let Some(NotReady { node, .. }) = error.downcast_ref() {
        out::note(format_args!("--- end of the log of node {node}"));
        out::note(format_args!("{}", backend.log_tail(*node)));
    }
}

/// Fails early if another process uses one of the cluster's ports.
pub(crate) fn check_ports(spec: &ClusterSpec) -> anyhow::Result<()> {
    let ports: &[u16] = match spec.kind {
        BackendKind::Docker => &[CQL_PORT],
        BackendKind::Maven => &[CQL_PORT, STORAGE_PORT],
    };
    for node in spec.numbers() {
        for port in ports {
            let address = SocketAddr::new(spec.address(node), *port);
            match TcpListener::bind(address) {
                Ok(_) => {}
                Err(error) if error.kind() == std::io::ErrorKind::AddrInUse => bail!(
                    "{address} is in use by another process; stop it \
                     (`ss -ltnp 'sport = :{port}'` shows it)"
                ),
                Err(error) if error.kind() == std::io::ErrorKind::AddrNotAvailable => bail!(
                    "this machine has no address {}: on macOS, `sudo ifconfig lo0 alias {} up`",
                    address.ip(),
                    address.ip()
                ),
                Err(error) => return Err(error).with_context(|| format!("cannot use {address}")),
            }
        }
    }
    Ok(())
}

fn print_how_to_connect(spec: &ClusterSpec) {
    out::result(format_args!("contact points: {}", spec.contact_points()));
    if spec.auth {
        out::result(format_args!("user {SUPERUSER}, password {SUPERUSER}"));
    }
    if spec.tls {
        out::result(format_args!("certificates in {}", paths::tls_dir().display()));
    }
}
