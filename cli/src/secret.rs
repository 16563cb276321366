//! Redacts passwords embedded in URLs.

use lamport_seq::__private::settings::credentials;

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
    fn redacts_credentials_from_messages() {
        let url = "cassandra://shop:secret@host/ids".to_owned();
        let text = format!("unexpected argument '{url}' found");
        let text = redact_all(&text, [url].into_iter());
        assert_eq!(text, "unexpected argument 'cassandra://...@host/ids' found");
    }
}
