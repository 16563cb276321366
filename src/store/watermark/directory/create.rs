//! Creates files and directories that the users of their parent directory can write.
//!
//! An operator may run a command as root or another user in the directory of a service.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

use super::call::if_exists;

/// Creates a directory and its missing ancestors.
pub(super) fn directories(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    if let Some(parent) = path.parent() {
        directories(parent)?;
    }

    match system::directory(path) {
        // Another process has created it meanwhile.
        Err(_) if path.is_dir() => Ok(()),
        result => result,
    }
}

/// Opens a file for appending, and creates it if necessary.
pub(super) fn open(path: &Path) -> io::Result<File> {
    if let Some(file) = if_exists(system::open(path))? {
        return Ok(file);
    }
    match system::file(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => system::open(path),
        result => result,
    }
}

/// Creates an empty file in place of any that exists.
pub(super) fn replace(path: &Path) -> io::Result<File> {
    if_exists(fs::remove_file(path))?;
    system::file(path)
}

/// Creates an empty file unless it exists, in which case it is not opened.
#[cfg(feature = "sqlite")]
pub(super) fn if_missing(path: &Path) -> io::Result<()> {
    match system::file(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        result => result.map(drop),
    }
}

/// Makes the entries of a directory durable.
pub(super) fn sync_directory(path: &Path) -> io::Result<()> {
    use ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem};
    match File::open(path).and_then(|directory| directory.sync_all()) {
        // An ancestor may be unreadable, and some file systems cannot sync directories.
        Err(error)
            if matches!(error.kind(), PermissionDenied | InvalidInput | ReadOnlyFilesystem) =>
        {
            Ok(())
        }
        result => result,
    }
}

/// Works on descriptors, so that no symbolic link can redirect a change of owner.
#[cfg(unix)]
mod system {
    use std::ffi::OsStr;
    use std::fs::{File, Metadata, Permissions};
    use std::io::{self, ErrorKind};
    use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
    use std::path::Path;

    use rustix::fs::{AtFlags, Mode, OFlags, mkdirat, openat, unlinkat};

    const ROOT: u32 = 0;
    const STICKY: u32 = 0o1000;
    const GROUP_WRITE: u32 = 0o020;
    const OTHER_WRITE: u32 = 0o002;

    const DIRECTORY: OFlags = OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);
    const FILE: OFlags =
        OFlags::RDWR.union(OFlags::APPEND).union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

    pub(super) fn open(path: &Path) -> io::Result<File> {
        Ok(rustix::fs::open(path, FILE, Mode::empty())?.into())
    }

    pub(super) fn file(path: &Path) -> io::Result<File> {
        let (parent, name) = open_parent(path)?;
        let flags = FILE | OFlags::CREATE | OFlags::EXCL;
        let file = openat(&parent, name, flags, Mode::from_raw_mode(0o666))?.into();
        inherit(&file, &parent).inspect_err(|_| _ = unlinkat(&parent, name, AtFlags::empty()))?;
        Ok(file)
    }

    pub(super) fn directory(path: &Path) -> io::Result<()> {
        let (parent, name) = open_parent(path)?;
        mkdirat(&parent, name, Mode::from_raw_mode(0o777))?;
        let created = openat(&parent, name, DIRECTORY | OFlags::NOFOLLOW, Mode::empty())?.into();
        inherit(&created, &parent).inspect_err(|_| _ = unlinkat(&parent, name, AtFlags::REMOVEDIR))
    }

    fn open_parent(path: &Path) -> io::Result<(File, &OsStr)> {
        let (parent, name) = path.parent().zip(path.file_name()).ok_or(ErrorKind::InvalidInput)?;
        Ok((rustix::fs::open(parent, DIRECTORY, Mode::empty())?.into(), name))
    }

    /// Keeps a new file or directory writable for the users of its `parent` directory, because an
    /// operator may run a command as another user than the service that owns it.
    ///
    /// Root gives the entry to the parent's owner. If the parent is shared, which means that its
    /// group or everyone can write it, the entry gets the same write permissions.
    fn inherit(entry: &File, parent: &File) -> io::Result<()> {
        let created = entry.metadata()?;
        let parent = parent.metadata()?;
        let write_bits = parent.mode() & (GROUP_WRITE | OTHER_WRITE);
        let is_shared = write_bits != 0;

        match (created.uid(), parent.uid()) {
            // In a directory such as `/tmp`, entries are meant to be private.
            (user, owner) if user == owner && parent.mode() & STICKY != 0 => return Ok(()),
            // The owner is already right, but a service may rely on the parent's group.
            (ROOT, ROOT) => {}
            // Root owns the parent, and can write the entry in any case.
            (_, ROOT) => return Ok(()),
            (ROOT, owner) => {
                let given = fchown(entry, Some(owner), Some(parent.gid()));

                // In a shared directory, the permissions below can make up for a failure.
                if !is_shared && let Err(error) = given {
                    let message = format!("cannot give a new file to user {owner}: {error}");
                    return Err(io::Error::new(error.kind(), message));
                }
            }
            _ => {}
        }

        // The permissions of the parent's group must not be granted to any other group.
        if write_bits == GROUP_WRITE && fchown(entry, None, Some(parent.gid())).is_err() {
            return Ok(());
        }
        grant_access(entry, &created, write_bits);
        Ok(())
    }

    /// Lets the classes of users in `write_bits` read and write an entry, and enter a directory.
    fn grant_access(entry: &File, metadata: &Metadata, write_bits: u32) {
        // Each write bit lies between the read and execute bits of its class.
        let read_bits = write_bits << 1;
        let execute_bits = if metadata.is_dir() { write_bits >> 1 } else { 0 };

        let mode = metadata.mode() | read_bits | write_bits | execute_bits;
        if mode != metadata.mode() {
            // Some file systems have fixed permissions.
            _ = entry.set_permissions(Permissions::from_mode(mode));
        }
    }
}

#[cfg(not(unix))]
mod system {
    use std::fs::{self, File};
    use std::io;
    use std::path::Path;

    pub(super) fn open(path: &Path) -> io::Result<File> {
        File::options().read(true).append(true).open(path)
    }

    pub(super) fn file(path: &Path) -> io::Result<File> {
        File::options().read(true).append(true).create_new(true).open(path)
    }

    pub(super) fn directory(path: &Path) -> io::Result<()> {
        fs::create_dir(path)
    }
}
