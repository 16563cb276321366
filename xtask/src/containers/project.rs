//! A Compose project with its own volumes and subnet, so that a developer's data is never touched.

use std::process::Command;
use std::time::Duration;

use crate::interrupt::CleanupGuard;
use crate::{exec, out, paths};

/// Names the project, and the image, container and volume of `docker run`.
pub(super) const NAME: &str = "lseq-containers";
pub(super) const SUBNET: &str = "10.213.76";
/// Allows for pulling the images and compiling `lseq`.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// Removes the project's containers, volumes and images when it is created and when it is dropped.
pub(super) struct Project(());

impl Project {
    pub(super) fn new() -> anyhow::Result<Self> {
        remove().map(|()| Self(()))
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        let _cleaning = CleanupGuard::start();
        if let Err(error) = remove() {
            out::note(format_args!("cannot remove the project {NAME}: {error:#}"));
        }
    }
}

fn remove() -> anyhow::Result<()> {
    // Some Docker releases report an error if there is nothing to remove.
    let _ = output(&format!("docker rm --force {NAME}; docker volume rm --force {NAME}"));
    run("docker compose --profile serve --profile bench down --volumes --timeout 0")?;
    // The next run must build the images from its own sources.
    let _ = output(&format!("docker image rm {NAME} {NAME}-init {NAME}-serve {NAME}-bench"));
    Ok(())
}

/// Runs a shell command and shows its output.
pub(super) fn run(line: &str) -> anyhow::Result<()> {
    out::result(format_args!("\n==> {line}"));
    exec::run(&mut shell(line), TIMEOUT)
}

/// Runs a shell command and returns its output, which must be short.
pub(super) fn output(line: &str) -> anyhow::Result<String> {
    exec::capture(&mut shell(line), TIMEOUT)
}

fn shell(line: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-ec", line]).current_dir(paths::workspace());
    // These could point a command at the developer's own stores or files.
    for (name, _) in std::env::vars_os() {
        if ["LSEQ_", "COMPOSE_"].iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            shell.env_remove(name);
        }
    }
    shell.env("COMPOSE_PROJECT_NAME", NAME).env("LSEQ_SUBNET", SUBNET);
    shell
}
