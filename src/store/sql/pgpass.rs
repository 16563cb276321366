//! Diagnoses unusable PostgreSQL password files.

use std::env;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::PathBuf;

use crate::text::shell_word;

const BYTE_ORDER_MARK: [u8; 3] = *b"\xef\xbb\xbf";
/// The permission bits of a file's group and of all other users.
#[cfg(unix)]
const GROUP_AND_OTHERS: u32 = 0o077;

/// Explains why the driver ignored `PGPASSFILE` or `~/.pgpass`. The driver itself only logs the
/// reason.
pub fn problem() -> Option<String> {
    // This variable takes precedence, so the file is not the cause.
    if env::var_os("PGPASSWORD").is_some() {
        return None;
    }

    let file = match env::var_os("PGPASSFILE") {
        Some(file) => PathBuf::from(file),
        None => env::home_dir().map(|home| home.join(".pgpass")).filter(|file| file.exists())?,
    };
    let shown = file.display();
    let metadata = match fs::metadata(&file) {
        Ok(metadata) => metadata,
        Err(error) => {
            return Some(format!("cannot read PGPASSFILE {shown}: {error}"));
        }
    };

    #[cfg(unix)]
    if std::os::unix::fs::PermissionsExt::mode(&metadata.permissions()) & GROUP_AND_OTHERS != 0 {
        let word = shell_word(&file.to_string_lossy());
        return Some(format!(
            "{shown} is ignored because other users can access it: run `chmod 600 {word}`"
        ));
    }

    let mut prefix = [0; 3];
    File::open(&file).and_then(|mut file| file.read_exact(&mut prefix)).ok()?;
    if prefix == BYTE_ORDER_MARK {
        return Some(format!(
            "{shown} starts with a byte-order mark, so its first line never matches: remove the \
             mark"
        ));
    }
    None
}
