//! Resolves the relative paths of a configuration file, so that it means the same in every working
//! directory.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use crate::error::{Error, invalid_setting};
use crate::text;

/// The URL schemes that are followed by a path.
const FILE_SCHEMES: [&str; 2] = ["sqlite", "csv"];
/// The URL parameters that name a file, for clusters and for SQL servers.
const FILE_PARAMETERS: [&str; 11] = [
    "ca",
    "cert",
    "key",
    "sslrootcert",
    "ssl-root-cert",
    "sslca",
    "ssl-ca",
    "sslcert",
    "ssl-cert",
    "sslkey",
    "ssl-key",
];

/// The directories of a configuration file. Each is empty or ends in a slash.
#[derive(Clone, Default)]
pub(super) struct Directory {
    /// That of the file itself, so that all its names lead to the same store. It is empty if paths
    /// start at the working directory.
    real: String,
    /// The one in the file's name, if that name includes a symbolic link.
    linked: Option<String>,
}

impl Directory {
    /// Returns the directories of `file`. A pipe or standard input has none.
    pub(super) fn of(file: &Path) -> Result<Self, Error> {
        if file.starts_with("/dev/fd") || file == Path::new("/dev/stdin") || !file.is_file() {
            return Ok(Self::default());
        }

        let invalid = |why: &str| {
            let message = format!("cannot use the directory of {}: {why}", file.display());
            invalid_setting(message, Some("move the configuration file"))
        };
        let parent_of = |path: io::Result<PathBuf>| {
            let mut directory = path.map_err(|error| invalid(&error.to_string()))?;
            directory.pop();
            if env::current_dir().is_ok_and(|working| working == directory) {
                return Ok(String::new());
            }
            let directory = directory.to_str().ok_or_else(|| invalid("its path is not UTF-8"))?;
            Ok::<_, Error>(format!("{}/", directory.trim_end_matches('/')))
        };

        let has_link = file.ancestors().any(Path::is_symlink);
        let linked = has_link.then(|| parent_of(std::path::absolute(file))).transpose()?;
        Ok(Self { real: parent_of(fs::canonicalize(file))?, linked })
    }

    /// Resolves the path of a store or of watermarks.
    pub(super) fn resolve(&self, path: &str) -> String {
        join(&self.real, path)
    }

    /// Resolves the path of a file that is replaced from time to time, such as a password.
    pub(super) fn resolve_credential(&self, path: &str) -> String {
        join(self.of_credential(path), path)
    }

    /// Prefers the way through the link, because an update may delete the directory behind it. That
    /// is how Kubernetes updates a volume.
    fn of_credential(&self, path: &str) -> &str {
        let real = self.resolve(path);
        let has_file = |directory: &&str| {
            let linked = join(directory, path);
            Path::new(&linked).exists() && (!Path::new(&real).exists() || is_same(&linked, &real))
        };
        self.linked.as_deref().filter(has_file).unwrap_or(&self.real)
    }

    /// Fails if the `written` path of a store or of watermarks may have led to another file before
    /// a link was changed. A new file would start the sequences again.
    pub(super) fn check_link(&self, key: &str, written: &str, resolved: &str) -> Result<(), Error> {
        let is_relative = text::value(written).is_ok_and(|path| Path::new(path).is_relative());
        let Some(linked) = self.linked.as_ref().filter(|_| is_relative) else { return Ok(()) };

        let beside_link = join(linked, written);
        let problem = if !Path::new(resolved).exists() {
            "which does not exist".to_owned()
        } else if Path::new(&beside_link).exists() && !is_same(&beside_link, resolved) {
            format!("but {beside_link} exists too")
        } else {
            return Ok(());
        };

        let message = format!(
            "the name of the configuration file includes a symbolic link, and `{key}` in that file \
             now means {resolved}, {problem}"
        );
        let hint = "nothing was changed; write an absolute path, which stays the same when the \
                    link changes";
        Err(invalid_setting(message, Some(hint)))
    }

    /// Resolves the file that `url` names, or the files in its parameters.
    pub(super) fn resolve_url(&self, url: &str) -> String {
        if self.real.is_empty() && self.linked.is_none() {
            return url.to_owned();
        }
        if let Some((scheme, file)) = split_file(url) {
            return format!("{scheme}:{}", self.resolve(file));
        }
        let Some((address, query)) = text::value(url).ok().and_then(|url| url.split_once('?'))
        else {
            return url.to_owned();
        };

        let resolve = |parameter: &str| match parameter.split_once('=') {
            Some((name, file)) if is_relative_file(name, file) => {
                format!("{name}={}{file}", percent_encoded(self.of_credential(file)))
            }
            _ => parameter.to_owned(),
        };
        format!("{address}?{}", query.split('&').map(resolve).collect::<Vec<_>>().join("&"))
    }
}

/// Appends a relative `path` to a `directory`. Leaves an invalid one to its parser, which can
/// explain the problem.
fn join(directory: &str, path: &str) -> String {
    match text::value(path) {
        Ok(trimmed) if !directory.is_empty() && Path::new(trimmed).is_relative() => {
            // As elsewhere, an existing file is used under its exact name.
            let exact = format!("{directory}{path}");
            if Path::new(&exact).exists() { exact } else { format!("{directory}{trimmed}") }
        }
        _ => path.to_owned(),
    }
}

fn is_relative_file(parameter: &str, value: &str) -> bool {
    let is_absolute = ["/", "%2F", "%2f"].iter().any(|root| value.starts_with(root));
    // `sslrootcert=system` selects the system's authorities.
    let is_path = !value.is_empty() && value != "system";
    FILE_PARAMETERS.iter().any(|name| name.eq_ignore_ascii_case(parameter))
        && is_path
        && !is_absolute
}

fn percent_encoded(path: &str) -> String {
    let mut encoded = String::new();
    for byte in path.bytes() {
        if byte.is_ascii_alphanumeric() || b"/._-".contains(&byte) {
            encoded.push(byte.into());
        } else {
            let _ = write!(encoded, "%{byte:02X}");
        }
    }
    encoded
}

/// Splits a URL that names a file into its scheme and its path.
fn split_file(url: &str) -> Option<(&'static str, &str)> {
    // Trim only if necessary, because the name of an existing file may end with a space.
    [url, text::value(url).ok()?].into_iter().find_map(|url| {
        let (scheme, file) = url.split_once(':')?;
        Some((FILE_SCHEMES.into_iter().find(|known| known.eq_ignore_ascii_case(scheme))?, file))
    })
}

/// Returns the path in a URL that names a file.
pub(super) fn file_of(url: &str) -> Option<&str> {
    split_file(url).map(|(_, file)| file)
}

/// Returns whether two paths lead to the same file, which need not exist yet.
pub(super) fn is_same(path: &str, other: &str) -> bool {
    let canonical = |path: &str| -> Option<PathBuf> {
        let path = std::path::absolute(text::path(path).ok()?).ok()?;
        let planned = || Some(fs::canonicalize(path.parent()?).ok()?.join(path.file_name()?));
        Some(fs::canonicalize(&path).ok().or_else(planned).unwrap_or(path))
    };
    path == other || canonical(path).is_some_and(|path| Some(path) == canonical(other))
}

/// Fails if the `written` path also exists in the working directory, where version 0.1 looked for
/// it. Continuing elsewhere could repeat the IDs that were recorded there.
pub(super) fn reject_ambiguous(key: &str, written: &str, resolved: &str) -> Result<(), Error> {
    let found = text::path(written).ok().and_then(|path| fs::canonicalize(path).ok());
    let Some(found) = found.filter(|_| !is_same(written, resolved)) else { return Ok(()) };

    let message = format!(
        "`{key}` in the configuration file means {resolved}, but the working directory has {}",
        found.display()
    );
    let hint = "nothing was changed; write the absolute path of the one that is in use. If both \
                have been used for the same IDs, follow docs/guides/recovery.md";
    Err(invalid_setting(message, Some(hint)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_relative_paths_are_resolved() {
        let directory = Directory { real: "/etc/a&b/".to_owned(), linked: None };
        for (url, expected) in [
            ("sqlite:ids.db", "sqlite:/etc/a&b/ids.db"),
            (" 'SQLite: ../ids.db' ", "sqlite:/etc/a&b/../ids.db"),
            ("csv:source.csv", "csv:/etc/a&b/source.csv"),
            (
                "cassandra://db1/ids?dc=a&ca=ca.pem&key=/k.pem",
                "cassandra://db1/ids?dc=a&ca=/etc/a%26b/ca.pem&key=/k.pem",
            ),
            ("mysql://sql1/ids?ssl-ca=ca.pem", "mysql://sql1/ids?ssl-ca=/etc/a%26b/ca.pem"),
        ] {
            assert_eq!(directory.resolve_url(url), expected);
        }
        for url in [
            "sqlite:/var/ids.db",
            "sqlite://ids.db",
            "sqlite:",
            "cassandra://db1/ids",
            "postgres://sql1/ids?sslrootcert=system&sslkey=%2Fk.pem",
        ] {
            assert_eq!(directory.resolve_url(url), url);
        }
    }
}
