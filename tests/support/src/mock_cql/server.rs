//! Serves CQL frames over TCP.
//!
//! `scylla_proxy` can do this too, but it writes each header separately, which adds a delayed ACK
//! to every request.

use std::io;
use std::sync::Arc;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::frames::{RequestFrame, ResponseFrame, with_length};

type Handler = Arc<dyn Fn(&RequestFrame) -> ResponseFrame + Send + Sync>;

/// Accepts connections until the future is dropped, which closes them.
pub(super) async fn serve(listener: TcpListener, handler: Handler) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        connections.spawn(connection(stream, handler.clone()));
    }
}

async fn connection(mut stream: TcpStream, handler: Handler) -> io::Result<()> {
    stream.set_nodelay(true)?;
    loop {
        let mut header = [0; 5];
        stream.read_exact(&mut header).await?;
        let [version, _, id @ .., opcode] = header;
        let mut body = vec![0; stream.read_u32().await? as usize];
        stream.read_exact(&mut body).await?;
        let ResponseFrame { flags, opcode, body } =
            handler(&RequestFrame { opcode: opcode.try_into().unwrap(), body });
        let header = [version | 0x80, flags, id[0], id[1], opcode as u8];
        stream.write_all(&[&header[..], &with_length(&body)].concat()).await?;
    }
}
