//! Checks that each result lists all the records that it was computed from.
//!
//! When the engine *releases* a result to its caller, it reports the records that the result depends on.
//! `commit/release` checks that those are durable, but cannot notice one that is omitted. The model of the
//! tables therefore notes each record that a decision reads, and this file compares the two lists.
//!
//! A *transition* is the engine's handling of one call: a reservation, an admission or a take of mail.

use crate::protections::streams::invariants::prelude::*;
use smallvec::SmallVec;

/// The records that each pending result must list.
#[derive(Default)]
pub struct Dependencies {
    /// The records by transition number. An entry stays until its result is released, abandoned or rolled
    /// back.
    required: FxHashMap<u64, SmallVec<[RecordName; 1]>>,
    /// The latest transition that retired a stream.
    last_retiring_transition: u64,
}

impl Dependencies {
    /// Notes that the transition's result depends on the record.
    pub fn require(&mut self, transition: u64, record: RecordName) {
        self.required.entry(transition).or_default().push(record);
    }

    pub const fn note_retirement(&mut self, transition: u64) {
        self.last_retiring_transition = transition;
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
        // The engine omits a record if a later transition of the same batch has removed it. Any later
        // retirement may have done that, so the list cannot be checked.
        if self.last_retiring_transition > transition {
            return Ok(());
        }
        match required.iter().find(|record| reported.iter().all(|(name, _)| name != *record)) {
            Some(record) => {
                Err(format!("released transition {transition} without its dependency on record {record}"))
            }
            None => Ok(()),
        }
    }
}
