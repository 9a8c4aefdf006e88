//! `groundhog judge`: runs recorded traffic through a protection's engine.
//!
//! It reads a log of what a real node received, prints the engine's verdict on each record, and reports where
//! the node's own verdict differs. This file selects the protection and opens the log; `runner::judge` does
//! the rest.

use crate::builtin::{guard, receipts, registry, streams};
use crate::error::Result;
use crate::judge::{Judge, Options, recording};
use crate::process::print::text;
use clap::{Args, ValueEnum};
use groundhog_reports::Exit;
use groundhog_reports::input;
use std::fs::File;
use std::io::{IsTerminal, Read, stdin};
use std::path::{Path, PathBuf};

#[derive(Args)]
#[command(after_help = "\
The log is JSON, CSV, TSV or logfmt. `at_ms` is the node's wall clock, and `do`
is the action:

  {\"at_ms\": 1000, \"do\": \"submit\", \"connection\": 1, \"id\": \"a\", \"expires_at\": 60}

Add the real node's verdict as `observed` to check it. The exit code is 1 if the
engine disagrees. Run `groundhog explain judge` for all actions and fields.")]
pub struct Arguments {
    /// The protection that the node uses
    protection: JudgedProtection,
    /// The log to judge, optionally compressed with gzip [default: standard input]
    file: Option<PathBuf>,
    #[command(flatten)]
    options: Options,
}

#[derive(Clone, Copy, ValueEnum)]
enum JudgedProtection {
    /// Signed transactions that a destination dispatches once
    Streams,
    /// Messages that are acknowledged before they are handled
    Receipts,
    /// Message ids that are handled once across all connections
    Registry,
    /// Numbered messages, with one counter per sender
    Guard,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    match arguments.protection {
        JudgedProtection::Streams => judge::<streams::judge::Streams>(arguments),
        JudgedProtection::Receipts => judge::<receipts::judge::Receipts>(arguments),
        JudgedProtection::Registry => judge::<registry::judge::Registry>(arguments),
        JudgedProtection::Guard => judge::<guard::judge::Guard>(arguments),
    }
}

fn judge<J: Judge>(arguments: &Arguments) -> Result<Exit> {
    arguments.options.check::<J>()?;
    let mut log = open_log(arguments.file.as_deref())?;
    let diagnostics = recording::judge::<J>(&mut log, arguments.options.clone(), &mut text::out);
    text::err(diagnostics.report());
    Ok(diagnostics.exit())
}

/// Opens the file, or standard input if there is none or it is `-`. A log is streamed, so unlike other input
/// it can be a pipe and has no size limit.
fn open_log(file: Option<&Path>) -> Result<Box<dyn Read>> {
    let (name, decoded) = match file {
        Some(path) if path != "-" => (path.display().to_string(), File::open(path).and_then(input::decode)),
        None if stdin().is_terminal() => {
            return Err(
                "pass a log file or pipe one in, as in `groundhog judge registry traffic.jsonl`".into()
            );
        }
        _ => ("standard input".to_owned(), input::decode(stdin().lock())),
    };
    let (reader, _) = decoded.map_err(|error| format!("cannot read {name}: {error}"))?;
    Ok(reader)
}
