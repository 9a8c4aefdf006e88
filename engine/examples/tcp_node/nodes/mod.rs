//! Parses the command line, and starts the server or client of the chosen protection.
//!
//! `streams` (with `echo`), `guard`, `registry` and `receipts` each implement one protection's nodes. They
//! share the transport in `tcp`, the verdict log in `log`, and the keys and [`Setup`] in this file.

mod echo;
mod guard;
mod log;
mod receipts;
mod registry;
mod streams;
pub mod tcp;

use bytes::Bytes;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::host::Host;
use groundhog_engine::host::native::NativeMachine;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::identity::{Did, NetworkId};
use std::path::PathBuf;

const USAGE: &str = "usage:
  tcp_node [PROTECTION] serve DIR PORT          Serve clients (port 0 selects a free port)
  tcp_node [PROTECTION] send DIR PORT TEXT...   Send messages and record their frames in DIR
  tcp_node [PROTECTION] replay DIR PORT         Send the most recent recording again (not for receipts)
PROTECTION is streams (the default), guard, registry or receipts.
A client exits with 1 if the server refuses a message, and with 2 after any other failure.";

const NETWORK: NetworkId = NetworkId(1);

/// The verdict with which the answer of a guard or a registry starts if it has accepted the message.
const ACCEPT: &str = "accept";

/// The file in a client's directory that holds the frames of its last `send`.
const RECORDING: &str = "sent.frames";

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

#[derive(Debug)]
struct Refused;

impl std::fmt::Display for Refused {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the server refused a message")
    }
}

impl std::error::Error for Refused {}

/// The result of a client that has got all its answers.
fn fail_if_refused(is_refused: bool) -> Result<()> {
    if is_refused { Err(Refused.into()) } else { Ok(()) }
}

/// One of the two ends of the example. Each has its own account.
#[derive(Clone, Copy)]
enum Role {
    Client,
    Server,
}

impl Role {
    /// The key pair of this end. Its seed is fixed, so anyone can compute it. A real node generates a secret
    /// key, and learns its peer's public key in a handshake.
    fn keys(self) -> KeyPair {
        KeyPair::from_seed(match self {
            Self::Client => &[1; 32],
            Self::Server => &[3; 32],
        })
    }

    fn account(self) -> Did {
        self.keys().public().did()
    }
}

/// The machine and the settings of one process.
struct Setup {
    host: Host,
    directory: PathBuf,
    port: u16,
    /// Only tests inject bugs.
    bugs: Bugs,
}

impl Setup {
    /// Saves `frames` for a later `replay`, replacing the previous recording.
    async fn record(&self, frames: &[Bytes]) -> Result<()> {
        let mut wire = Vec::new();
        tcp::write_frames(&mut wire, frames).await?;
        Ok(tokio::fs::write(self.directory.join(RECORDING), wire).await?)
    }

    /// Loads the frames that [`Self::record`] has saved.
    async fn recording(&self) -> Result<Vec<Bytes>> {
        let path = self.directory.join(RECORDING);
        let file = tokio::fs::File::open(&path)
            .await
            .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        let mut reader = tcp::FrameReader::new(file);
        let mut frames = Vec::new();
        while let Some(frame) = reader.next().await? {
            frames.push(frame);
        }
        Ok(frames)
    }
}

/// Runs a node until it ends. Prints any error, and returns the exit code.
pub fn exit_code(arguments: &[String], bugs: Bugs) -> u8 {
    match run(arguments, bugs) {
        Ok(()) => 0,
        Err(error) => {
            eprintln!("{error}");
            if error.is::<Refused>() { 1 } else { 2 }
        }
    }
}

/// Runs the command on one thread, which keeps the log in the order of the engine's decisions. The engine
/// itself can use any number of threads.
#[tokio::main(flavor = "current_thread")]
async fn run(arguments: &[String], bugs: Bugs) -> Result<()> {
    // The protection is optional, so the first argument names one only if it is not a command.
    let (protection, arguments) = match arguments {
        [first, rest @ ..] if !["serve", "send", "replay"].contains(&first.as_str()) => {
            (first.as_str(), rest)
        }
        _ => ("streams", arguments),
    };
    let [command, directory, port, texts @ ..] = arguments else { return Err(USAGE.into()) };
    let port = port.parse().map_err(|error| format!("invalid port {port:?}: {error}"))?;
    let directory = PathBuf::from(directory);
    let setup = Setup { host: NativeMachine::new(&directory)?.host(), directory, port, bugs };
    match (protection, command.as_str(), texts) {
        ("streams", "serve", []) => streams::serve(&setup).await,
        ("streams", "send", [_, ..]) => streams::send(&setup, texts).await,
        ("streams", "replay", []) => streams::replay(&setup).await,
        ("guard", "serve", []) => guard::serve(&setup).await,
        ("guard", "send", [_, ..]) => guard::send(&setup, texts).await,
        ("guard", "replay", []) => guard::exchange(&setup, &setup.recording().await?).await,
        ("registry", "serve", []) => registry::serve(&setup).await,
        ("registry", "send", [_, ..]) => registry::send(&setup, texts).await,
        ("registry", "replay", []) => registry::exchange(&setup, &setup.recording().await?).await,
        ("receipts", "serve", []) => receipts::serve(&setup).await,
        ("receipts", "send", [_, ..]) => receipts::send(&setup, texts).await,
        _ => Err(USAGE.into()),
    }
}
