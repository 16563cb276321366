//! Detects and redacts passwords embedded in URLs.

/// Returns the `user:password` part of a URL, if it has one.
///
/// Matches up to the last `@`, so that passwords that are not percent-encoded are found too.
pub(crate) fn credentials(url: &str) -> Option<&str> {
    let (_, rest) = url.split_once("://")?;
    let (credentials, _) = rest.rsplit_once('@')?;
    credentials.contains(':').then_some(credentials)
}

/// Redacts credentials that appear in the process arguments. Applied to every diagnostic.
pub(crate) fn redact(text: &str) -> String {
    let arguments = std::env::args_os().skip(1);
    redact_all(text, arguments.map(|argument| argument.to_string_lossy().into_owned()))
}

fn redact_all(text: &str, arguments: impl Iterator<Item = String>) -> String {
    let mut text = text.to_owned();
    for argument in arguments {
        if let Some(credentials) = credentials(&argument) {
            text = text.replace(credentials, "...");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_unencoded_passwords() {
        for (url, found) in [
            ("cassandra://shop:secret@host/ids", Some("shop:secret")),
            ("cassandra://:secret@host/ids", Some(":secret")),
            ("cassandra://shop:a/b?c#d@e f@host/ids", Some("shop:a/b?c#d@e f")),
            ("--store=scylla://shop:secret@host/ids", Some("shop:secret")),
            ("cassandra://shop@host:9042/ids", None),
            ("cassandra://host:9042/ids?dc=dc1", None),
            ("sqlite:/tmp/a:b@c", None),
            ("orders", None),
        ] {
            assert_eq!(credentials(url), found, "{url}");
        }
    }

    #[test]
    fn redacts_credentials_from_messages() {
        let url = "cassandra://shop:secret@host/ids".to_owned();
        let text = format!("unexpected argument '{url}' found");
        let text = redact_all(&text, [url].into_iter());
        assert_eq!(text, "unexpected argument 'cassandra://...@host/ids' found");
    }
}
