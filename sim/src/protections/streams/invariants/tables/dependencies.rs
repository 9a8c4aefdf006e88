//! The records that each result must name when it is released. `commit/release` checks only the records that are named.

use crate::protections::streams::invariants::prelude::*;
use smallvec::SmallVec;

#[derive(Default)]
pub struct Dependencies {
    /// By transition, until its result is released, abandoned or rolled back.
    required: FxHashMap<u64, SmallVec<[RecordName; 1]>>,
    last_retirement: u64,
}

impl Dependencies {
    pub fn require(&mut self, transition: u64, record: RecordName) {
        self.required.entry(transition).or_default().push(record);
    }

    pub const fn note_retirement(&mut self, transition: u64) {
        self.last_retirement = transition;
    }

    pub fn forget(&mut self, transition: u64) {
        self.required.remove(&transition);
    }

    pub fn check_release(
        &mut self,
        transition: u64,
        named: &[(RecordName, BatchNumber)],
    ) -> Result<(), String> {
        let required = self.required.remove(&transition).unwrap_or_default();
        // A record is not named if a later transition of the same batch has removed it.
        if self.last_retirement > transition {
            return Ok(());
        }
        match required.iter().find(|record| named.iter().all(|(name, _)| name != *record)) {
            Some(record) => {
                Err(format!("released transition {transition} without its dependency on record {record}"))
            }
            None => Ok(()),
        }
    }
}
