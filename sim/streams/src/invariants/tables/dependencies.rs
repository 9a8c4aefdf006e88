//! Checks that each result lists all the records that it was computed from.
//!
//! When the engine releases a result to its caller, it reports the records that the result depends on.
//! `commit/release` checks that those are durable, but cannot notice one that is omitted. The model of the
//! tables therefore notes each record that a decision reads, and this file compares the two lists.

use crate::invariants::prelude::*;

/// The records that each pending result must list.
#[derive(Default)]
pub struct Dependencies {
    /// The records by transition number. An entry stays until its result is released, abandoned or rolled
    /// back.
    required: FxHashMap<u64, SmallVec<RecordName, 1>>,
    /// The latest transition that retired each record. It matters only to results that were pending then.
    retired_by: FxHashMap<RecordName, u64>,
}

impl Dependencies {
    /// Notes that the transition's result depends on the record.
    pub fn require(&mut self, transition: u64, record: RecordName) {
        self.required.entry(transition).or_default().push(record);
    }

    pub fn note_retirement(&mut self, transition: u64, record: RecordName) {
        if self.required.is_empty() {
            // No result is pending, so no retirement so far can excuse an omission.
            self.retired_by.clear();
        } else {
            self.retired_by.insert(record, transition);
        }
    }

    /// Drops a transition whose result will never be released.
    pub fn forget(&mut self, transition: u64) {
        self.required.remove(&transition);
    }

    /// Checks the records that the engine has `reported` with a result. An error names the first missing one.
    pub fn check_release(
        &mut self,
        transition: u64,
        reported: &[(RecordName, BatchNumber)],
    ) -> Result<(), String> {
        let required = self.required.remove(&transition).unwrap_or_default();
        // The engine omits a record if a later transition of the same batch has removed it. The model does
        // not track which batch a transition joins, so any later retirement of that record excuses it.
        let is_retired = |record: &RecordName| self.retired_by.get(record).is_some_and(|by| *by > transition);
        let is_reported = |record: &RecordName| reported.iter().any(|(name, _)| name == record);
        match required.iter().find(|record| !is_reported(record) && !is_retired(record)) {
            Some(record) => {
                Err(format!("released transition {transition} without its dependency on record {record}"))
            }
            None => Ok(()),
        }
    }
}
