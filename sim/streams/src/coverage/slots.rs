//! Coverage points for slot charges and the eviction of quota records.

use crate::invariants::prelude::*;

/// The slot and quota usage of one node.
#[derive(Default)]
pub struct NodeUsage {
    /// The slots that were above their floors after the latest new stream.
    slots_above_floor: SortedSet<Introducer>,
    /// The streams that were charged to quotas in this incarnation, by class.
    quota_streams: [FxHashSet<StreamKey>; 4],
}

/// Counts the coverage points of slots and quotas.
pub type Slots = PerNode<NodeUsage>;

impl Monitor for Slots {
    reads!(World { Booted } Seen { ConnectionAdmitted Answered } Engine { Quota });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            // Quotas are kept in memory, so each boot starts without records.
            Event::World(World::Booted { node, .. }) => self.at(node).quota_streams = Default::default(),
            Event::Engine { node, event: Report::Own(EngineEvent::Quota { stream, charge, .. }), .. } => {
                let streams = &mut self.at(node).quota_streams[stream.class.index()];
                // Only a charge that succeeds counts, and only the first of each stream.
                let is_new = charge.refused.is_none() && streams.insert(stream);
                let max_records = now.plan.config.quota.map_or(usize::MAX, |quota| quota.records as usize);
                // More streams than records can have been charged only if a record was evicted.
                let has_evicted = is_new && streams.len() > max_records;
                found.reached_if(has_evicted, Point::QuotaVictim);
            }
            // A new connection's slot is *dirty* if an earlier connection's streams are still charged to it.
            Event::Seen(Observed::ConnectionAdmitted { node, slot, .. }) => {
                let charged = now
                    .slots
                    .get(node)
                    .and_then(|slots| slots.certain_charges().get(&Introducer::Slot(slot)));
                found.reached_if(charged.is_some_and(|charged| *charged > 0), Point::SlotInheritedDirty);
            }
            // A new stream was admitted, which may have taken its slot above the floor.
            Event::Seen(Observed::Answered { node, answer: Answer::Verdict(VerdictKind::First), .. }) => {
                let above_floor = slots_above_floor(node, now);
                let previously_above_floor = &mut self.at(node).slots_above_floor;
                let has_crossed_floor = !above_floor.is_subset(previously_above_floor);
                found.reached_if(has_crossed_floor, Point::FloorCrossed);
                *previously_above_floor = above_floor;
            }
            _ => {}
        }
    }
}

/// The slots of a node that are certainly charged with more streams than the floor.
fn slots_above_floor(node: NodeId, now: &Now<'_>) -> SortedSet<Introducer> {
    let floor = u64::from(now.limits.floor);
    let charges = now.slots.get(node).into_iter().flat_map(|slots| slots.certain_charges());
    charges
        .filter(|&(introducer, &streams)| matches!(introducer, Introducer::Slot(_)) && streams > floor)
        .map(|(introducer, _)| *introducer)
        .collect()
}
