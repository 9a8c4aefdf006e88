//! Coverage points for slot charges and the eviction of quota records.

use crate::protections::streams::invariants::prelude::*;

/// The slot and quota usage of one node.
#[derive(Default)]
pub struct NodeUsage {
    /// The slots that were above their floors after the latest new stream.
    over: BTreeSet<Introducer>,
    /// The streams that were charged to quotas in this incarnation, by class.
    charged: [FxHashSet<StreamKey>; 4],
}

/// Counts the coverage points of slots and quotas.
pub type Slots = PerNode<NodeUsage>;

impl Monitor for Slots {
    reads!(World { Booted } Seen { ConnectionAdmitted Answered } Engine { Quota });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            Event::World(World::Booted { node, .. }) => self.at(node).charged = Default::default(),
            Event::Engine { node, event: Report::Own(EngineEvent::Quota { stream, charge, .. }), .. } => {
                let charged = &mut self.at(node).charged[stream.class.index()];
                let is_new = charge.refused.is_none() && charged.insert(stream);
                let records = now.plan.config.quota.map_or(usize::MAX, |quota| quota.records as usize);
                found.reached_if(is_new && charged.len() > records, Point::QuotaVictim);
            }
            Event::Seen(Observed::ConnectionAdmitted { node, slot, .. }) => {
                let charged =
                    now.slots.get(node).and_then(|slots| slots.surely().get(&Introducer::Slot(slot)));
                found.reached_if(charged.is_some_and(|charged| *charged > 0), Point::SlotInheritedDirty);
            }
            Event::Seen(Observed::Answered { node, answer: Answer::Verdict(VerdictKind::First), .. }) => {
                let floor = u64::from(now.limits.floor);
                let charged = now.slots.get(node).into_iter().flat_map(|slots| slots.surely());
                let is_over = |(introducer, charged): &(&Introducer, &u64)| {
                    matches!(introducer, Introducer::Slot(_)) && **charged > floor
                };
                let over: BTreeSet<_> = charged.filter(is_over).map(|(introducer, _)| *introducer).collect();
                let before = &mut self.at(node).over;
                found.reached_if(!over.is_subset(before), Point::FloorCrossed);
                *before = over;
            }
            _ => {}
        }
    }
}
