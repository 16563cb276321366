//! The registration of a watermark store, as a client of 0.1.9 has stored it without a declaration.

const NIL: &str = "00000000-0000-0000-0000-000000000000";

/// Returns the statements that register a watermark store under the tag `number`: one for the store,
/// and one for the watermark store. Both work in SQLite and in CQL. See `docs/formats.md`.
///
/// `time` is in Unix seconds, and `tables` names the `watermarks` table of each database.
pub(crate) fn statements(tables: [&str; 2], number: u32, time: i64) -> [String; 2] {
    let tag = format!("{number:08x}-1111-4111-8111-111111111111");
    let value = 2 * time + 1;
    let insert = |table: &str, name: &str| {
        format!(
            "INSERT INTO {table} (scope, name, lineage, position, watermark) VALUES \
             ('journal/independent', '{name}', '{NIL}/{NIL}', {value}, 'v1 {value}@{tag} {NIL} -')"
        )
    };
    [insert(tables[0], "current"), insert(tables[1], &tag)]
}
