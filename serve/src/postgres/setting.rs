//! The server settings reported to clients.

/// The advertised PostgreSQL version. Some clients reject old versions.
pub(crate) const VERSION: &str = concat!("17.0 (lamport-seq ", env!("CARGO_PKG_VERSION"), ")");

/// Settings sent to every client after authentication.
pub(crate) const REPORTED: [(&str, &str); 11] = [
    ("server_version", VERSION),
    ("server_encoding", "UTF8"),
    ("client_encoding", "UTF8"),
    ("DateStyle", "ISO, MDY"),
    ("IntervalStyle", "postgres"),
    ("TimeZone", "UTC"),
    ("integer_datetimes", "on"),
    ("standard_conforming_strings", "on"),
    // Drivers that look for a primary require the next two to be off.
    ("in_hot_standby", "off"),
    ("default_transaction_read_only", "off"),
    ("is_superuser", "off"),
];

/// Settings that are only returned on request.
const OTHERS: [(&str, &str); 6] = [
    ("server_version_num", "170000"),
    ("default_transaction_isolation", "read committed"),
    ("transaction_isolation", "read committed"),
    ("transaction_read_only", "off"),
    ("search_path", "public"),
    ("max_identifier_length", "255"),
];

/// Returns the name and value of every setting.
pub(crate) fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    REPORTED.into_iter().chain(OTHERS)
}

/// Looks up a setting case-insensitively, and returns its canonical name and value.
pub(crate) fn setting(name: &str) -> Option<(&'static str, &'static str)> {
    all().find(|(known, _)| known.eq_ignore_ascii_case(name))
}
