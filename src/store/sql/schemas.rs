//! Finds the watermark tables that a PostgreSQL role's search path does not lead to.
//!
//! Two roles can reach different tables through the same address. A table that is missing or empty
//! for one of them therefore does not show that the watermark store has lost its contents.

use std::sync::atomic::AtomicBool;

use tokio::time::Instant;

use super::dialect::POSTGRES_OTHER_SCHEMAS;
use super::{Batcher, Pool, SqlWatermarks};
use crate::store::{StoreError, refused};
use crate::text;

/// The other schemas of a database that have a table `lseq_watermarks`.
#[derive(Debug, Default)]
pub struct OtherSchemas {
    /// The schemas, as SQL identifiers.
    pub names: Vec<String>,
    /// Whether the role was given a schema other than `public` for its tables.
    pub role_has_own: bool,
}

impl OtherSchemas {
    /// Fails if there is such a schema.
    pub fn check_none(&self) -> Result<(), StoreError> {
        if self.names.is_empty() {
            return Ok(());
        }

        let tables: Vec<_> =
            self.names.iter().map(|name| format!("{name}.lseq_watermarks")).collect();
        let message = format!(
            "the store's clients may use a table that this role's search path does not lead to: {}",
            text::visible(&tables.join(", "))
        );
        Err(refused(message).with_hint(
            "connect with the clients' role, or name their schema with the URL parameter \
             `options=-csearch_path%3DSCHEMA`. If their table was dropped or emptied, follow \
             docs/reference/lost-writes.md#postgresql-schemas",
        ))
    }
}

/// Finds the watermark tables in the other schemas of a PostgreSQL database.
#[expect(async_fn_in_trait, reason = "callers see the only implementation")]
pub trait SqlWatermarksExt {
    /// Lists the other schemas that have the table, unless the URL itself selects the schema.
    async fn other_schemas(&self, deadline: Instant) -> Result<OtherSchemas, StoreError>;

    /// Returns the watermark store in one of the [other schemas](Self::other_schemas). It has an
    /// address of its own, so that a copy of the table cannot take over (S35).
    #[must_use]
    fn in_schema(&self, schema: &str) -> Self;
}

impl SqlWatermarksExt for SqlWatermarks {
    async fn other_schemas(&self, deadline: Instant) -> Result<OtherSchemas, StoreError> {
        if !self.pool.url.leaves_schema_to_role() {
            return Ok(OtherSchemas::default());
        }

        let rows = self.request(POSTGRES_OTHER_SCHEMAS, deadline).await?.rows;
        let role_has_own = rows.iter().any(|row| !row.label.is_empty());
        Ok(OtherSchemas { names: rows.into_iter().map(|row| row.text).collect(), role_has_own })
    }

    fn in_schema(&self, schema: &str) -> Self {
        let mut pool = Pool::new(self.pool.url.in_schema(schema));
        pool.password.clone_from(&self.pool.password);
        pool.password_file.clone_from(&self.pool.password_file);
        Self {
            dialect: self.dialect,
            pool,
            reads: Batcher::default(),
            claims: Batcher::default(),
            expects_rows: AtomicBool::new(false),
        }
    }
}
