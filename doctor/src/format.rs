//! Formats lists, counts and durations for messages.

use std::fmt::Display;
use std::time::Duration;

use lamport_seq::__private::text::visible_name;

const MAX_NAMES: usize = 5;

/// Formats `a, b and c`, abbreviating long lists.
pub(crate) fn join_names(names: impl IntoIterator<Item: Display>) -> String {
    let names: Vec<_> = names.into_iter().map(|name| name.to_string()).collect();
    match names.as_slice() {
        [] => String::new(),
        [name] => name.clone(),
        [first @ .., last] if names.len() <= MAX_NAMES => {
            format!("{} and {last}", first.join(", "))
        }
        _ => format!("{} and {} more", names[..MAX_NAMES].join(", "), names.len() - MAX_NAMES),
    }
}

/// Like [`join_names`], but shows the invisible characters in sequence names.
pub(crate) fn join_sequences(names: &[impl AsRef<str>]) -> String {
    join_names(names.iter().map(|name| visible_name(name.as_ref())))
}

/// Formats `a runs` or `a and b run`, given the plural form of a regular verb.
pub(crate) fn with_verb(nodes: &[String], plural: &str) -> String {
    format!("{} {plural}{}", join_names(nodes), verb(nodes, "s", ""))
}

/// Chooses the singular or plural form for the number of `subjects`.
pub(crate) fn verb<'a, T>(subjects: &[T], one: &'a str, many: &'a str) -> &'a str {
    if subjects.len() == 1 { one } else { many }
}

/// Formats a count, such as `1 node` or `3 nodes`.
pub(crate) fn count(number: usize, what: &str) -> String {
    format!("{number} {what}{}", if number == 1 { "" } else { "s" })
}

/// Formats a rounded duration, such as `300 ms`, `14 s`, `20 min`, `3 h` or `12 days`.
pub(crate) fn format_duration(time: Duration) -> String {
    let seconds = time.as_secs();
    match seconds {
        0 if time.subsec_millis() > 0 => format!("{} ms", time.subsec_millis()),
        0..600 => format!("{seconds} s"),
        600..7200 => format!("{} min", (seconds + 30) / 60),
        7200..172_800 => format!("{} h", (seconds + 1800) / 3600),
        _ => format!("{} days", (seconds + 43_200) / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_abbreviated() {
        assert_eq!(join_names(["a"]), "a");
        assert_eq!(join_names(["a", "b", "c"]), "a, b and c");
        assert_eq!(join_names(["a", "b", "c", "d", "e", "f", "g"]), "a, b, c, d, e and 2 more");
    }

    #[test]
    fn durations_are_rounded() {
        let formatted = [250, 14_900, 599_000, 3_600_000, 90_000_000, 1_036_800_000];
        let formatted = formatted.map(|millis| format_duration(Duration::from_millis(millis)));
        assert_eq!(formatted, ["250 ms", "14 s", "599 s", "60 min", "25 h", "12 days"]);
    }
}
