//! Path resolution for SQLite and CSV sources.

use std::path::{Path, PathBuf};

use super::Identity;
use crate::error::Error;

/// A regular file whose canonical path is the source's identity.
pub(super) struct SourceFile {
    pub(super) path: PathBuf,
    pub(super) identity: Identity,
}

impl SourceFile {
    /// Resolves the file in the URL `kind:name`.
    pub(super) fn find(kind: &str, name: &str) -> Result<Self, Error> {
        let unusable = || {
            Error::refused(format!("cannot open the source {kind}:{name}"))
                .with_hint(format!("nothing was changed: {kind}:FILE must name an existing file"))
        };
        let path = Path::new(name).canonicalize().map_err(|error| unusable().with_source(error))?;
        // A pipe would block until it has a writer, and cannot be read twice.
        if !path.is_file() {
            return Err(unusable().with_source("not a regular file"));
        }
        let identity =
            path.to_str().ok_or_else(|| unusable().with_source("the path is not valid UTF-8"))?;
        let identity = Identity { kind: kind.to_owned(), identity: identity.to_owned() };
        Ok(Self { path, identity })
    }
}
