//! `groundhog store list`, `check` and `clear` for the store of a guard, which has one record per peer and
//! one for the node's own lease.

use super::describe;
use super::directory::Store;
use super::watermark::Times;
use crate::error::Result;
use crate::process::invocation::current_command_line;
use crate::process::print::text::{self, width, wrapped};
use crate::results::exit::{print_answer, print_failures};
use groundhog_core::words::{count, counted};
use groundhog_engine::guard::inspect::{Content, Defect, Inspected, inspect};
use groundhog_engine::guard::record::peer_key;
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::identity::Did;
use groundhog_engine::store::BadReason;
use groundhog_engine::store::inspect::StoreContents;
use groundhog_engine::store::name::{FileName, JOURNAL, record_name};
use groundhog_reports::{Exit, Failure};
use serde_json::{Value, json};
use std::path::Path;

const CLEAR_PEER_WARNING: &str = "The guard forgets this peer's highest sequence and counter regime, and does not quarantine \
    it. Its messages that are still fresh may be accepted once more. To rule that out, keep the node stopped for \
    the maximum age plus the maximum skew, 10 minutes by default.";

const CLEAR_LEASE_WARNING: &str = "This node's sequences restart at 1. Each peer refuses its messages until they pass the \
    highest sequence that the peer has stored, or until the peer forgets this node, after an hour by default. \
    Giving the node a new key avoids that.";

const INCOMPLETE_JOURNAL: &str = "the journal has lost changes to unknown peers; every peer is quarantined after each \
    start, until a commit follows a whole quarantine. The peers' records need no repair";

/// The note to print if the records are too damaged to show whether the store belongs to streams or a guard.
pub fn unidentified_note() -> String {
    format!(
        "note: no record shows whose store this is, so the output assumes streams. A guard needs no repair: it \
         quarantines the peer, and then replaces the record. If you clear it anyway: {CLEAR_PEER_WARNING}"
    )
}

/// Whether `name` is the id of a peer that has a record. It compares file names, so it also finds a record
/// whose content is damaged.
pub fn has_peer(files: &StoreContents, name: &str) -> bool {
    let Some(peer) = Did::parse(name) else { return false };
    let peer_record = record_name(&peer_key(&peer));
    inspect(files).iter().any(|record| record.record == peer_record)
}

/// Prints every record, and the totals.
pub fn list(store: &Store, is_json: bool) -> Exit {
    let files = store.contents();
    let records = inspect(files);
    let times = Times::of(files);
    if is_json {
        let records: Vec<Value> = records.iter().map(|record| record_json(record, files)).collect();
        text::json(
            &json!({ "protection": "guard", "records": records, "journal": journal_json(store), "watermark": times.json() }),
        );
    } else {
        records.iter().for_each(|record| text::out(&record_text(record, files)));
        text::out(&totals_line(&records, files));
        print_journal(store);
        times.print();
    }
    Exit::Passed
}

/// Prints the unusable records, and fails if there are any. `foreign` names the files that do not belong to
/// the store.
pub fn check(store: &Store, foreign: &[String], is_json: bool) -> Exit {
    let files = store.contents();
    let records = inspect(files);
    let bad: Vec<&Inspected> = records.iter().filter(|record| record.finding.is_err()).collect();
    let mut failures = Vec::new();
    if !bad.is_empty() {
        let message = format!(
            "{} of {} cannot be used",
            count(bad.len() as u64),
            counted(records.len() as u64, "record")
        );
        failures.push(Failure::new(Exit::Broken, "store check", message).repeat(current_command_line()));
    }
    if store.journal().is_some_and(|journal| journal.is_incomplete) {
        let message = "the journal has lost changes".to_owned();
        failures.push(Failure::new(Exit::Broken, "store check", message).repeat(current_command_line()));
    }
    if is_json {
        text::json(&json!({
            "protection": "guard",
            "healthy": failures.is_empty(),
            "journal": journal_json(store),
            "records": records.len(),
            "bad": bad.iter().map(|record| record_json(record, files)).collect::<Vec<_>>(),
            "unmarked": files.unmarked.len(),
            "temporaries": files.temporaries,
            "foreign": foreign,
        }));
        return groundhog_reports::exit(&failures);
    }
    bad.iter().for_each(|record| text::out(&record_text(record, files)));
    text::out(&totals_line(&records, files));
    print_journal(store);
    describe::print_leftovers(files.unmarked.len(), files.temporaries, foreign);
    print_failures(&failures, is_json)
}

/// Clears one record, the lease, or every record of one peer. Without `is_confirmed`, only prints what that would cost.
pub fn clear(store: &Store, path: &Path, target: &str, is_confirmed: bool) -> Result<Exit> {
    let files = store.contents();
    let mut records = inspect(files);
    if target == "lease" {
        records.retain(|record| record.is_lease);
    } else if let Some(peer) = Did::parse(target) {
        let peer_record = record_name(&peer_key(&peer));
        // A damaged record may not name its peer, so match the file name as well.
        records.retain(|record| record.peer == Some(peer) || record.record == peer_record);
    } else if let FileName::Record(name) = FileName::parse(target) {
        records.retain(|record| record.record == name);
    } else {
        let expected = "`lease`, 40 lower-case hex digits for a record, or 0x and 40 hex digits for a peer";
        return Err(format!("invalid name {target:?}: expected {expected}").into());
    }
    let Some(first) = records.first() else {
        return Err(
            format!("{} has no record of {target}; see `groundhog store list`", path.display()).into()
        );
    };
    records.iter().for_each(|record| text::out(&record_text(record, files)));
    let warning = if first.is_lease { CLEAR_LEASE_WARNING } else { CLEAR_PEER_WARNING };
    text::out(&format!("{}\n", wrapped(warning, width(), 0)));
    if !is_confirmed {
        return Err("nothing was changed; pass --yes to clear it".into());
    }
    for record in &records {
        store.clear_record(path, record.record)?;
    }
    print_answer(&format!("\nremoved {}\n", counted(records.len() as u64, "record")))
}

/// Describes the journal, if the store is one.
fn print_journal(store: &Store) {
    let Some(journal) = store.journal() else { return };
    if journal.file_bytes == 0 {
        text::out(&format!("{JOURNAL} is missing or empty\n"));
    } else {
        text::out(&format!("the records are in a journal of {}\n", counted(journal.file_bytes, "byte")));
    }
    if journal.has_torn_tail {
        text::out("its last write was interrupted; opening the store drops it\n");
    }
    if journal.is_incomplete {
        text::out(&format!("{}\n", wrapped(INCOMPLETE_JOURNAL, width(), 2)));
    }
}

/// The state of the journal, or null for a store of files.
fn journal_json(store: &Store) -> Value {
    store.journal().map_or(Value::Null, |journal| {
        json!({ "bytes": journal.file_bytes, "incomplete": journal.is_incomplete, "torn_tail": journal.has_torn_tail })
    })
}

pub const fn regime_name(regime: Regime) -> &'static str {
    match regime {
        Regime::Unproven => "unproven",
        Regime::Durable => "durable",
        Regime::Migrates => "migrating",
    }
}

/// What a guard does about a record that it cannot use.
const fn effect(record: &Inspected, defect: Defect) -> &'static str {
    match (record.is_lease, defect) {
        (true, Defect::Store(BadReason::Unreadable(_))) => {
            "the node sends nothing until it can read its lease"
        }
        (true, _) => {
            "the node sends nothing until `groundhog store clear DIR lease`. Give it a new key then: under the old one, \
             clearing the record or restoring a backup reuses sequences, which peers refuse as replays"
        }
        (false, Defect::Unsupported) => "the peer is refused until the record is cleared",
        (false, _) => {
            "the peer is quarantined after each start, until an accepted message replaces the record"
        }
    }
}

/// Describes a record in a few lines: a summary of its content, its peer, and its file.
fn record_text(record: &Inspected, files: &StoreContents) -> String {
    let summary = match record.finding {
        Ok(Content::Lease(end)) => format!("lease     sequence numbers reserved up to {end}"),
        Ok(Content::Peer(regime, highest, _)) => {
            format!("peer      highest {highest}, {} counter", regime_name(regime))
        }
        Ok(_) => "other".to_owned(),
        Err(defect) => {
            const LABEL: &str = "BAD       ";
            let explanation = format!("{defect}; {}", effect(record, defect));
            format!("{LABEL}{}", wrapped(&explanation, width(), LABEL.len()))
        }
    };
    let peer_line = match record.peer {
        Some(peer) => format!("  from    {peer}\n"),
        None if record.is_lease => String::new(),
        None => "  from    unknown: its key cannot be recovered\n".to_owned(),
    };
    let name = record.record;
    let size = files.file_bytes.get(&name).map_or("no file".to_owned(), |bytes| counted(*bytes, "byte"));
    let marker = if files.unmarked.contains(&name) { ", no marker yet" } else { "" };
    format!("{summary}\n{peer_line}  record  {name}  {size}{marker}\n\n")
}

fn totals_line(records: &[Inspected], files: &StoreContents) -> String {
    let peers = records.iter().filter(|record| !record.is_lease).count() as u64;
    let lease = if records.iter().any(|record| record.is_lease) { "a lease" } else { "no lease" };
    let bad = count(records.iter().filter(|record| record.finding.is_err()).count() as u64);
    let bytes = counted(files.file_bytes.values().sum(), "byte");
    format!("a guard's store with {} and {lease}, {bad} unusable, {bytes}\n", counted(peers, "peer record"))
}

fn record_json(record: &Inspected, files: &StoreContents) -> Value {
    let mut data = match record.finding {
        Ok(Content::Lease(end)) => json!({ "leased": end }),
        Ok(Content::Peer(regime, highest, _)) => json!({ "high": highest, "regime": regime_name(regime) }),
        Ok(_) => json!({}),
        Err(defect) => {
            json!({ "bad": defect.id(), "why": defect.to_string(), "effect": effect(record, defect) })
        }
    };
    data["table"] = json!(if record.is_lease { "sender" } else { "receiver" });
    data["peer"] = json!(record.peer);
    data["record"] = json!(record.record.to_string());
    data["bytes"] = json!(files.file_bytes.get(&record.record));
    data["marked"] = json!(!files.unmarked.contains(&record.record));
    data
}
