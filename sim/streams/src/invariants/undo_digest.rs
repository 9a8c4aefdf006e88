//! `commit/undo-digest`: after a failed batch, the engine's tables hold the last durable value of each
//! record.
//!
//! The engine reports a digest of its tables: the sum of the SHA-256 hashes of its record values and quota
//! records, as four little-endian words. This invariant recomputes it from the disk and from
//! `ReferenceQuota`, the model of the node's token buckets.
//!
//! The disk does not always show what the tables must hold. A failed batch is therefore not checked if it has
//! overwritten a durable value, if a fault has changed a record, or if custody has expired only in memory.
//!
//! A file's generation identifies the durable value among the versions on disk.

use super::prelude::*;
use crate::model::reference_quota::ReferenceQuota;
use crate::model::stores::changed_record;
use groundhog_engine::host::observe::NO_STATE_DIGEST;
use groundhog_engine::identity::signing::sha256;

/// The durable state of one node.
#[derive(Default)]
pub struct Node {
    /// The batch that wrote each record's last durable value.
    durable_generations: IndexMap<RecordName, u64, FxBuildHasher>,
    /// Whether mail has expired from custody in memory. It stays in its record until that is next written.
    custody_expired: bool,
}

/// Compares the digest reported with each failed batch with one computed from the disk.
pub(crate) type UndoDigest = PerNode<Node>;

/// Adds the hash of `value` to the digest, word by word. The order of the values therefore does not matter.
fn add_hash(words: &mut [u64; 4], value: &[u8]) {
    for (word, part) in words.iter_mut().zip(sha256(&[value]).as_chunks().0) {
        *word = word.wrapping_add(u64::from_le_bytes(*part));
    }
}

/// The expected digest for these records and this quota, or `None` if one of the values is no longer known.
fn expected_digest(
    node: NodeId,
    durable_generations: &IndexMap<RecordName, u64, FxBuildHasher>,
    quota: Option<&ReferenceQuota>,
    view: &dyn View,
) -> Option<[u8; 32]> {
    let mut words = [0u64; 4];
    if let Some(quota) = quota {
        quota.encoded()?.for_each(|record| add_hash(&mut words, &record));
    }
    for (record, batch) in durable_generations {
        let value_from_batch = |image: RecordImage| match image {
            RecordImage::Whole { generation, value } if generation == *batch => Some(value),
            _ => None,
        };
        // If the failed batch has replaced the file, look for the durable value among the versions that a
        // power failure could bring back.
        let surviving = || view.surviving_images(node, *record).into_iter().find_map(value_from_batch);
        let value = value_from_batch(view.visible_image(node, *record)).or_else(surviving)?;
        add_hash(&mut words, &value);
    }
    Some(words.map(u64::to_le_bytes).concat().try_into().expect("four words of eight bytes"))
}

impl Node {
    /// Checks the digest that the engine reported after it had rolled back `batch`.
    fn check_rollback(
        &self,
        node: NodeId,
        batch: BatchNumber,
        reported: [u8; 32],
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        let expected = expected_digest(node, &self.durable_generations, now.quotas.get(node), now.view);
        if expected == Some(reported) {
            return findings.checked();
        }
        if expected.is_none() || self.has_fault_changed_a_record(node, now) {
            return findings.skipped();
        }
        findings.checked();
        let detail = "but its tables do not match what was durable before it";
        findings.did_wrong(node, format!("undid batch {}, {detail}", batch.0));
    }

    fn has_fault_changed_a_record(&self, node: NodeId, now: &Now<'_>) -> bool {
        let effects = now.view.effects(node, now.life(node));
        effects.iter().filter_map(changed_record).any(|record| self.durable_generations.contains_key(&record))
    }
}

impl Monitor for UndoDigest {
    reads!(Commit { Opened BatchDurable BatchFailed } Engine { Custody });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let Event::Engine { node, event, .. } = event else { return };
        let state = self.at(*node);
        match event {
            Report::Commit(CommitEvent::Opened { .. }) => {
                let restored = now.store(*node).into_iter().flat_map(|store| &store.open.restored);
                let durable_generations = restored.map(|(name, record)| (*name, record.generation)).collect();
                *state = Node { durable_generations, ..Node::default() };
            }
            Report::Commit(CommitEvent::BatchDurable { batch }) => {
                for (record, is_written) in now.batches.records(*node) {
                    // A record that the batch did not write is one that it removed.
                    if *is_written {
                        state.durable_generations.insert(*record, batch.0);
                    } else {
                        state.durable_generations.swap_remove(record);
                    }
                }
            }
            Report::Own(EngineEvent::Custody { change: CustodyChange::Expired { .. }, .. }) => {
                state.custody_expired = true;
            }
            // Expired mail has left the tables but may still be on disk, so correct digests can differ.
            Report::Commit(CommitEvent::BatchFailed { .. }) if state.custody_expired => findings.skipped(),
            Report::Commit(CommitEvent::BatchFailed { state_digest: NO_STATE_DIGEST, .. }) => {
                findings.skipped()
            }
            Report::Commit(CommitEvent::BatchFailed { batch, state_digest, .. }) => {
                state.check_rollback(*node, *batch, *state_digest, now, findings);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
#[path = "undo_digest_tests.rs"]
mod tests;
