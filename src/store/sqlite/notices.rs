//! The `notices` table. It is created on first use and leaves `user_version` at 1, so earlier
//! versions can still open the file.

use rusqlite::OptionalExtension as _;
use tokio::time::Instant;
use uuid::Uuid;

use super::SqliteStore;
use super::tables::{column, has_table, uuid};
use crate::store::{Notice, NoticeKind, Notices, StoreFuture};

const TABLE: &str = "
    CREATE TABLE IF NOT EXISTS notices (
        kind TEXT NOT NULL,
        name TEXT NOT NULL,
        id TEXT NOT NULL,
        PRIMARY KEY (kind, name)
    ) STRICT, WITHOUT ROWID
";

const POST: &str = "REPLACE INTO notices (kind, name, id) VALUES (?1, ?2, ?3), (?4, '', ?3)";

fn decode(row: &rusqlite::Row<'_>) -> Option<Notice> {
    let kind: String = column(row, 0).ok()?;
    let name: String = column(row, 1).ok()?;
    Notice::from_columns(&kind, &name, uuid(row, 2).ok()?)
}

impl Notices for SqliteStore {
    fn post_notice<'a>(&'a self, notice: &'a Notice, deadline: Instant) -> StoreFuture<'a, ()> {
        let Notice { kind, sequence, id } = notice.clone();
        self.write_transaction(deadline, move |db| {
            db.execute(TABLE, [])?;
            db.execute(
                POST,
                [kind.as_str(), sequence.as_str(), &id.to_string(), NoticeKind::TOKEN],
            )?;
            Ok(())
        })
    }

    fn latest_notice(&self, deadline: Instant) -> StoreFuture<'_, Option<Uuid>> {
        self.read_transaction(deadline, |db| {
            if !has_table(db, "notices")? {
                return Ok(None);
            }

            let mut select = db.prepare_cached("SELECT id FROM notices WHERE kind = ?1")?;
            let token = select.query_row([NoticeKind::TOKEN], |row| Ok(uuid(row, 0).ok()));
            Ok(token.optional()?.flatten())
        })
    }

    fn list_notices(&self, deadline: Instant) -> StoreFuture<'_, Vec<Notice>> {
        self.read_transaction(deadline, |db| {
            if !has_table(db, "notices")? {
                return Ok(Vec::new());
            }

            let mut select = db.prepare_cached("SELECT kind, name, id FROM notices")?;
            let rows = select.query_map([], |row| Ok(decode(row)))?;
            Ok(rows.filter_map(Result::transpose).collect::<Result<_, _>>()?)
        })
    }
}
