//! Parses `SHOW GRANTS`. MySQL silently omits catalog rows that the user has no privilege for.

use lamport_seq::__private::text::split_quoted;

/// The privileges of the current user.
pub(super) struct Privileges {
    granted: Vec<Grant>,
    /// Partial revokes, which exclude a database from a global grant.
    revoked: Vec<Grant>,
}

/// One privilege and its scope.
struct Grant {
    privilege: String,
    /// The name of a database, or a pattern if `table` is `None`.
    database: String,
    /// `None` means all tables.
    table: Option<String>,
}

impl Privileges {
    pub(super) fn new<'g>(grants: impl Iterator<Item = &'g str>) -> Self {
        let grants: Vec<_> = grants.collect();
        let parse = |verb| {
            grants
                .iter()
                .filter_map(|grant| parse_grant(grant.strip_prefix(verb)?))
                .flatten()
                .collect()
        };
        Self { granted: parse("GRANT "), revoked: parse("REVOKE ") }
    }

    pub(super) fn can_see_triggers(&self, database: &str, table: &str) -> bool {
        self.has("TRIGGER", database, Some(table))
    }

    pub(super) fn can_see_events(&self, database: &str) -> bool {
        self.has("EVENT", database, None)
    }

    /// Returns whether the catalog lists every routine. Their bodies may still be hidden.
    pub(super) fn can_see_routines(&self, database: &str) -> bool {
        let privileges =
            ["EXECUTE", "CREATE ROUTINE", "ALTER ROUTINE", "SHOW_ROUTINE", "SHOW CREATE ROUTINE"];
        // MariaDB stores routines in `mysql.proc`.
        self.has("SELECT", "mysql", Some("proc"))
            || privileges.iter().any(|privilege| self.has(privilege, database, None))
    }

    /// Returns whether the user has a privilege on `table`, or on all tables if it is `None`.
    pub(super) fn has(&self, privilege: &str, database: &str, table: Option<&str>) -> bool {
        let applies = |grant: &Grant| {
            if grant.privilege != privilege && grant.privilege != "ALL PRIVILEGES" {
                return false;
            }
            match &grant.table {
                // Wildcards apply only in database-level grants.
                None => matches(&grant.database, database),
                Some(only) => grant.database == database && Some(&**only) == table,
            }
        };
        self.granted.iter().any(applies) && !self.revoked.iter().any(applies)
    }
}

/// Parses the text after `GRANT` or `REVOKE` into privileges and their scope.
fn parse_grant(grant: &str) -> Option<impl Iterator<Item = Grant>> {
    let (privileges, rest) = grant.split_once(" ON ")?;
    let (database, rest) = name(rest)?;
    let (table, _) = name(rest.strip_prefix('.')?)?;
    let (database, table) = match database {
        None => ("%".to_owned(), None),
        Some(database) => (database, table),
    };
    let privileges = privileges.split(',').map(|privilege| privilege.trim().to_owned());
    Some(privileges.map(move |privilege| Grant {
        privilege,
        database: database.clone(),
        table: table.clone(),
    }))
}

/// Splits a quoted identifier, or `None` for `*`, from the start of `text`.
fn name(text: &str) -> Option<(Option<String>, &str)> {
    if let Some(rest) = text.strip_prefix('*') {
        return Some((None, rest));
    }
    // The server uses double quotes in ANSI_QUOTES mode.
    let quote = text.chars().next().filter(|first| ['`', '"'].contains(first))?;
    let (name, rest) = split_quoted(text, quote)?;
    Some((Some(name.into_owned()), rest))
}

/// Matches `name` against a SQL `LIKE` pattern.
fn matches(pattern: &str, name: &str) -> bool {
    let mut chars = pattern.chars();
    match chars.next() {
        None => name.is_empty(),
        Some('%') => {
            let rest = chars.as_str();
            let mut ends = name.char_indices().map(|(at, _)| &name[at..]).chain([""]);
            ends.any(|end| matches(rest, end))
        }
        Some(first) => {
            let is_any = first == '_';
            let wanted = if first == '\\' { chars.next().unwrap_or(first) } else { first };
            let mut own = name.chars();
            own.next().is_some_and(|c| is_any || c == wanted)
                && matches(chars.as_str(), own.as_str())
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;

    const PIECES: [&str; 12] =
        ["GRANT ", "TRIGGER", " ON ", "`", "\"", ".", "*", "%", "_", "\\", "ü", ","];

    proptest! {
        #[test]
        fn malformed_grants_confer_no_other_privilege(pieces in vec(select(&PIECES), 0..20)) {
            let text = pieces.concat();
            let privileges = Privileges::new([&*text].into_iter());
            prop_assert!(!privileges.can_see_events("ü_"));
            prop_assert!(text.contains("TRIGGER") || !privileges.can_see_triggers("ü_", "%`"));
        }

        #[test]
        fn both_quoting_styles_name_the_same_table(pieces in vec(select(&PIECES), 1..8)) {
            let table = pieces.concat();
            for quote in ["`", "\""] {
                let escaped = table.replace(quote, &quote.repeat(2));
                let grant = format!("GRANT TRIGGER ON `shop`.{quote}{escaped}{quote} TO `u`");
                let privileges = Privileges::new([&*grant].into_iter());
                prop_assert!(privileges.can_see_triggers("shop", &table));
                prop_assert!(!privileges.can_see_triggers("shop", "other"));
            }
        }
    }

    #[test]
    fn a_partial_revoke_overrides_a_global_grant() {
        let grants = ["GRANT EVENT ON *.* TO `u`", "REVOKE EVENT ON `shop`.* FROM `u`"];
        let privileges = Privileges::new(grants.into_iter());
        assert!(privileges.can_see_events("other") && !privileges.can_see_events("shop"));
    }

    #[test]
    fn grants_determine_trigger_visibility() {
        let sees = |grant: &str, table: &str| {
            Privileges::new([grant].into_iter()).can_see_triggers("shop_1", table)
        };
        for grant in [
            "GRANT ALL PRIVILEGES ON *.* TO `lseq`@`127.0.0.1` IDENTIFIED BY PASSWORD '*80'",
            "GRANT SELECT, TRIGGER, LOCK TABLES ON `shop\\_1`.* TO `lseq`@`%` WITH GRANT OPTION",
            "GRANT TRIGGER ON `shop%`.* TO `a role`",
            "GRANT SELECT (`x`, `y`), TRIGGER ON `shop_1`.`orders` TO `lseq`@`%`",
            "GRANT TRIGGER ON \"shop_1\".\"orders\" TO \"lseq\"@\"%\"",
        ] {
            assert!(sees(grant, "orders"), "{grant}");
        }
        for grant in [
            "GRANT USAGE ON *.* TO `lseq`@`%`",
            "GRANT SELECT, SHOW VIEW ON `shop_1`.* TO `lseq`@`%`",
            "GRANT TRIGGER ON `shop_1`.`items` TO `lseq`@`%`",
            "GRANT TRIGGER ON `shop`.* TO `lseq`@`%`",
            "GRANT `TRIGGER`@`%` TO `lseq`@`%`",
            "SET DEFAULT ROLE `r` FOR `lseq`@`%`",
            "GRANT TRIGGER ON `broken",
        ] {
            assert!(!sees(grant, "orders"), "{grant}");
        }
        assert!(sees("GRANT TRIGGER ON `shop_1`.`a``b` TO `u`", "a`b"));
    }

    #[test]
    fn grants_determine_routine_and_event_visibility() {
        let sees = |grant: &str| {
            let privileges = Privileges::new([grant].into_iter());
            (privileges.can_see_routines("shop"), privileges.can_see_events("shop"))
        };
        for (grant, seen) in [
            ("GRANT ALL PRIVILEGES ON `shop`.* TO `u`@`%`", (true, true)),
            ("GRANT SELECT, TRIGGER ON `shop`.* TO `u`@`%`", (false, false)),
            ("GRANT SELECT, EVENT ON `shop`.* TO `u`@`%`", (false, true)),
            ("GRANT EXECUTE ON `shop`.* TO `u`@`%`", (true, false)),
            ("GRANT SHOW_ROUTINE ON *.* TO `u`@`%`", (true, false)),
            ("GRANT SELECT ON `mysql`.`proc` TO `u`@`%`", (true, false)),
            ("GRANT SELECT ON *.* TO `u`@`%`", (true, false)),
            ("GRANT EXECUTE ON PROCEDURE `shop`.`bill` TO `u`@`%`", (false, false)),
            ("GRANT ALL PRIVILEGES ON `shop`.`orders` TO `u`@`%`", (false, false)),
        ] {
            assert_eq!(sees(grant), seen, "{grant}");
        }
    }
}
