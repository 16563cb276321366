//! State shared by all protocol handlers.

use std::io;
use std::sync::Arc;

use tokio::time::timeout;

use crate::ids::Ids;
use crate::net::{LOGIN_TIMEOUT, Stream, Tls};
use crate::options::Options;
use crate::password::Password;

#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) ids: Arc<Ids>,
    pub(crate) password: Option<Arc<Password>>,
    pub(crate) tls: Option<Tls>,
    pub(crate) options: Arc<Options>,
}

impl Shared {
    /// Begins TLS on a connection, where clients speak it from the start.
    pub(crate) async fn accept_tls(&self, stream: Stream) -> io::Result<Stream> {
        match &self.tls {
            Some(tls) => timeout(LOGIN_TIMEOUT, tls.begin(stream)).await?,
            None => Ok(stream),
        }
    }
}
