//! Workspace paths and file system helpers.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;

/// Returns the workspace root, preferring the value set in `.cargo/config.toml`.
pub(crate) fn workspace() -> &'static Path {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    option_env!("XTASK_WORKSPACE").map_or(package.parent().unwrap_or(package), Path::new)
}

/// Returns the directory for Cassandra's JARs, nodes, certificates and state file.
pub(crate) fn cluster_dir() -> PathBuf {
    workspace().join("target").join("cassandra")
}

/// Returns the directory of the cluster's certificates and keys.
pub(crate) fn tls_dir() -> PathBuf {
    cluster_dir().join("tls")
}

/// Returns the directory of one node's configuration, data and log.
pub(crate) fn node_dir(node: u8) -> PathBuf {
    cluster_dir().join(format!("n{node}"))
}

/// Returns the directory of the SQL servers' binaries and data.
pub(crate) fn databases_dir() -> PathBuf {
    workspace().join("target").join("databases")
}

/// Returns the directory in which client libraries are installed and run.
pub(crate) fn clients_dir() -> PathBuf {
    workspace().join("target").join("clients")
}

/// Returns the source directory of the client test programs.
pub(crate) fn clients_source() -> PathBuf {
    workspace().join("xtask").join("clients")
}

/// Parses an argument that names a file, and returns its absolute path.
pub(crate) fn existing_file(text: &str) -> anyhow::Result<PathBuf> {
    anyhow::ensure!(Path::new(text).is_file(), "no such file");
    Ok(std::path::absolute(text)?)
}

/// Creates an empty directory, removing any existing contents.
pub(crate) fn make_empty(dir: &Path) -> anyhow::Result<()> {
    if dir.exists() {
        fs::remove_dir_all(dir).with_context(|| format!("cannot empty {}", dir.display()))?;
    }
    fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))
}

/// Replaces a file atomically.
pub(crate) fn write_atomically(file: &Path, text: &str) -> anyhow::Result<()> {
    let temporary = file.with_extension("draft");
    fs::write(&temporary, text)
        .and_then(|()| fs::rename(&temporary, file))
        .with_context(|| format!("cannot write {}", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workspace_is_the_parent_of_this_package() {
        let package = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap());
        assert_eq!(Some(workspace()), package.parent());
    }
}
