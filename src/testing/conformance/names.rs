//! The conformance case for sequence names.
//!
//! `write_birth` with `None` writes a name's first creation record, which a store keeps apart from
//! its row.

use super::support::{
    apply, fresh_row, fresh_uuid, insert, move_to, name, read, read_birth, write_birth,
};
use crate::store::{Store, Swapped};

/// Checks that names are compared bytewise and never interpreted. Covers case, quotes, whitespace,
/// wildcards, non-ASCII text and the 255-byte limit.
pub async fn names_are_registers_of_their_own(store: &dyn Store) {
    let unique = &fresh_uuid().simple().to_string();
    let mut names = Vec::new();
    for text in [
        "orders",
        "Orders",
        "ORDERS",
        " orders",
        "orders ",
        "o'brien",
        "o''brien",
        "a\"b",
        "a\"\"b",
        "a`b",
        "a;b",
        "a--b",
        "a/*b",
        "a\\b",
        "a%b",
        "a_b",
        "$1",
        "?",
        ":name",
        "null",
        "naïve",
        "naive",
        "straße",
        "STRASSE",
        "İ",
        "ı",
        "注文",
        "🦀",
        "\u{10ffff}",
        "\u{a0}",
        "0",
        "00",
        "-1",
        "1e3",
    ] {
        names.push(name(format!("{unique}{text}")));
        names.push(name(format!("{text}{unique}")));
    }

    // Add names at the length limit that differ only in their last byte.
    let room = 255 - unique.len();
    names.push(name(format!("{unique}{}", "x".repeat(room))));
    names.push(name(format!("{unique}{}y", "x".repeat(room - 1))));
    names.push(name(format!("{unique}{}", "x".repeat(room - 1))));

    // Give each name its own value, so that two names that share a row cannot both read theirs
    // back.
    let mut expected = Vec::new();
    for (value, name) in (1..).zip(&names) {
        let row = fresh_row();
        let created = fresh_uuid();
        assert_eq!(
            write_birth(store, name, created, None).await,
            Swapped::Applied,
            "the creation record of `{name}`"
        );
        assert_eq!(insert(store, name, &row).await, Swapped::Applied, "the row of `{name}`");
        expected.push((created, apply(store, name, &row, move_to(value)).await));
    }

    for (name, (created, row)) in names.iter().zip(expected) {
        assert_eq!(read_birth(store, name).await, Some(created), "the creation record of `{name}`");
        assert_eq!(read(store, name).await, Some(row), "the row of `{name}`");
    }
}
