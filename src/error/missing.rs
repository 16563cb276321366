//! Hints for a sequence that does not exist.
//!
//! Creating a sequence under a misspelled name starts a second series of IDs. A hint therefore
//! offers `lseq create` only if no similar name is known, and no table is known to store its IDs.

use super::Suggestion::{Create, CreatePerKey, List};
use super::existing_table::ExistingTable;
use crate::text::{is_deceptive, is_within};
use crate::values::{Definition, Key, SequenceName};

/// The largest number of typing errors in a similar name.
const MAX_EDITS: usize = 2;

/// The names that a missing name is compared with.
#[derive(Clone, Debug, Default)]
pub struct KnownNames {
    names: Vec<KnownName>,
    is_complete: bool,
    /// The sequences that the configuration assigns to columns, whether or not they exist.
    pub(crate) configured: Vec<ConfiguredName>,
}

/// A sequence that the configuration lists under `[columns]`.
#[derive(Clone, Debug)]
pub(crate) struct ConfiguredName {
    pub(crate) name: SequenceName,
    pub(crate) columns: Box<[String]>,
    pub(crate) is_per_key: bool,
}

#[derive(Clone, Debug)]
struct KnownName {
    name: SequenceName,
    lowercase: String,
    /// The characters of `lowercase`.
    chars: Vec<char>,
}

impl KnownName {
    fn new(name: SequenceName) -> Self {
        let lowercase = name.as_str().to_lowercase();
        Self { name, chars: lowercase.chars().collect(), lowercase }
    }

    /// Returns the number of typing errors in `typed`, if it is plausibly this name.
    fn typing_errors(&self, typed: &[char]) -> Option<usize> {
        // Without a limit of one error in three characters, all short names would be similar.
        let allowed = MAX_EDITS.min(typed.len().max(self.chars.len()) / 3);
        (0..=allowed).find(|&edits| is_within(typed, &self.chars, edits))
    }
}

impl KnownNames {
    /// Creates a set of names. Unless it is complete, hints never suggest creating a sequence.
    pub fn new(names: impl IntoIterator<Item = SequenceName>, is_complete: bool) -> Self {
        let names = names.into_iter().map(KnownName::new).collect();
        Self { names, is_complete, configured: Vec::new() }
    }

    /// Returns the name that was most likely meant instead of `missing`.
    pub fn similar(&self, missing: &SequenceName) -> Option<&SequenceName> {
        let whole = missing.as_str().to_lowercase();
        let parent = Key::split(&whole).map_or(whole.as_str(), |(parent, _)| parent);
        let spellings = [&whole, parent].map(|text| text.chars().collect::<Vec<_>>());

        // Prefer the fewest typing errors, then a shared word, and among equals the closest length.
        let others = self.names.iter().filter(|known| known.name != *missing);
        let ranked = others.filter_map(|known| {
            let text = &known.lowercase;
            let errors = spellings.iter().filter_map(|typed| known.typing_errors(typed)).min();
            let rank = match errors {
                Some(errors) => errors,
                None if contains_word(&whole, text) || contains_word(text, parent) => MAX_EDITS + 1,
                None => return None,
            };
            Some((rank, whole.len().abs_diff(text.len()), &known.name))
        });
        ranked.min().map(|(.., name)| name)
    }

    /// Returns the hint for `missing`. `has_key` tells whether the request also gave a key.
    pub fn hint(&self, missing: &SequenceName, has_key: bool) -> String {
        let parent = super::parent_of(missing);
        let is_meant = |known: &&ConfiguredName| {
            known.name == *missing || (known.is_per_key && known.name == parent)
        };
        if let Some(configured) = self.configured.iter().find(is_meant) {
            let ConfiguredName { ref name, ref columns, is_per_key } = *configured;
            let definition = Definition::default();
            let table = ExistingTable { name, columns, definition, is_per_key, id: None };
            return format!(
                "[columns] names a table for `{name}`; {}. If the table has never had rows, \
                 create the sequence instead",
                table.hint()
            );
        }

        match self.similar(missing) {
            Some(similar) if !is_deceptive(missing.as_str()) => suggestion(missing, similar),
            _ if self.is_complete || is_deceptive(missing.as_str()) => hint(missing, has_key),
            _ => check(),
        }
    }
}

fn check() -> String {
    format!("check the name and the store with {List}")
}

fn suggestion(missing: &SequenceName, similar: &SequenceName) -> String {
    let around = missing.as_str().split_once(similar.as_str());
    match around.filter(|(_, rest)| rest.is_empty() || rest.starts_with(':')) {
        Some(("", _)) => format!("did you mean `{similar}`, without a key? It is not per-key"),
        Some((prefix, _)) if !prefix.ends_with(char::is_alphanumeric) => format!(
            "did you mean `{similar}`? If the client adds the prefix `{prefix}`, remove it from \
             the client's settings"
        ),
        _ => format!("did you mean `{similar}`? {List} shows all sequences"),
    }
}

/// Returns the hint for a sequence that does not exist, if there is no similar name to suggest.
/// `has_key` says whether the caller has passed a key separately from the name.
pub(super) fn hint(missing: &SequenceName, has_key: bool) -> String {
    if is_deceptive(missing.as_str()) {
        return format!(
            "the name has a leading or trailing space or an invisible character; remove it, or \
             compare the name with {List}"
        );
    }

    // A caller can also write the key into the name, as in `tickets:acme`. The sequence to create
    // is then the parent, `tickets`.
    let parent = super::parent_of(missing);
    let check = check();
    let has_key_suffix = parent != *missing;
    if !has_key && !has_key_suffix {
        return format!(
            "{check}. If the sequence is new, {} creates it, starting at 1; add `--start` to skip \
             IDs that your data already has, or `--per-key` if it needs keys",
            Create(parent.as_str())
        );
    }

    // The caller seems to want a per-key sequence. Suggest creating one only if the name is valid
    // for that.
    let has_colon_in_name = has_key && has_key_suffix;
    if has_colon_in_name || parent.as_str().len() > Key::MAX_PARENT_BYTES {
        let limit = Key::MAX_PARENT_BYTES;
        return format!(
            "{check}; a per-key sequence's name has no colon and at most {limit} bytes"
        );
    }

    let condition = if has_key_suffix { " and the text after the colon is a key" } else { "" };
    format!(
        "{check}. If the sequence is new{condition}, {} creates it; import any existing counters \
         before you use it",
        CreatePerKey(parent.as_str())
    )
}

/// Returns whether `text` contains `word` between punctuation, as `shop_orders` contains `orders`.
fn contains_word(text: &str, word: &str) -> bool {
    text.match_indices(word).any(|(start, _)| {
        !text[..start].ends_with(char::is_alphanumeric)
            && !text[start + word.len()..].starts_with(char::is_alphanumeric)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hint_for(missing: &str, has_key: bool, is_complete: bool) -> String {
        let names = ["orders", "daily", "shop_invoices", "a"].map(|name| name.parse().unwrap());
        KnownNames::new(names, is_complete).hint(&missing.parse().unwrap(), has_key)
    }

    #[test]
    fn similar_name_replaces_the_advice_to_create() {
        for (missing, expected) in [
            ("order", "`orders`?"),
            ("ordres", "`orders`?"),
            ("ORDERS", "`orders`?"),
            ("orders_id_seq", "`orders`?"),
            ("invoices", "`shop_invoices`?"),
            ("dialy:acme", "`daily`?"),
            ("orders:acme", "`orders`, without a key?"),
            ("shop_database_daily:acme", "`daily`? If the client adds the prefix `shop_database_`"),
            ("app:daily:acme", "`daily`? If the client adds the prefix `app:`"),
        ] {
            let hint = hint_for(missing, false, true);
            assert!(hint.starts_with(&format!("did you mean {expected}")), "{missing}: {hint}");
            assert!(!hint.contains("create"), "{hint}");
        }
    }

    #[test]
    fn advice_to_create_has_the_requested_kind() {
        assert!(hint_for("b", false, true).contains("`lseq create b`"));
        for hint in [hint_for("tickets", true, true), hint_for("tickets:acme", false, true)] {
            assert!(hint.contains("`lseq create --per-key tickets`"), "{hint}");
            assert_eq!(hint.matches("lseq create").count(), 1, "{hint}");
        }
        for hint in [hint_for("tickets", false, false), hint_for("tickets:acme", true, true)] {
            assert!(!hint.contains("create"), "{hint}");
        }
    }
}
