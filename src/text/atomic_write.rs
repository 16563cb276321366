//! Atomic, durable file writes: readers never see partial contents, even after a crash.
//!
//! A killed process can leave a `.lseq-*.tmp` file in the directory, which is safe to delete.

use std::fs::{File, Permissions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

use tempfile::NamedTempFile;

/// Creates a file with the default permissions for the umask. Fails if `path` already exists.
pub fn create(path: &Path, contents: &str) -> io::Result<()> {
    create_with(path, |file| file.write_all(contents.as_bytes()))
}

/// Like [`create`], for contents that `write` produces piece by piece.
pub fn create_with<T, E: From<io::Error>>(
    path: &Path,
    write: impl FnOnce(&mut File) -> Result<T, E>,
) -> Result<T, E> {
    let (file, output) = stage(path, None, write)?;
    file.persist_noclobber(path).map_err(io::Error::from)?;
    sync_directory(path)?;
    Ok(output)
}

/// Creates or replaces a regular file, keeping its permissions and following symbolic links.
pub fn replace(path: &Path, contents: &str) -> io::Result<()> {
    let (path, permissions) = match path.metadata() {
        Ok(metadata) if metadata.is_file() => (path.canonicalize()?, Some(metadata.permissions())),
        Ok(_) => return Err(io::Error::other("not a regular file")),
        Err(error) if error.kind() == ErrorKind::NotFound => (path.to_owned(), None),
        Err(error) => return Err(error),
    };

    let (file, ()) = stage(&path, permissions, |file| file.write_all(contents.as_bytes()))?;
    file.persist(&path)?;
    sync_directory(&path)
}

/// Writes a temporary file next to `path`, because a rename cannot cross file systems.
fn stage<T, E: From<io::Error>>(
    path: &Path,
    permissions: Option<Permissions>,
    write: impl FnOnce(&mut File) -> Result<T, E>,
) -> Result<(NamedTempFile, T), E> {
    // `tempfile` defaults to 0600, which would hide the file from readers such as node_exporter.
    let mode = permissions.as_ref().map_or(0o666, Permissions::mode);
    let mut file = tempfile::Builder::new()
        .prefix(".lseq-")
        .suffix(".tmp")
        .make_in(directory(path), |path| {
            File::options().write(true).create_new(true).mode(mode).open(path)
        })?;
    if let Some(permissions) = permissions {
        // Restore any bits that the umask cleared.
        file.as_file().set_permissions(permissions)?;
    }

    let output = write(file.as_file_mut())?;
    file.as_file().sync_all()?;
    Ok((file, output))
}

/// Makes the rename durable, unless the directory is write-only or its file system cannot sync it.
fn sync_directory(path: &Path) -> io::Result<()> {
    let synced = File::open(directory(path)).and_then(|directory| directory.sync_all());
    let Err(error) = synced else { return Ok(()) };
    match error.kind() {
        ErrorKind::PermissionDenied | ErrorKind::InvalidInput | ErrorKind::Unsupported => Ok(()),
        _ => Err(error),
    }
}

fn directory(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn mode(path: &Path) -> u32 {
        path.metadata().unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn create_uses_default_permissions_and_never_overwrites() {
        let directory = tempfile::tempdir().unwrap();
        let [file, reference] = ["file", "reference"].map(|name| directory.path().join(name));
        fs::write(&reference, "").unwrap();
        create(&file, "first").unwrap();
        assert_eq!(mode(&file), mode(&reference));
        assert_eq!(create(&file, "second").unwrap_err().kind(), ErrorKind::AlreadyExists);
        assert_eq!(fs::read_to_string(&file).unwrap(), "first");
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 2, "a temporary file was left");
    }

    #[test]
    fn replace_keeps_permissions_and_symbolic_links() {
        let directory = tempfile::tempdir().unwrap();
        let [file, link] = ["file", "link"].map(|name| directory.path().join(name));
        replace(&file, "first").unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o660)).unwrap();
        std::os::unix::fs::symlink(&file, &link).unwrap();
        let reader = File::open(&file).unwrap();
        replace(&link, "second").unwrap();
        assert_eq!(io::read_to_string(reader).unwrap(), "first");
        assert_eq!(fs::read_to_string(&file).unwrap(), "second");
        assert_eq!(mode(&file), 0o660);
        assert!(link.is_symlink());
        assert_eq!(replace(directory.path(), "").unwrap_err().to_string(), "not a regular file");
    }
}
