//! `groundhog store`: lists or checks the records of a real node's store, or clears one stream or peer. Only
//! `clear --yes` writes, and never while a node holds the lock.
//!
//! This file detects the kind of store and handles a streams store; [`guard`] handles a guard's.
//!
//! The engine describes each record file as an [`Inspected`]. Its `finding` is the decoded content, or the
//! reason why the record cannot be restored.

mod describe;
mod directory;
mod guard;

pub use describe::introducer_name;

use crate::runner::exit::{print_answer, print_failures};
use crate::support::Result;
use crate::support::invocation::current_command_line;
use crate::support::print::text::{self, width, wrapped};
use clap::{Args, Subcommand};
use groundhog_engine::guard::inspect::is_guard_store;
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::{FileName, record_name};
use groundhog_engine::streams::inspect::{Inspected, Inspection};
use groundhog_engine::streams::key::{Class, NetworkId, StreamKey, Table};
use groundhog_engine::streams::record::storage_key;
use groundhog_reports::{Exit, Failure, count};
use serde::de::DeserializeOwned;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The subcommands of `store`.
#[derive(Subcommand)]
pub enum StoreCommand {
    /// List every record with its stream or peer, state and size.
    List(Inspect),
    /// Check that every record can be restored; exit with 1 if not.
    Check(Inspect),
    /// Remove one stream's or peer's record and presence marker. The node must be stopped.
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

pub fn main(action: &StoreCommand) -> Result<Exit> {
    let (StoreCommand::List(Inspect { directory, .. })
    | StoreCommand::Check(Inspect { directory, .. })
    | StoreCommand::Clear(Clear { directory, .. })) = action;
    let files = directory::contents(directory)?;
    // If all records are damaged, their contents do not show which kind of store this is. The store still
    // counts as a guard's if `clear` names a peer that has a file in it.
    let clears_guard_peer = match action {
        StoreCommand::Clear(Clear { first: peer, destination: None, .. }) => guard::has_peer(&files, peer),
        _ => false,
    };
    let is_guard = clears_guard_peer || is_guard_store(&files);
    if !is_guard && is_unidentified(directory)? {
        text::err(format!("{}\n", wrapped(&guard::unidentified_note(), width(), 0)));
    }
    if is_guard {
        match action {
            StoreCommand::List(arguments) => Ok(guard::list(&files, arguments.json)),
            StoreCommand::Check(arguments) => {
                Ok(guard::check(&files, &directory::foreign_files(directory), arguments.json))
            }
            StoreCommand::Clear(Clear { destination: Some(_), .. }) => {
                Err("this is a guard's store, which has no streams; name a record or one peer".into())
            }
            StoreCommand::Clear(arguments) => {
                guard::clear(&files, directory, &arguments.first, arguments.yes)
            }
        }
    } else {
        match action {
            StoreCommand::List(arguments) => list(arguments),
            StoreCommand::Check(arguments) => check(arguments),
            StoreCommand::Clear(arguments) => clear(arguments),
        }
    }
}

/// Whether the store has records, but all are too damaged to name a stream.
fn is_unidentified(directory: &Path) -> Result<bool> {
    let records = directory::inspect_streams(directory)?.records;
    Ok(!records.is_empty() && records.iter().all(|record| recovered_stream(record).is_none()))
}

/// The stream that a record belongs to, if its file is intact enough to show that.
fn recovered_stream(record: &Inspected) -> Option<StreamKey> {
    // `spells` is the table and the stream that the storage key in the file encodes.
    record.spells.map(|(_table, stream)| stream)
}

fn list(arguments: &Inspect) -> Result<Exit> {
    let inspection = directory::inspect_streams(&arguments.directory)?;
    if arguments.json {
        text::json(
            &json!({ "records": inspection.records.iter().map(describe::record_json).collect::<Vec<_>>() }),
        );
    } else {
        text::out(&listing(inspection.records.iter(), &inspection));
    }
    Ok(Exit::Passed)
}

fn check(arguments: &Inspect) -> Result<Exit> {
    let inspection = directory::inspect_streams(&arguments.directory)?;
    // Foreign files are those that the store did not write.
    let foreign = directory::foreign_files(&arguments.directory);
    let records = &inspection.records;
    // Leftover temporary files, foreign files and records without a marker are reported, but do not fail.
    let temporaries = inspection.temporaries;
    let bad = || records.iter().filter(|record| record.finding.is_err());
    let unmarked = records.iter().filter(|record| !record.is_marked).count();
    let bad_count = count(bad().count() as u64);
    let total = count(records.len() as u64);
    let effect = if bad().any(is_unreadable) {
        "their streams refuse all traffic. An unreadable record may be intact: check its permissions and \
         the device first, because clearing a stream allows replays"
    } else {
        "their streams refuse all traffic until cleared with `groundhog store clear`"
    };
    let message = format!("{bad_count} of {total} records cannot be restored: {effect}");
    let has_bad_record = bad().next().is_some();
    let failure = has_bad_record
        .then(|| Failure::new(Exit::Broken, "store check", message).repeat(current_command_line()));
    if arguments.json {
        text::json(&json!({
            "healthy": failure.is_none(),
            "records": records.len(),
            "bad": bad().map(describe::record_json).collect::<Vec<_>>(),
            "unmarked": unmarked,
            "temporaries": temporaries,
            "foreign": foreign,
        }));
        return Ok(failure.map_or(Exit::Passed, |failure| failure.exit));
    }
    text::out(&listing(bad(), &inspection));
    describe::print_leftovers(unmarked, temporaries, &foreign);
    Ok(print_failures(failure.as_slice(), arguments.json))
}

/// The table of a record, or `None` if the record cannot be restored.
fn table_of(record: &Inspected) -> Option<Table> {
    record.finding.as_ref().ok().map(|stored| stored.table())
}

fn is_unreadable(record: &Inspected) -> bool {
    record.finding.as_ref().is_err_and(|error| error.id() == "unreadable")
}

/// Describes the `shown` records, followed by the totals of the store.
fn listing<'r>(shown: impl Iterator<Item = &'r Inspected>, inspection: &Inspection) -> String {
    let shown: String = shown.map(|record| describe::record_text(record) + "\n").collect();
    let records = &inspection.records;
    let count_in = |table| count(records.iter().filter(|record| table_of(record) == table).count() as u64);
    let senders = count_in(Some(Table::Sender));
    let receivers = count_in(Some(Table::Receiver));
    let bad = count_in(None);
    let bytes = count(records.iter().filter_map(|record| record.file_bytes).sum());
    let totals =
        format!("{senders} sender and {receivers} receiver streams, {bad} unrestorable, {bytes} bytes");
    format!("{shown}{}\n", wrapped(&totals, width(), 0))
}

#[derive(Args)]
#[command(
    after_help = "A stream is named by the file name of its record, or by its origin, destination, class and table:\n\n  \
    groundhog store clear DIR 1f3a...\n  \
    groundhog store clear DIR 0x01ab... 0x77fe... application receiver --yes\n\n\
    In a guard's store, name a record or a peer:\n\n  \
    groundhog store clear DIR 0x01ab... --yes"
)]
pub struct Clear {
    /// The store's directory.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// The record's file name, the stream's origin account, or a guard's peer.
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

/// Clears one stream and prints the consequences. Without `--yes`, it only prints them.
fn clear(arguments: &Clear) -> Result<Exit> {
    let Clear { directory, yes, .. } = arguments;
    let records = directory::inspect_streams(directory)?.records;
    let (name, table) = resolve_record(arguments, &records)?;
    let Some(target) = records.iter().find(|record| record.record == name) else {
        let problem = format!("{} has no record or marker {name}", directory.display());
        return Err(format!("{problem}; see `groundhog store list`").into());
    };
    let table = table.or_else(|| table_of(target));
    text::out(&format!(
        "{}\n{}\n",
        describe::record_text(target),
        wrapped(describe::consequences_of_clearing(table), width(), 0)
    ));
    if !yes {
        return Err("nothing was changed; pass --yes to clear the stream".into());
    }
    let cleared = directory::clear_record(directory, name)?;
    let removed = match (cleared.record, cleared.marker) {
        (true, true) => "the record and its marker",
        (true, false) => "the record, which had no marker",
        (false, _) => "the marker; the record was already missing",
    };
    print_answer(&format!("\nremoved {removed}\n"))
}

/// The record that the arguments name, and its table if they specify it.
fn resolve_record(arguments: &Clear, records: &[Inspected]) -> Result<(RecordName, Option<Table>)> {
    // The `first` argument is an origin if the rest of a stream follows, and otherwise a record's file name.
    let Clear { first, destination, class, table, .. } = arguments;
    let (Some(destination), Some(class), Some(table)) = (destination, *class, *table) else {
        if let (FileName::Record(name), None) = (FileName::parse(first), destination) {
            return Ok((name, None));
        }
        let expected = "expected 40 lower-case hex digits, or ORIGIN DESTINATION CLASS TABLE";
        return Err(format!("invalid record name {first:?}: {expected}").into());
    };
    let parse_account = |text: &String| {
        parse_name::<Did>(text)
            .map_err(|_| format!("invalid account {text:?}: expected 0x and 40 lower-case hex digits"))
    };
    let origin = parse_account(first)?;
    let destination = parse_account(destination)?;
    // Without `--network-id`, use the network of the stored records if they all have the same one.
    let networks = records.iter().filter_map(recovered_stream).map(|stream| stream.network_id);
    let networks = networks.collect::<BTreeSet<NetworkId>>();
    let network_id = match (arguments.network_id, networks.first()) {
        (Some(id), _) => NetworkId(id),
        (None, Some(id)) if networks.len() == 1 => *id,
        _ => return Err("the store's records do not determine the network id; pass --network-id".into()),
    };
    let stream = StreamKey { network_id, origin, destination, class };
    Ok((record_name(&storage_key(table, &stream)), Some(table)))
}
