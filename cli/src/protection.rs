//! Reads and names a store's protection.

use lamport_seq::__private::{Declaration, admin};
use lamport_seq::Error;

use crate::connection::Connection;

/// Reads the protection, without writing anything.
pub(crate) fn read(connection: &Connection) -> Result<Declaration, Error> {
    let catalog = connection.client().catalog();
    // This fails for a store that is not initialized, which must not pass for an unprotected one.
    connection.wait(admin::store_tag(&catalog))?;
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
