//! A copy of the workspace in which mutations are applied and reverted.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, str};

use anyhow::{Context as _, bail};

use crate::{cargo, paths};

/// The copied sources and their build directory.
pub(super) struct Sources {
    dir: PathBuf,
    target: PathBuf,
}

/// Returns the path of a mutation's patch.
pub(super) fn patch(bug: &str) -> PathBuf {
    dir().join(bug).with_extension("patch")
}

/// Returns the directory of the patches.
pub(super) fn dir() -> PathBuf {
    paths::workspace().join("xtask").join("mutations")
}

impl Sources {
    /// Copies the working tree, except ignored files.
    pub(super) fn copy() -> anyhow::Result<Self> {
        let dir = paths::workspace().join("target").join("mutations");
        let copy = Self { dir: dir.join("sources"), target: dir.join("built") };
        paths::make_empty(&copy.dir)?;
        let list = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
        let files = git(paths::workspace(), list)?;
        for file in files.split('\0').filter(|file| !file.is_empty()) {
            let (from, to) = (paths::workspace().join(file), copy.dir.join(file));
            // Git still lists deleted files until the deletion is staged.
            if from.is_file() {
                fs::create_dir_all(to.parent().unwrap_or(&to))?;
                fs::copy(&from, &to).with_context(|| format!("cannot copy {file}"))?;
            }
        }
        Ok(copy)
    }

    /// Runs `work` with a mutation applied.
    pub(super) fn with<T>(
        &self,
        bug: &str,
        work: impl FnOnce(&Self) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        apply(&self.dir, bug, &[])?;
        let result = work(self);
        apply(&self.dir, bug, &["--reverse"])?;
        result
    }

    /// Returns a Cargo command for the copy.
    pub(super) fn cargo(&self, command: &str) -> Command {
        // Use the dev profile: optimizing a mutant takes longer than catching it.
        let mut cargo = cargo::command(&[command, "--locked"]);
        cargo.current_dir(&self.dir).env("CARGO_TARGET_DIR", &self.target);
        // Each mutant differs from the previous one in a few lines, and nobody debugs it.
        cargo.env("CARGO_INCREMENTAL", "1").env("CARGO_PROFILE_DEV_DEBUG", "false");
        cargo
    }
}

/// Applies a mutation's patch to the sources in `dir`.
pub(super) fn apply(dir: &Path, bug: &str, options: &[&str]) -> anyhow::Result<()> {
    let patch = patch(bug);
    let arguments = ["apply"].iter().chain(options).map(OsStr::new).chain([patch.as_os_str()]);
    git(dir, arguments)
        .with_context(|| format!("{} no longer applies; update it", patch.display()))?;
    Ok(())
}

fn git<S: AsRef<OsStr>>(
    dir: &Path,
    arguments: impl IntoIterator<Item = S>,
) -> anyhow::Result<String> {
    let mut git = Command::new("git");
    git.args(arguments).current_dir(dir);
    // Inside the outer repository, git would silently skip these files as ignored.
    git.env("GIT_CEILING_DIRECTORIES", dir.parent().unwrap_or(dir));
    let output = git.output().context("cannot run git")?;
    if !output.status.success() {
        bail!("git: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(str::from_utf8(&output.stdout)?.to_owned())
}
