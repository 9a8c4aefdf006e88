//! Remembers that a program has connected to a server that Groundhog did not start.
//!
//! `--allow` can permit the Unix socket of such a server. The command prints one warning about it when it
//! exits.

use std::sync::OnceLock;

/// The path of the first such socket in any run.
static SOCKET: OnceLock<String> = OnceLock::new();

pub(in crate::external) fn record(socket: &str) {
    SOCKET.get_or_init(|| socket.to_owned());
}

/// A warning, if the program has used a socket that was [allowed](crate::external::ExternalProgram::allowed).
pub fn outside_server_warning() -> Option<String> {
    let socket = SOCKET.get()?;
    Some(format!(
        "the program uses the server at {socket}, which survives every simulated crash and keeps the data of earlier runs. If it \
         stores the program's state, the verdict means nothing: start it with --server instead"
    ))
}
