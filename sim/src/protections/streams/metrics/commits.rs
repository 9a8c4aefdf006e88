//! Group commits, and the stores that they fill.
//!
//! Promise: a node's store is looked at once in every slice in which a batch of it became durable, at each of its deaths, and
//! at the end.

use super::*;

/// A node writes at most one batch while one more gathers.
const MOST_BATCHES: u64 = 2;

/// See the module.
#[derive(Default)]
pub struct Commits {
    slices: Slices,
    /// The slice in which each node's store was last looked at.
    looked_at: PerNode<Option<usize>>,
    sizes: BTreeMap<u32, u64>,
    batches: Vec<u64>,
    records: Vec<u64>,
    // Their limits are the plan's, and are put in at the end.
    under_way: LimitUse,
    store_bytes: LimitUse,
    store_records: LimitUse,
}

impl Commits {
    fn look(&mut self, node: NodeId, now: &Now<'_>) {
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
            Event::World(World::Died { node, .. }) => self.look(node, now),
            Event::Engine { node, ref event, .. } => match event {
                Report::Commit(CommitEvent::BatchClosed { records, .. }) => {
                    let records = u32::try_from(records.len()).unwrap_or(u32::MAX);
                    *self.sizes.entry(records).or_default() += 1;
                    self.under_way.rise(now.batches.in_hand(node).into());
                }
                Report::Own(EngineEvent::Transition { staged: Some(_), .. }) => {
                    self.under_way.rise(now.batches.in_hand(node).into());
                }
                Report::Commit(CommitEvent::BatchDurable { .. }) => {
                    *self.slices.entry(&mut self.batches, now.at) += 1;
                    *self.slices.entry(&mut self.records, now.at) += now.batches.records(node).len() as u64;
                    let slice = Some(self.slices.index(now.at));
                    if std::mem::replace(self.looked_at.at(node), slice) != slice {
                        self.look(node, now);
                    }
                }
                _ => {}
            },
            _ => {}
        }
    }

    fn figures(&mut self, now: &Now<'_>) -> Figures {
        now.plan.nodes.iter().for_each(|node| self.look(node.id, now));
        let durable = [("records", take(&mut self.records)), ("batches", take(&mut self.batches))];
        let durable = Shape::Rates(durable.into_iter().collect());
        let limit = |title, unit, used, limit| {
            let used = LimitUse { limit, ..used };
            Figure::new(title, unit, Shape::Limit { used, over_time: Vec::new() })
        };
        let config = &now.plan.config;
        let (budget, most_records) = (config.store_budget_bytes, 2 * u64::from(config.stream_capacity));
        let sizes = Shape::Sizes(take(&mut self.sizes));
        vec![
            ("largest-store", limit("largest store", "bytes", self.store_bytes, budget)),
            ("fullest-store", limit("fullest store", "records", self.store_records, most_records)),
            ("busiest-store", limit("busiest store", "batches", self.under_way, MOST_BATCHES)),
            ("batches", Figure::new("Batches, by their size in records", "records", sizes)),
            ("durable", Figure::new("Records and batches made durable", "records", durable)),
        ]
    }
}
