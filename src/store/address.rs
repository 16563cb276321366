//! Normalization of store URLs from arguments, environment variables and configuration files.

use std::ffi::OsStr;
use std::path::Path;

use crate::error::{Error, invalid};
use crate::text;

/// Trims a store URL with [`text::value`] and lowercases its scheme.
///
/// Creating a SQLite file at an unintended path would restart its sequences and reissue IDs. An
/// existing file is therefore used under its exact name, and ambiguous names are rejected for new
/// files. This function may block on the file system.
///
/// # Errors
///
/// Returns [`Error::InvalidOption`]. The message quotes only file paths, never other URLs.
pub fn address(input: &str) -> Result<String, Error> {
    if let Some(file) = input.strip_prefix("sqlite:").filter(|file| Path::new(file).exists()) {
        reject_double_slash(file)?;
        reject_lookalike(file)?;
        return Ok(input.to_owned());
    }

    let url = text::value(input).map_err(|why| invalid(format!("the store URL {why}")))?;
    let Some((scheme, rest)) = url.split_once(':') else {
        return Ok(url.to_owned());
    };

    let scheme = scheme.to_ascii_lowercase();
    let rest = rest.trim_ascii_start();
    if scheme == "sqlite" {
        check_file(rest)?;
    }
    Ok(format!("{scheme}:{rest}"))
}

/// Fails if another file's name looks identical, since either file could be the real store.
fn reject_lookalike(file: &str) -> Result<(), Error> {
    let visible: String = file.chars().filter(|c| !text::is_hidden(*c)).collect();
    let visible = visible.trim_matches(' ');
    if visible == file || !Path::new(visible).exists() {
        return Ok(());
    }

    let hidden = text::visible_name(file);
    Err(invalid(format!(
        "the store URL names the file {hidden}, but {visible} also exists; move one of them away, \
         and advance the remaining file's sequences past the IDs issued from both"
    )))
}

/// Rejects `sqlite://ids.db`, which other tools treat as relative although the path is absolute.
fn reject_double_slash(file: &str) -> Result<(), Error> {
    match file.strip_prefix("//").filter(|file| !file.starts_with('/')) {
        Some(file) => Err(invalid(format!(
            "sqlite://{file} is ambiguous; use sqlite:{file} for a relative path or sqlite:/{file} \
             for an absolute one"
        ))),
        None => Ok(()),
    }
}

/// Checks that `file` exists or is a safe name for a new file.
fn check_file(file: &str) -> Result<(), Error> {
    if file.is_empty() {
        let message = "the store URL names no file; expected sqlite:FILE";
        return Err(invalid(message));
    }
    reject_double_slash(file)?;

    let path = Path::new(file);
    if path.exists() {
        return Ok(());
    }

    // The name of an existing directory needs no check.
    let new_part = match path.file_name().and_then(OsStr::to_str) {
        Some(name) if path.parent().is_some_and(Path::is_dir) => name,
        _ => file,
    };
    match ambiguity(new_part) {
        Some(ambiguity) => Err(invalid(format!(
            "{file} does not exist and was not created: {ambiguity}; use sqlite:FILE with a plain \
             path"
        ))),
        None => Ok(()),
    }
}

/// Describes any syntax in `name` that other tools interpret but this store takes literally.
fn ambiguity(name: &str) -> Option<&'static str> {
    let is_escape = |after: &str| {
        after.len() >= 2 && after.bytes().take(2).all(|digit| digit.is_ascii_hexdigit())
    };
    let is_variable =
        |after: &str| after.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');

    if name.starts_with("file:") {
        Some("`file:` URIs are not supported")
    } else if name.contains('?') {
        Some("options after `?` are not supported")
    } else if name.split('%').skip(1).any(is_escape) {
        Some("percent-encoding is not supported")
    } else if name.contains('\\') {
        Some("`\\` is not a path separator")
    } else if name.starts_with("~/") || name.split('$').skip(1).any(is_variable) {
        Some("the path contains an unexpanded `~` or `$`")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn error_for(input: &str) -> String {
        address(input).unwrap_err().to_string()
    }

    #[test]
    fn normalizes_unambiguous_urls() {
        for (input, url) in [
            ("sqlite:/nowhere/my ids.db\r", "sqlite:/nowhere/my ids.db"),
            ("\"SQLite: /nowhere/ids.db\"", "sqlite:/nowhere/ids.db"),
            ("'Cassandra://db1/shop'\r\n", "cassandra://db1/shop"),
            ("cassandra://pa$x@db1/shop?ca=/a%20b", "cassandra://pa$x@db1/shop?ca=/a%20b"),
            ("sqlite:/nowhere/naïve#1.db", "sqlite:/nowhere/naïve#1.db"),
            ("sqlite:/nowhere/100%.db", "sqlite:/nowhere/100%.db"),
            ("ids.db", "ids.db"),
        ] {
            assert_eq!(address(input).unwrap(), url);
        }
    }

    #[test]
    fn rejects_ambiguous_names_for_new_files() {
        for (input, ambiguity) in [
            ("sqlite:ids.db?mode=rwc", "options after `?`"),
            ("sqlite:file:ids.db", "`file:` URIs"),
            ("sqlite:my%20ids.db", "percent-encoding"),
            (r"sqlite:data\ids.db", r"`\` is not a path separator"),
            ("sqlite:~/ids.db", "unexpanded `~`"),
            ("sqlite:$HOME/ids.db", "unexpanded `~` or `$`"),
            ("sqlite:${IDS}", "unexpanded variable"),
            ("sqlite:ids.db\u{200b}", r"invisible character `\u{200b}` at position 14"),
            ("sqlite:ids.db\u{a0}", r"invisible character `\u{a0}`"),
            ("sqlite:\r", "names no file"),
            ("sqlite://ids.db", "is ambiguous"),
            ("\"\"", "the store URL is empty"),
        ] {
            let error = error_for(input);
            assert!(error.contains(ambiguity), "{input:?}: {error}");
        }
    }

    /// Earlier versions created files under any name, and those files may have issued IDs.
    #[test]
    fn accepts_existing_files_under_any_name() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| format!("sqlite:{}/{name}", directory.path().display());
        for name in ["ids.db\r", "ids.db?mode=rwc", "a%20b.db", "$x.db", "c ", "d\u{200b}", "e'"] {
            std::fs::write(directory.path().join(name), "").unwrap();
            assert_eq!(address(&path(name)).unwrap(), path(name));
        }
        // With two lookalike files, the URL does not show which one is the real store.
        for (name, hidden) in [("ids.db", "ids.db\r"), ("d", "d\u{200b}")] {
            std::fs::write(directory.path().join(name), "").unwrap();
            let error = error_for(&path(hidden));
            assert!(error.contains(&format!("/{name} also exists")), "{error}");
            assert_eq!(address(&path(name)).unwrap(), path(name));
        }
        // An existing directory may have an ambiguous name.
        std::fs::create_dir(directory.path().join("a%20b")).unwrap();
        address(&path("a%20b/new.db")).unwrap();
    }

    proptest! {
        #[test]
        fn accepted_urls_are_visible_and_stable(file in "[ -~\r\n\u{a0}\u{200b}é]{1,12}") {
            let input = format!("sqlite:/nowhere/{file}");
            if let Ok(url) = address(&input) {
                prop_assert!(!url.chars().any(text::is_hidden), "{url}");
                prop_assert_eq!(address(&url).unwrap(), url);
            }
        }
    }
}
