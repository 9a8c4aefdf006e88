//! Measures group commits and the size of each store.
//!
//! A node's store is sampled once in each time slice in which one of its batches becomes durable, at each of
//! its crashes, and at the end of the run.

use super::*;

/// A node writes at most one batch while one more gathers.
const MAX_BATCHES: u64 = 2;

/// Collects batch counts, batch sizes and peak store use.
#[derive(Default)]
pub struct Commits {
    slices: Slices,
    /// The time slice in which each node's store was last sampled.
    sampled_in: PerNode<Option<usize>>,
    sizes: BTreeMap<u32, u64>,
    batches: Vec<u64>,
    records: Vec<u64>,
    // The limits of these three come from the plan, and are filled in at the end.
    batches_in_flight: LimitUse,
    store_bytes: LimitUse,
    store_records: LimitUse,
}

impl Commits {
    fn sample_store(&mut self, node: NodeId, now: &Now<'_>) {
        let StoreUse { records, bytes } = now.view.store_use(node);
        self.store_bytes.rise(bytes);
        self.store_records.rise(records);
    }
}

impl Monitor for Commits {
    reads!(World { Died } Engine { Transition } Commit { BatchClosed BatchDurable });

    fn begin(&mut self, plan: &Plan) -> bool {
        self.slices = Slices::of(plan);
        true
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
        match *event {
            Event::World(World::Died { node, .. }) => self.sample_store(node, now),
            Event::Engine { node, ref event, .. } => match event {
                Report::Commit(CommitEvent::BatchClosed { records, .. }) => {
                    let records = u32::try_from(records.len()).unwrap_or(u32::MAX);
                    *self.sizes.entry(records).or_default() += 1;
                    self.batches_in_flight.rise(now.batches.in_hand(node).into());
                }
                Report::Own(EngineEvent::Transition { staged: Some(_), .. }) => {
                    self.batches_in_flight.rise(now.batches.in_hand(node).into());
                }
                Report::Commit(CommitEvent::BatchDurable { .. }) => {
                    *self.slices.entry(&mut self.batches, now.at) += 1;
                    *self.slices.entry(&mut self.records, now.at) += now.batches.records(node).len() as u64;
                    let slice = Some(self.slices.index(now.at));
                    if std::mem::replace(self.sampled_in.at(node), slice) != slice {
                        self.sample_store(node, now);
                    }
                }
                _ => {}
            },
            _ => {}
        }
    }

    fn figures(&mut self, now: &Now<'_>) -> Figures {
        now.plan.nodes.iter().for_each(|node| self.sample_store(node.id, now));
        let durable = [("records", take(&mut self.records)), ("batches", take(&mut self.batches))];
        let durable = Shape::Rates(durable.into_iter().collect());
        let limit = |title, unit, used, limit| {
            let used = LimitUse { limit, ..used };
            Figure::new(title, unit, Shape::Limit { used, over_time: Vec::new() })
        };
        let config = &now.plan.config;
        let budget = config.store_budget_bytes;
        let most_records = 2 * u64::from(config.stream_capacity);
        let sizes = Shape::Sizes(take(&mut self.sizes));
        vec![
            ("largest-store", limit("largest store", "bytes", self.store_bytes, budget)),
            ("fullest-store", limit("fullest store", "records", self.store_records, most_records)),
            ("busiest-store", limit("busiest store", "batches", self.batches_in_flight, MAX_BATCHES)),
            ("batches", Figure::new("Batches, by their size in records", "records", sizes)),
            ("durable", Figure::new("Records and batches made durable", "records", durable)),
        ]
    }
}
