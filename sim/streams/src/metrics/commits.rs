//! Measures group commits and the size of each store.
//!
//! A node's store is sampled once in each time slice in which one of its batches becomes durable, at each of
//! its crashes, and at the end of the run.

use super::*;
use groundhog_core::metrics::Gauge;

pub const LARGEST_STORE: Gauge = Gauge::new("largest-store", "largest store", "bytes");
pub const FULLEST_STORE: Gauge = Gauge::new("fullest-store", "fullest store", "records");
const BUSIEST_STORE: Gauge = Gauge::new("busiest-store", "busiest store", "batches");

/// A node writes at most one batch while one more gathers.
const MAX_BATCHES: u64 = 2;

/// Collects batch counts, batch sizes and peak store use.
#[derive(Default)]
pub struct Commits {
    /// The time slice in which each node's store was last sampled.
    last_sampled_slice: PerNode<Option<usize>>,
    /// The number of batches with each number of records.
    batches_by_size: BTreeMap<u32, u64>,
    /// The number of batches that became durable in each time slice.
    durable_batches: Vec<u64>,
    /// The number of records in those batches.
    durable_records: Vec<u64>,
    // Each of these is a peak over all nodes. `figures` adds the limit to compare it with.
    unfinished_batches: LimitUse,
    store_bytes: LimitUse,
    store_records: LimitUse,
}

impl Commits {
    fn note_report(&mut self, node: NodeId, report: &Report<'_>, now: &Now<'_>) {
        match report {
            Report::Commit(CommitEvent::BatchClosed { records, .. }) => {
                let records = u32::try_from(records.len()).unwrap_or(u32::MAX);
                *self.batches_by_size.entry(records).or_default() += 1;
                self.sample_unfinished_batches(node, now);
            }
            // A call has added a change to the gathering batch, and may have started that batch.
            Report::Own(EngineEvent::Transition { staged: Some(_), .. }) => {
                self.sample_unfinished_batches(node, now);
            }
            Report::Commit(CommitEvent::BatchDurable { .. }) => {
                self.count_durable_batch(node, now);
                self.sample_store_once_per_slice(node, now);
            }
            _ => {}
        }
    }

    /// Adds the node's latest closed batch, and its records, to the counts of the current time slice.
    fn count_durable_batch(&mut self, node: NodeId, now: &Now<'_>) {
        let records = now.batches.records(node).len() as u64;
        *now.slices.entry(&mut self.durable_batches, now.at) += 1;
        *now.slices.entry(&mut self.durable_records, now.at) += records;
    }

    fn sample_store_once_per_slice(&mut self, node: NodeId, now: &Now<'_>) {
        let slice = now.slices.index(now.at);
        let previous_slice = self.last_sampled_slice.at(node).replace(slice);
        if previous_slice != Some(slice) {
            self.sample_store(node, now);
        }
    }

    fn sample_unfinished_batches(&mut self, node: NodeId, now: &Now<'_>) {
        let unfinished = now.batches.unfinished_count(node);
        self.unfinished_batches.raise_peak(unfinished.into());
    }

    fn sample_store(&mut self, node: NodeId, now: &Now<'_>) {
        let StoreUse { records, bytes } = now.view.store_use(node);
        self.store_bytes.raise_peak(bytes);
        self.store_records.raise_peak(records);
    }
}

impl Monitor for Commits {
    reads!(World { Died } Engine { Transition } Commit { BatchClosed BatchDurable });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
        match *event {
            Event::World(World::Died { node, .. }) => self.sample_store(node, now),
            Event::Engine { node, ref event, .. } => self.note_report(node, event, now),
            _ => {}
        }
    }

    fn figures(&mut self, now: &Now<'_>) -> Figures {
        now.plan.nodes.iter().for_each(|node| self.sample_store(node.id, now));
        let durable =
            [("records", take(&mut self.durable_records)), ("batches", take(&mut self.durable_batches))];
        let durable = Shape::Rates(durable.into_iter().collect());
        let peak = |gauge: Gauge, used, limit| gauge.figure(LimitUse { limit, ..used }, Vec::new());
        let config = &now.plan.config;
        let budget = config.store_budget_bytes;
        // A store holds the sender table and the receiver table, and each can have `stream_capacity` records.
        let max_records = 2 * u64::from(config.stream_capacity);
        let batches_by_size = Shape::Sizes(take(&mut self.batches_by_size));
        vec![
            peak(LARGEST_STORE, self.store_bytes, budget),
            peak(FULLEST_STORE, self.store_records, max_records),
            peak(BUSIEST_STORE, self.unfinished_batches, MAX_BATCHES),
            ("batches", Figure::new("Batches, by their size in records", "records", batches_by_size)),
            ("durable", Figure::new("Records and batches made durable", "records", durable)),
        ]
    }
}
