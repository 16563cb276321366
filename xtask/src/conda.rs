//! Installs programs from conda-forge, one directory per version.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;

use crate::{exec, out, paths};

/// Allows for downloading about 100 MB.
const TIMEOUT: Duration = Duration::from_mins(15);
const VERSION_TIMEOUT: Duration = Duration::from_secs(20);
/// Supported installers, in order of preference.
const INSTALLERS: [&str; 3] = ["micromamba", "mamba", "conda"];

/// Installs `packages`, such as `postgresql=18.6`, into a directory under `parent` that is named
/// after the first one. Returns that directory.
pub(crate) fn install(parent: &Path, packages: &[&str]) -> anyhow::Result<PathBuf> {
    let name = packages.first().context("no package")?.replace('=', "-");
    // Conda environments cannot be renamed into place, so a marker file records completion.
    let dir = parent.join(&name);
    let done = parent.join(format!("{name}.installed"));
    if done.exists() {
        return Ok(dir);
    }
    let installer = installer()?;
    out::note(format_args!("installing {} with {installer}", packages.join(" ")));
    paths::make_empty(&dir)?;
    let mut create = Command::new(installer);
    create.args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge"]);
    create.arg("--prefix").arg(&dir).args(packages);
    exec::capture(&mut create, TIMEOUT).with_context(|| format!("cannot install {name}"))?;
    paths::write_atomically(&done, "")?;
    Ok(dir)
}

/// Returns the first available installer.
pub(crate) fn installer() -> anyhow::Result<&'static str> {
    let succeeds =
        |name: &&str| exec::capture(Command::new(name).arg("--version"), VERSION_TIMEOUT).is_ok();
    INSTALLERS
        .into_iter()
        .find(succeeds)
        .context("no conda installer found; install micromamba, mamba or conda")
}
