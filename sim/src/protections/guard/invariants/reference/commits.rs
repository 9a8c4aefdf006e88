//! Checks what a guard's batches write, when its results are released, and what a failed batch restores.

use super::Mismatch;
use super::tables::{Summary, Tables};
use crate::program::prelude::*;
use groundhog_engine::guard::events::Decision;
use groundhog_engine::host::observe::{BatchNumber, RecordName};

/// The specified number of transitions at which a batch refuses further ones.
const BATCH_LIMIT: usize = 65_536;

#[derive(Clone, Copy)]
pub(super) enum Reply {
    Verdict(Decision),
    Sequence { lease_end: u64 },
}

struct Unreleased {
    reply: Reply,
    /// The stored record from which it was computed.
    source: Option<RecordName>,
    /// Whether a write was pending at the time.
    must_wait: bool,
}

struct Rollback {
    digest: [u8; 32],
    committed_changes: u64,
    summary: Summary,
}

#[derive(Default)]
pub(super) struct Commits {
    /// The replies that are not released yet, by transition number.
    unreleased: BTreeMap<u64, Unreleased>,
    /// The last transition that waits for the batch in flight.
    in_flight_through: Option<u64>,
    durable_through: Option<u64>,
    in_flight_records: Vec<RecordName>,
    /// Records of failed batches, which may be written again without a change.
    in_doubt: BTreeSet<RecordName>,
    last_rollback: Option<Rollback>,
    /// Replies that were rolled back, and that their callers have not received yet.
    owed_failures: usize,
}

impl Commits {
    /// Registers the reply of the current transition.
    pub fn hold(&mut self, tables: &Tables, reply: Reply, source: Option<RecordName>) {
        if let Some(last) = &mut self.in_flight_through
            && tables.dirty.is_empty()
        {
            *last = tables.transition;
        }
        let must_wait = self.in_flight_through.is_some() || !tables.dirty.is_empty();
        self.unreleased.insert(tables.transition, Unreleased { reply, source, must_wait });
    }

    /// Checks that a closed batch writes or removes exactly the changed records.
    pub fn closed(
        &mut self,
        tables: &mut Tables,
        records: &[(RecordName, Option<u32>)],
        own_record: RecordName,
    ) -> Result<(), Mismatch> {
        self.in_flight_through = Some(tables.transition);
        self.in_flight_records.clear();
        tables.dirty.sort_unstable();
        for &(name, length) in records {
            self.in_flight_records.push(name);
            if tables.dirty.binary_search(&name).is_ok() {
                if length.is_some() != (name == own_record || tables.peers.contains_key(&name)) {
                    let did = if length.is_some() { "kept the obsolete" } else { "removed the live" };
                    return Err(format!("{did} record {}", name.short()));
                }
            } else if !self.in_doubt.contains(&name) {
                return Err(format!("wrote record {}, which had not changed", name.short()));
            }
            if length.is_none() {
                // A release does not list a record that its batch removes.
                for result in self.unreleased.values_mut() {
                    result.source.take_if(|source| *source == name);
                }
            }
        }
        self.in_flight_records.sort_unstable();
        match tables.dirty.drain(..).find(|name| self.in_flight_records.binary_search(name).is_err()) {
            Some(name) => Err(format!("omitted the changed record {} from its batch", name.short())),
            None => Ok(()),
        }
    }

    pub fn durable(&mut self, tables: &mut Tables) {
        self.in_doubt.clear();
        if let Some(last) = self.in_flight_through.take() {
            self.durable_through = Some(last);
            tables.commit_through(last);
        }
    }

    /// Rolls the model back, and compares the engine's state digest with that of the previous rollback. The
    /// digest covers state that verdicts rarely reveal, such as single bits of a filter.
    pub fn failed(&mut self, tables: &mut Tables, digest: [u8; 32]) -> Result<(), Mismatch> {
        tables.roll_back();
        self.in_flight_through = None;
        self.in_doubt.extend(&self.in_flight_records);
        let is_lost = |transition: &u64, _: &mut Unreleased| Some(*transition) > self.durable_through;
        self.owed_failures += self.unreleased.extract_if(.., is_lost).count();
        let current =
            Rollback { digest, committed_changes: tables.committed_changes, summary: tables.summary() };
        if let Some(previous) = &self.last_rollback {
            if previous.committed_changes == current.committed_changes && previous.digest != digest {
                return Err("rolled back to two different states with no commit in between".to_owned());
            }
            if previous.summary != current.summary && previous.digest == digest {
                return Err("reported the same digest for two different states".to_owned());
            }
        }
        self.last_rollback = Some(current);
        Ok(())
    }

    /// Checks that a call which ends as `not-durable` was rolled back, or found the batch full.
    pub fn failure_returned(&mut self) -> Result<(), Mismatch> {
        if self.owed_failures > 0 {
            self.owed_failures -= 1;
        } else if self.unreleased.len() < BATCH_LIMIT {
            return Err("failed a call as not-durable although no batch of it had failed".to_owned());
        }
        Ok(())
    }

    /// Returns the reply that the caller must get, if one was registered and not rolled back.
    pub fn released(
        &mut self,
        tables: &mut Tables,
        transition: u64,
        depends: &[(RecordName, BatchNumber)],
    ) -> Result<Option<Reply>, Mismatch> {
        let Some(result) = self.unreleased.remove(&transition) else { return Ok(None) };
        if result.must_wait && Some(transition) > self.durable_through {
            return Err(format!(
                "released the result of transition {transition} before its batch was durable"
            ));
        }
        if let Some(source) = result.source
            && depends.iter().all(|(name, _)| *name != source)
        {
            return Err(format!(
                "released the result of transition {transition} without its dependency on record {}",
                source.short()
            ));
        }
        tables.commit_through(transition);
        Ok(Some(result.reply))
    }
}
