//! The server's password and TLS certificate, and their reloading.

mod password;
mod reload;
pub(crate) mod scram;
mod tls;

pub(crate) use self::password::Password;
pub use self::reload::ReloadHandle;
pub(crate) use self::reload::{Credentials, Reloader};
pub(crate) use self::tls::Tls;
