//! `groundhog store list`, `check` and `clear` for a streams store.

use super::watermark::Times;
use super::{Clear, Inspect, describe, directory, parse_name};
use crate::builtin::state::store_totals;
use crate::error::Result;
use crate::process::invocation::current_command_line;
use crate::process::print::text::{self, width, wrapped};
use crate::results::exit::{print_answer, print_failures};
use groundhog_core::words::count;
use groundhog_engine::RecordName;
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::store::name::{FileName, record_name};
use groundhog_engine::streams::inspect::{Inspected, Inspection};
use groundhog_engine::streams::key::{StreamKey, Table};
use groundhog_engine::streams::record::storage_key;
use groundhog_reports::{Exit, Failure};
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;

/// Whether the store has records, but all are too damaged to name a stream.
pub fn is_unidentified(directory: &Path) -> Result<bool> {
    let records = directory::inspect_streams(directory)?.records;
    Ok(!records.is_empty() && records.iter().all(|record| recovered_stream(record).is_none()))
}

/// The stream that a record belongs to, if its file is intact enough to show that.
fn recovered_stream(record: &Inspected) -> Option<StreamKey> {
    record.spells.map(|(_table, stream)| stream)
}

/// Prints every record, and the totals.
pub fn list(arguments: &Inspect, times: &Times) -> Result<Exit> {
    let inspection = directory::inspect_streams(&arguments.directory)?;
    if arguments.json {
        let records = Vec::from_iter(inspection.records.iter().map(describe::record_json));
        text::json(&json!({ "records": records, "watermark": times.json() }));
    } else {
        text::out(&listing(inspection.records.iter(), &inspection));
        text::out(&store_totals(inspection.records.iter().filter_map(|record| record.finding.as_ref().ok())));
        times.print();
    }
    Ok(Exit::Passed)
}

/// Prints the records that cannot be restored, and fails if there are any.
pub fn check(arguments: &Inspect) -> Result<Exit> {
    let inspection = directory::inspect_streams(&arguments.directory)?;
    let foreign = directory::foreign_files(&arguments.directory);
    let records = &inspection.records;
    // Leftover temporary files, foreign files and records without a marker are reported, but do not fail.
    let temporaries = inspection.temporaries;
    let bad = || records.iter().filter(|record| record.finding.is_err());
    let unmarked = records.iter().filter(|record| !record.is_marked).count();
    let failure = unrestorable_failure(records);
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

/// The failure of `check`, if any record cannot be restored.
fn unrestorable_failure(records: &[Inspected]) -> Option<Failure> {
    let bad_count = records.iter().filter(|record| record.finding.is_err()).count();
    if bad_count == 0 {
        return None;
    }
    let bad_count = count(bad_count as u64);
    let total = count(records.len() as u64);
    let effect = if records.iter().any(is_unreadable) {
        "their streams refuse all traffic. An unreadable record may be intact: check its permissions and \
         the device first, because clearing a stream allows replays"
    } else {
        "their streams refuse all traffic until cleared with `groundhog store clear`"
    };
    let message = format!("{bad_count} of {total} records cannot be restored: {effect}");
    Some(Failure::new(Exit::Broken, "store check", message).repeat(current_command_line()))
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

/// Clears one stream and prints the consequences. Without `--yes`, it only prints them.
pub fn clear(arguments: &Clear) -> Result<Exit> {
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
    let network_id = match arguments.network_id {
        Some(id) => NetworkId(id),
        None => only_network(records)
            .ok_or("the store's records do not determine the network id; pass --network-id")?,
    };
    let stream = StreamKey { network_id, origin, destination, class };
    Ok((record_name(&storage_key(table, &stream)), Some(table)))
}

/// The network of the stored streams, if there is exactly one.
fn only_network(records: &[Inspected]) -> Option<NetworkId> {
    let networks: BTreeSet<NetworkId> =
        records.iter().filter_map(recovered_stream).map(|stream| stream.network_id).collect();
    if networks.len() == 1 { networks.first().copied() } else { None }
}
