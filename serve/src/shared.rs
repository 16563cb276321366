//! State shared by all protocol handlers.

use std::io;
use std::sync::Arc;

use crate::config::Config;
use crate::credentials::Credentials;
use crate::ids::Ids;
use crate::net::Stream;

#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) ids: Arc<Ids>,
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) config: Arc<Config>,
}

impl Shared {
    pub(crate) fn has_password(&self) -> bool {
        self.credentials.password.load().is_some()
    }

    /// Performs the TLS handshake if TLS is enabled.
    pub(crate) async fn accept_tls(&self, stream: Stream) -> io::Result<Stream> {
        match self.credentials.tls.load_full() {
            Some(tls) => tls.accept(stream).await,
            None => Ok(stream),
        }
    }
}
