//! Rejects mounts on which SQLite's locking is unsafe (S16). Only Linux and Android can be checked.

use std::path::Path;

use crate::store::StoreError;
#[cfg(any(target_os = "linux", target_os = "android"))]
use crate::store::refused;

/// Refuses a path on a file system that other machines may write to as well.
///
/// The WAL index lives in memory shared by the processes of one machine, and locks are only as
/// reliable as the file system. Two machines could each assume exclusive access.
#[cfg(any(target_os = "linux", target_os = "android"))]
pub(super) fn refuse_network(path: &Path) -> Result<(), StoreError> {
    let found = rustix::fs::statfs(path).map_err(|error| {
        refused(format!("cannot determine the file system of {}", path.display()))
            .with_source(error)
    })?;

    // The field's width depends on the architecture, but magic numbers have 32 bits.
    let [a, b, c, d, ..] = found.f_type.to_le_bytes();
    match shared_file_system(u32::from_le_bytes([a, b, c, d])) {
        Some(kind) => Err(refused(format!(
            "{} is on {kind}, which other machines may write to as well",
            path.display()
        ))
        .with_hint(
            "put the file on a local disk; for several machines, use a cluster: \
             `cassandra://HOST/KEYSPACE`",
        )),
        None => Ok(()),
    }
}

/// Refuses a file that is bind-mounted individually, as with `docker run -v ids.db:/ids.db`.
///
/// SQLite keeps the WAL in the file's directory, so processes on each side of the mount would write
/// one database through separate logs.
#[cfg(any(target_os = "linux", target_os = "android"))]
pub(super) fn refuse_mounted_file(path: &Path, directory: &Path) -> Result<(), StoreError> {
    use rustix::fs::{AtFlags, CWD, StatxFlags, statx};

    let mount = |path| {
        let found = statx(CWD, path, AtFlags::empty(), StatxFlags::MNT_ID).ok()?;
        // Kernels before 5.8 do not report the mount ID.
        let is_supported = found.stx_mask & StatxFlags::MNT_ID.bits() != 0;
        is_supported.then_some(found.stx_mnt_id)
    };
    if mount(path) == mount(directory) {
        return Ok(());
    }

    Err(refused(format!(
        "{} is mounted as a single file, so its write-ahead log would not be shared",
        path.display()
    ))
    .with_hint("mount the containing directory instead"))
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
pub(super) fn refuse_network(_: &Path) -> Result<(), StoreError> {
    Ok(())
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
pub(super) fn refuse_mounted_file(_: &Path, _: &Path) -> Result<(), StoreError> {
    Ok(())
}

/// Returns the name of a network, cluster or VM-shared file system from its statfs(2) `f_type`.
/// FUSE is included because a local FUSE mount cannot be distinguished from a remote one.
#[cfg(any(target_os = "linux", target_os = "android", test))]
fn shared_file_system(f_type: u32) -> Option<&'static str> {
    Some(match f_type {
        0x0000_6969 => "NFS",
        0x0000_517b | 0xfe53_4d42 | 0xff53_4d42 => "SMB/CIFS",
        0x6573_5546 => "FUSE",
        0x0102_1997 => "9p",
        0x0bd0_0bd0 => "Lustre",
        0x00c3_6400 => "CephFS",
        0x5346_414f | 0x6b41_4653 => "AFS",
        0x7375_7245 => "Coda",
        0x0000_564c => "NCP",
        0x0116_1970 => "GFS2",
        0x7461_636f => "OCFS2",
        0x4750_4653 => "GPFS",
        0x1983_0326 => "BeeGFS",
        0xaad7_aaea => "PanFS",
        0x2003_0528 => "OrangeFS",
        0x786f_4256 => "a VirtualBox shared folder",
        0xbacb_acbc => "a VMware shared folder",
        0x7c7c_6673 => "a Parallels shared folder",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s16_distinguishes_shared_from_local_file_systems() {
        for (magic, expected) in
            [(0x6969, "NFS"), (0xff53_4d42, "SMB/CIFS"), (0x6573_5546, "FUSE"), (0x0102_1997, "9p")]
        {
            assert_eq!(shared_file_system(magic), Some(expected));
        }
        // ext4, xfs, btrfs, tmpfs, overlayfs, zfs, f2fs, bcachefs
        for local in [
            0xef53,
            0x5846_5342,
            0x9123_683e,
            0x0102_1994,
            0x794c_7630,
            0x2fc1_2fc1,
            0xf2f5_2010,
            0xca45_1a4e,
        ] {
            assert_eq!(shared_file_system(local), None, "{local:x}");
        }
    }

    #[test]
    fn s16_local_directory_is_accepted() {
        refuse_network(&std::env::temp_dir()).unwrap();
    }
}
