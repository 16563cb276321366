//! Connects to a SQL server while trusting only the certificate authority that the user has named.
//!
//! The driver always trusts the system's root certificates too, and takes neither a TLS
//! configuration nor an open connection. So it connects to a relay on loopback instead, which
//! verifies the server and then copies the data in both directions.
//!
//! The driver uses TLS with the relay as well, because MySQL's login depends on whether the
//! connection is encrypted. Both ends present a temporary certificate, so another local process
//! cannot take the driver's place and log in with the user's client certificate.

mod config;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::pin;

use futures_util::future::{Either, select};
use rustls::pki_types::ServerName;
use sqlx::ConnectOptions;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{TlsAcceptor, TlsConnector};

pub(super) use self::config::{Identity, Trust};
use super::dialect::Dialect;
use crate::runtime::{self, boxed};

/// Opens one connection.
pub struct Connector<O> {
    /// The driver's options, which lead to the relay if there is one.
    pub options: O,
    pub(super) relay: Option<Relay>,
}

impl<O: ConnectOptions<Connection: Sized>> Connector<O> {
    /// Connects and logs in.
    pub async fn connect(self) -> Result<O::Connection, sqlx::Error> {
        let connecting = pin!(self.options.connect());
        let Some(relay) = self.relay else { return connecting.await };

        match select(connecting, relay.run()).await {
            Either::Left((connected, relaying)) => {
                let connection = connected?;
                // The driver reports any later failure as a closed connection.
                runtime::spawn(async { drop(relaying.await) });
                Ok(connection)
            }
            Either::Right((relayed, connecting)) => match (connecting.await, relayed) {
                // Only the relay knows why the connection has ended.
                (Err(sqlx::Error::Io(_)), Err(cause)) => Err(cause.into()),
                (connected, _) => connected,
            },
        }
    }
}

/// The server behind a relay.
pub(super) struct Server {
    pub(super) dialect: Dialect,
    pub(super) host: String,
    pub(super) port: u16,
    /// The name for SNI and for the server's certificate.
    pub(super) name: String,
}

/// A relay for one connection.
pub(super) struct Relay {
    /// Where the driver must connect.
    pub(super) address: SocketAddr,
    /// The client certificate that the driver must present.
    pub(super) identity: Identity,
    listener: std::net::TcpListener,
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    server: Server,
}

impl Relay {
    /// Starts to listen for the driver.
    pub(super) fn bind(server: Server, trust: &Trust) -> io::Result<Self> {
        let connector = trust.connector().map_err(io::Error::other)?;
        let identity = Identity::generate().map_err(io::Error::other)?;
        let acceptor = identity.acceptor().map_err(io::Error::other)?;

        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        Ok(Self { address, identity, listener, acceptor, connector, server })
    }

    /// Relays the driver's connection until it ends.
    #[boxed]
    async fn run(self) -> io::Result<()> {
        let Server { dialect, host, port, name } = self.server;
        let name = ServerName::try_from(name).map_err(io::Error::other)?;

        let (mut driver, _) = TcpListener::from_std(self.listener)?.accept().await?;
        let mut server = TcpStream::connect((host, port)).await?;
        driver.set_nodelay(true)?;
        server.set_nodelay(true)?;

        negotiate_tls(dialect, &mut driver, &mut server).await?;
        let mut driver = self.acceptor.accept(driver).await?;
        let mut server = self.connector.connect(name, server).await?;
        copy_bidirectional(&mut driver, &mut server).await.map(drop)
    }
}

/// Forwards the two messages with which the driver and the server agree on TLS. If the server
/// declines, the driver reports that.
async fn negotiate_tls(
    dialect: Dialect,
    driver: &mut TcpStream,
    server: &mut TcpStream,
) -> io::Result<()> {
    const SSL_REQUEST_BYTES: usize = 8;
    const SSL_RESPONSE_BYTES: usize = 1;

    match dialect {
        Dialect::Postgres => {
            forward(driver, server, &mut [0; SSL_REQUEST_BYTES]).await?;
            forward(server, driver, &mut [0; SSL_RESPONSE_BYTES]).await
        }
        Dialect::MySql => {
            forward_packet(server, driver).await?;
            forward_packet(driver, server).await
        }
    }
}

/// Forwards a MySQL packet, whose header has a length of three bytes and a sequence number.
async fn forward_packet(from: &mut TcpStream, to: &mut TcpStream) -> io::Result<()> {
    let mut header = [0; 4];
    forward(from, to, &mut header).await?;
    let [low, middle, high, _sequence] = header;
    let length = u32::from_le_bytes([low, middle, high, 0]);
    forward(from, to, &mut vec![0; length as usize]).await
}

async fn forward(from: &mut TcpStream, to: &mut TcpStream, buffer: &mut [u8]) -> io::Result<()> {
    from.read_exact(buffer).await?;
    to.write_all(buffer).await
}
