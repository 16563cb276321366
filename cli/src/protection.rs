//! Reads and names a store's protection.

use lamport_seq::__private::admin;
use lamport_seq::Error;
use lamport_seq::recovery::Declaration;

use crate::connection::Connection;

/// Reads the protection, without writing anything. Returns `None` for a cluster that has none.
pub(crate) fn read(connection: &Connection) -> Result<Option<Declaration>, Error> {
    let catalog = connection.client().catalog();
    connection.wait(admin::check_own_watermarks(&catalog))?;
    connection.wait(admin::read_protection(&catalog))
}

/// Returns the value of `--protection` that selects `protection`.
pub(crate) fn name(protection: Declaration) -> &'static str {
    match protection {
        Declaration::Independent => "independent",
        Declaration::Skip { .. } => "skip-ahead",
        _ => "off",
    }
}
