//! The client that takes IDs through `lseq serve`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::process::{ChildStdout, Command, Stdio};
use std::thread::sleep;

use super::client_kind::{BLOCK_SIZE, CALL_INTERVAL};
use super::lseq::{Lseq, sequence_names};
use crate::server::next_port;

/// Builds the command that starts the server. Pass its output to [`request_ids`].
pub(super) fn command(lseq: &Lseq, history: &Path) -> Command {
    let mut command = lseq.command(&["serve", "--json", "--linger=1ms", "--redis=127.0.0.1:0"]);
    command.arg(format!("--block-size={BLOCK_SIZE}..{BLOCK_SIZE}"));
    command.arg("--history").arg(history).stdout(Stdio::piped());
    command
}

/// Requests IDs of all sequences in turn, and fails once the server has exited. The responses need
/// no check here, because the server records every ID and every stop in its history.
pub(super) fn request_ids(stdout: ChildStdout, sequences: u16) -> anyhow::Result<()> {
    let mut stdout = BufReader::new(stdout);
    let port = next_port(&mut stdout)?;
    let mut connection = BufReader::new(TcpStream::connect((Ipv4Addr::LOCALHOST, port))?);

    for name in sequence_names(sequences).cycle() {
        connection.get_mut().write_all(format!("INCR {name}\r\n").as_bytes())?;
        connection.skip_until(b'\n')?;
        sleep(CALL_INTERVAL);
    }
    Ok(())
}
