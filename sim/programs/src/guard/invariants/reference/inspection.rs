//! Checks what the engine finds in an altered copy of a journal against the simulator's own decoder.

use super::Mismatch;
use crate::guard::journal_copies::{Damage, Inspection};
use crate::guard::two_stores::Merge;
use groundhog_core::invariants::RecordImage;
use groundhog_core::sorted::SortedMap;
use groundhog_core::words::plain;

pub(super) fn check(inspection: &Inspection) -> Result<(), Mismatch> {
    let Inspection { damage, expected, cleared, result } = inspection;
    let mismatch =
        |what: &str| Err(format!("{what} in a copy of its journal with the damage: {}", plain(damage)));
    let journal = match (damage, result) {
        (Damage::NewerVersion, Err(_)) => return Ok(()),
        (Damage::NewerVersion, Ok(_)) => return mismatch("accepted the format"),
        (_, Err(error)) => return mismatch(&format!("met the error {}", error.id())),
        (_, Ok(None)) => return mismatch("found an empty store"),
        (_, Ok(Some(journal))) => journal,
    };
    if journal.is_incomplete != expected.is_incomplete() {
        return mismatch("misjudged whether changes are missing");
    }
    let scan = &journal.contents.scan;
    let intact = scan.records.iter().map(|stored| (stored.name, Some(stored.record.value.clone())));
    let mut reported: SortedMap<_, _> = intact.chain(scan.bad.iter().map(|bad| (bad.name, None))).collect();
    for name in expected.names().filter(|name| Some(*name) != *cleared) {
        let value = match expected.entry(name) {
            RecordImage::Whole { value, .. } => Some(value),
            RecordImage::Absent | RecordImage::Torn => None,
        };
        if reported.remove(&name) != Some(value) {
            return mismatch(&format!("misread record {}", name.short()));
        }
    }
    match reported.keys().next() {
        Some(name) => mismatch(&format!("found the removed record {}", name.short())),
        None => Ok(()),
    }
}

pub(super) fn check_merge(Merge { journal, files, merged, keeps_keys }: &Merge) -> Result<(), Mismatch> {
    let Some(merged) = merged else { return Err("failed to open files beside a journal".to_owned()) };
    if merged.is_incomplete() != journal.is_incomplete() {
        return Err("changed the quarantine of a journal when it merged files into it".to_owned());
    }
    if !keeps_keys {
        return Err("dropped a storage key when it merged files into a journal".to_owned());
    }
    for name in journal.names().chain(merged.names()).chain(files.keys().copied()) {
        let file = files.get(&name).unwrap_or(&RecordImage::Absent);
        if merged.entry(name) != journal.merged_entry(name, file) {
            return Err(format!("wrongly merged record {} of a journal with its file", name.short()));
        }
    }
    Ok(())
}
