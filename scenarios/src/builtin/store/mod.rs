//! `groundhog store`: lists or checks the records of a real node's store, or clears one stream, one peer or the watermark. Only
//! `clear --yes` writes, and never while a node holds the lock.
//!
//! This file holds the options and detects the kind of store. [`streams`] and [`guard`] each handle one kind.

mod describe;
mod directory;
mod guard;
mod streams;
mod watermark;

pub use describe::{format_time, introducer_name};
pub use guard::regime_name;

use crate::error::Result;
use crate::process::print::text::{self, width, wrapped};
use clap::{Args, Subcommand};
use directory::Store;
use groundhog_engine::guard::inspect::is_guard_store;
use groundhog_engine::store::inspect::StoreContents;
use groundhog_engine::streams::key::{Class, Table};
use groundhog_reports::Exit;
use serde::de::DeserializeOwned;
use std::path::{Path, PathBuf};

/// The subcommands of `store`.
#[derive(Subcommand)]
pub enum StoreCommand {
    /// List every record with its stream or peer, state and size, and the watermark.
    List(Inspect),
    /// Check that every record can be restored; exit with 1 if not.
    Check(Inspect),
    /// Remove one stream's or peer's record and presence marker, or the watermark. The node must be stopped.
    Clear(Clear),
}

#[derive(Args)]
pub struct Inspect {
    /// The store's directory.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
#[command(
    after_help = "A stream is named by the file name of its record, or by its origin, destination, class and table:\n\n  \
    groundhog store clear DIR 1f3a...\n  \
    groundhog store clear DIR 0x01ab... 0x77fe... application receiver --yes\n\n\
    In a guard's store, name a record, a peer or `lease`:\n\n  \
    groundhog store clear DIR 0x01ab... --yes\n\n\
    If a wrong clock has left a node refusing messages as `forgotten`:\n\n  \
    groundhog store clear DIR watermark --yes"
)]
pub struct Clear {
    /// The store's directory.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// The record's file name, the stream's origin account, a guard's peer, `lease` or `watermark`.
    #[arg(value_name = "RECORD|ORIGIN")]
    first: String,
    /// The stream's destination account.
    #[arg(value_name = "DESTINATION", requires = "class")]
    destination: Option<String>,
    /// The stream's class: control, storage, e2e or application.
    #[arg(value_name = "CLASS", requires = "table", value_parser = parse_name::<Class>)]
    class: Option<Class>,
    /// The record's table: sender or receiver.
    #[arg(value_name = "TABLE", value_parser = parse_name::<Table>)]
    table: Option<Table>,
    /// The stream's network id. Needed only if the store's records do not determine it.
    #[arg(long, value_name = "ID", requires = "destination", hide = true)]
    network_id: Option<u32>,
    /// Confirm the removal. Without it, only the consequences are printed.
    #[arg(long)]
    yes: bool,
}

/// Parses a class, a table or an account from its serialised name.
fn parse_name<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    serde_json::from_value(text.into()).map_err(|error| error.to_string())
}

impl StoreCommand {
    fn directory(&self) -> &Path {
        match self {
            Self::List(arguments) | Self::Check(arguments) => &arguments.directory,
            Self::Clear(arguments) => &arguments.directory,
        }
    }
}

pub fn main(action: &StoreCommand) -> Result<Exit> {
    let path = action.directory();
    let store = directory::read(path)?;
    directory::warn_of_directories(path);
    let files = store.contents();
    if let StoreCommand::Clear(Clear { first, destination: None, yes, .. }) = action
        && first == watermark::NAME
    {
        return watermark::clear(files, path, *yes);
    }
    if store.journal().is_some() || clears_guard_peer(action, files) || is_guard_store(files) {
        return run_on_guard_store(action, &store);
    }
    // Any other store is treated as one of streams. Warn if its records are too damaged to confirm that.
    if streams::is_unidentified(path)? {
        text::err(format!("{}\n", wrapped(&guard::unidentified_note(), width(), 0)));
    }
    match action {
        StoreCommand::List(arguments) => streams::list(arguments, &watermark::Times::of(files)),
        StoreCommand::Check(arguments) => streams::check(arguments),
        StoreCommand::Clear(arguments) => streams::clear(arguments),
    }
}

/// Whether the command is `clear` and names a peer that has a guard's record in the store. That identifies a
/// guard's store even if all its records are too damaged to do so.
fn clears_guard_peer(action: &StoreCommand, files: &StoreContents) -> bool {
    match action {
        StoreCommand::Clear(Clear { first: peer, destination: None, .. }) => guard::has_peer(files, peer),
        _ => false,
    }
}

fn run_on_guard_store(action: &StoreCommand, store: &Store) -> Result<Exit> {
    let path = action.directory();
    match action {
        StoreCommand::List(arguments) => Ok(guard::list(store, arguments.json)),
        StoreCommand::Check(arguments) => {
            Ok(guard::check(store, &directory::foreign_files(path), arguments.json))
        }
        StoreCommand::Clear(Clear { destination: Some(_), .. }) => {
            Err("this is a guard's store, which has no streams; name a record, one peer or `lease`".into())
        }
        StoreCommand::Clear(arguments) => guard::clear(store, path, &arguments.first, arguments.yes),
    }
}
