//! Checks what a guard's batches write, when its results are released, and what a failed batch restores.

use super::Mismatch;
use super::tables::{Summary, Tables};
use crate::guard::invariants::BATCH_LIMIT;
use groundhog_core::sorted::{SharedSort, SortedMap, SortedSet};
use groundhog_engine::RecordName;
use groundhog_engine::guard::events::Decision;
use groundhog_engine::host::observe::{BatchNumber, NO_STATE_DIGEST};

/// The result that a transition must return to its caller.
#[derive(Clone, Copy)]
pub(super) enum Reply {
    Verdict(Decision),
    /// Sequences from a lease that ends at `lease_end`.
    Sequence {
        lease_end: u64,
    },
}

/// A reply that has been computed but not released.
struct PendingReply {
    reply: Reply,
    /// The stored record from which it was computed. The engine must report it as a dependency of the reply.
    source_record: Option<RecordName>,
    /// Whether a write was pending when it was computed. If so, it must not be released until that write is
    /// durable.
    must_wait: bool,
}

/// The state after a failed batch was rolled back.
struct Rollback {
    digest: [u8; 32],
    /// The value of [`Tables::committed_changes`], which shows whether anything was committed between two
    /// rollbacks.
    committed_changes: u64,
    /// A summary of the model's state. If two summaries differ, the engine's digests must differ too.
    summary: Summary,
}

/// The model of one guard's group commit.
#[derive(Default)]
pub(super) struct Commits {
    /// The replies that are not released yet, by transition number.
    unreleased: SortedMap<u64, PendingReply>,
    /// The last transition that waits for the batch in flight, or `None` if no batch is in flight.
    in_flight_through: Option<u64>,
    /// The last transition whose batch is durable.
    durable_through: Option<u64>,
    in_flight_records: Vec<RecordName>,
    /// The records of failed batches. Their state on disk is unknown, so a later batch may write them again
    /// although they have not changed.
    uncertain_records: SortedSet<RecordName>,
    /// The latest batch that has removed each record.
    removed_by: SortedMap<RecordName, BatchNumber>,
    last_rollback: Option<Rollback>,
    /// Replies that were rolled back, and that their callers have not received yet.
    undelivered_failures: usize,
}

impl Commits {
    /// Registers the reply of the current transition.
    pub fn register_reply(&mut self, tables: &Tables, reply: Reply, source_record: Option<RecordName>) {
        // If no record has changed since the batch in flight closed, this reply waits only for that batch.
        if let Some(last) = &mut self.in_flight_through
            && tables.dirty.is_empty()
        {
            *last = tables.transition;
        }
        let must_wait = self.in_flight_through.is_some() || !tables.dirty.is_empty();
        self.unreleased.insert(tables.transition, PendingReply { reply, source_record, must_wait });
    }

    /// Checks that a closed batch writes or removes exactly the changed records.
    ///
    /// `records` gives the length of each record that is written, or `None` for one that is removed.
    /// `lease_record` holds the node's own sequence lease, and must never be removed.
    pub fn on_batch_closed(
        &mut self,
        tables: &mut Tables,
        batch: BatchNumber,
        records: &[(RecordName, Option<u32>)],
        lease_record: RecordName,
    ) -> Result<(), Mismatch> {
        self.in_flight_through = Some(tables.transition);
        self.in_flight_records.clear();
        tables.dirty.order();
        for &(name, length) in records {
            let is_written = length.is_some();
            self.in_flight_records.push(name);
            let has_changed = tables.dirty.binary_search(&name).is_ok();
            if !has_changed && !self.uncertain_records.contains(&name) {
                return Err(format!("wrote record {}, which had not changed", name.short()));
            }
            let is_named_peer = tables.peers.get(&name).is_some_and(|peer| !peer.status.is_nameless);
            if is_written != (name == lease_record || is_named_peer) {
                let did = if is_written { "kept the obsolete" } else { "removed the live" };
                return Err(format!("{did} record {}", name.short()));
            }
            if !is_written {
                // A removed record has no version on disk, so the engine omits it from a reply's
                // dependencies.
                self.removed_by.insert(name, batch);
                for pending in self.unreleased.values_mut() {
                    pending.source_record.take_if(|source_record| *source_record == name);
                }
            }
        }
        // Every changed record must be in the batch.
        self.in_flight_records.order();
        match tables.dirty.drain(..).find(|name| self.in_flight_records.binary_search(name).is_err()) {
            Some(name) => Err(format!("omitted the changed record {} from its batch", name.short())),
            None => Ok(()),
        }
    }

    /// Commits the transitions that waited for the batch in flight.
    pub fn on_batch_durable(&mut self, tables: &mut Tables) {
        self.uncertain_records.clear();
        if let Some(last) = self.in_flight_through.take() {
            self.durable_through = Some(last);
            tables.commit_through(last);
        }
    }

    /// Rolls the model back, and compares the engine's state digest with that of the previous rollback. The
    /// digest covers state that verdicts rarely reveal, such as single bits of a filter.
    pub fn on_batch_failed(
        &mut self,
        tables: &mut Tables,
        digest: [u8; 32],
        now_ns: u64,
    ) -> Result<(), Mismatch> {
        tables.roll_back(now_ns);
        self.in_flight_through = None;
        self.uncertain_records.extend(&self.in_flight_records);
        // Every reply after the last durable transition fails. `None` compares below every `Some`, so all of
        // them fail if no batch is durable yet.
        let is_lost = |transition: &u64, _: &PendingReply| Some(*transition) > self.durable_through;
        self.undelivered_failures += self.unreleased.remove_matching(is_lost).len();
        if digest == NO_STATE_DIGEST {
            return Ok(());
        }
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
    pub fn on_failure_returned(&mut self) -> Result<(), Mismatch> {
        if self.undelivered_failures > 0 {
            self.undelivered_failures -= 1;
        } else if self.unreleased.len() < BATCH_LIMIT {
            // Each transition in a batch has an unreleased reply, so with so few the batch cannot be full.
            return Err("failed a call as not-durable although no batch of it had failed".to_owned());
        }
        Ok(())
    }

    /// Checks that a reply is not released too early, and that `depends` lists the record that it was
    /// computed from. Returns the reply that the caller must get, if one was registered and not rolled back.
    pub fn on_released(
        &mut self,
        tables: &mut Tables,
        transition: u64,
        depends: &[(RecordName, BatchNumber)],
    ) -> Result<Option<Reply>, Mismatch> {
        let Some(pending) = self.unreleased.remove(&transition) else { return Ok(None) };
        if pending.must_wait && Some(transition) > self.durable_through {
            return Err(format!(
                "released the result of transition {transition} before its batch was durable"
            ));
        }
        if let Some(source_record) = pending.source_record
            && depends.iter().all(|(name, _)| *name != source_record)
        {
            return Err(format!(
                "released the result of transition {transition} without its dependency on record {}",
                source_record.short()
            ));
        }
        self.check_versions(transition, depends)?;
        // The caller has the result now, so this transition and the earlier ones can no longer be rolled
        // back.
        tables.commit_through(transition);
        Ok(Some(pending.reply))
    }

    /// Checks that `depends` lists each record once, and no version that is a removal. Such a version shows
    /// that the engine still tracks a record that it no longer has.
    fn check_versions(&self, transition: u64, depends: &[(RecordName, BatchNumber)]) -> Result<(), Mismatch> {
        let mut listed = SortedSet::new();
        for (name, batch) in depends {
            let mistake = if !listed.insert(*name) {
                "a repeated dependency on"
            } else if self.removed_by.get(name) == Some(batch) {
                "a dependency on the removed"
            } else {
                continue;
            };
            return Err(format!(
                "released the result of transition {transition} with {mistake} record {}",
                name.short()
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_engine::store::name::record_name;

    #[test]
    fn a_result_lists_each_record_once_and_no_removal() {
        let name = record_name("peer");
        let mut commits = Commits::default();
        commits.removed_by.insert(name, BatchNumber(1));
        let removal = (name, BatchNumber(1));
        let recreated = (name, BatchNumber(2));
        assert_eq!(commits.check_versions(0, &[recreated]), Ok(()));
        assert!(commits.check_versions(0, &[removal]).unwrap_err().contains("the removed record"));
        assert!(commits.check_versions(0, &[recreated, recreated]).unwrap_err().contains("repeated"));
    }
}
