//! A server and a client for each protection, which talk over loopback TCP.
//!
//! Each process has its own directory. A server logs its verdicts there for `groundhog judge`, and a client
//! records the frames that it sends, so you can kill the server, restart it and replay them.

#[cfg(unix)]
mod nodes;
#[cfg(all(test, unix))]
mod process;
#[cfg(all(test, unix))]
mod tests;

use std::process::ExitCode;

#[cfg(unix)]
fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    ExitCode::from(start(&arguments))
}

/// Runs the node that `arguments` select, and returns its exit code. The tests' child processes start here.
#[cfg(unix)]
fn start(arguments: &[String]) -> u8 {
    // The engine logs bad records, quarantines, forks, failed batches and full tables through `tracing`.
    tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false).init();
    nodes::exit_code(arguments, groundhog_engine::bugs::Bugs::NONE)
}

#[cfg(not(unix))]
fn main() -> ExitCode {
    eprintln!("this example needs the native host, which needs Unix");
    ExitCode::from(2)
}
