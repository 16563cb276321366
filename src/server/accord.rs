//! The transactional modes of Cassandra 6.0.
//!
//! A table can run on Accord instead of Paxos. Accord may ignore consistency levels, including the
//! `ALL` that S6 requires, and the protocol has not been verified on it, so only `off` is accepted.

/// The table option that selects Paxos.
pub const PAXOS_OPTION: &str = "transactional_mode = 'off'";

/// Returns the first option in a table's `DESCRIBE` output that does not rule out Accord.
pub fn unsupported_option(create_statement: &str) -> Option<String> {
    let required = [("transactional_mode", "off"), ("transactional_migration_from", "none")];
    required.into_iter().find_map(|(name, expected)| match option(create_statement, name) {
        Some(value) if value == expected => None,
        Some(value) => Some(format!("{name} = '{}'", value.escape_debug())),
        None => Some(format!("an unknown {name}")),
    })
}

fn option<'a>(create_statement: &'a str, name: &str) -> Option<&'a str> {
    // Search backward, because column names and the comment come first and can contain any text.
    let (_, rest) = create_statement.rsplit_once(&format!("AND {name} = '"))?;
    Some(rest.split_once('\'')?.0)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn only_a_complete_description_of_a_paxos_table_passes(
            comment in "(AND transactional_mode = '(off|full)'|.){0,5}",
            mode in "off|full|mixed_reads",
            from in "none|off|full",
            cut: prop::sample::Index,
        ) {
            let text = format!(
                "WITH comment = '{comment}'\n    AND transactional_mode = '{mode}'\n    \
                 AND transactional_migration_from = '{from}'"
            );
            prop_assert_eq!(unsupported_option(&text).is_none(), mode == "off" && from == "none");
            let truncated: String = text.chars().take(cut.index(text.chars().count())).collect();
            prop_assert!(unsupported_option(&truncated).is_some());
        }
    }
}
