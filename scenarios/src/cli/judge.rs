//! `groundhog judge`: runs recorded traffic through a protection's engine.

use crate::builtin::{guard, receipts, registry, streams};
use crate::runner::judge::{JudgeError, recording};
use crate::support::Result;
use clap::{Args, ValueEnum};
use groundhog_reports::Exit;
use std::io::IsTerminal;

#[derive(Args)]
#[command(after_help = "\
Each line of the recording is one JSON object. `at_ms` is the node's wall clock.
`do` says what happened:

  {\"at_ms\": 1000, \"do\": \"submit\", \"connection\": 1, \"id\": \"a\", \"expires_at\": 60}

`groundhog explain judge` says what else may stand there.")]
pub struct Arguments {
    /// Which protection the traffic is for. The recording is read from the standard input.
    protection: Judged,
    /// Stop at the first line that cannot be read, instead of answering `malformed` and going on.
    #[arg(long)]
    strict: bool,
    /// Print how often each verdict was given to whom, instead of every answer.
    #[arg(long)]
    summary: bool,
}

/// Every protection whose traffic can be judged.
#[derive(Clone, Copy, ValueEnum)]
enum Judged {
    /// Signed transactions that a destination dispatches once.
    Streams,
    /// Messages that are answered before they are handled, and the receipts for those that were sent.
    Receipts,
    /// Message ids that are handled once over all connections.
    Registry,
    /// Numbered messages, with one counter for each sender.
    Guard,
}

/// Judges it.
pub fn main(arguments: &Arguments) -> Result<Exit> {
    if std::io::stdin().is_terminal() {
        return Err(JudgeError::NoRecording.into());
    }
    let judge = match arguments.protection {
        Judged::Streams => recording::judge::<streams::judge::Streams>,
        Judged::Receipts => recording::judge::<receipts::judge::Receipts>,
        Judged::Registry => recording::judge::<registry::judge::Registry>,
        Judged::Guard => recording::judge::<guard::judge::Guard>,
    };
    judge(&mut std::io::stdin().lock(), arguments.strict, arguments.summary)?;
    Ok(Exit::Passed)
}
