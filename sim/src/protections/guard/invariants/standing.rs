//! Checks `guard/standing`.

use crate::invariants::InvariantKind;
use crate::ledger::mask::{EventMask, event_kinds};
use crate::program::prelude::*;
use crate::protections::guard::calls::Step;
use groundhog_engine::guard::conduct::Standing;
use groundhog_engine::guard::events::GuardEvent;
use groundhog_engine::identity::Did;
use std::any::Any;

/// A peer has up to 100 points and regains one per hour.
const POINT_NS: u64 = 3_600_000_000_000;
const PENALTY_POINTS: u64 = 25;
const QUARANTINED_BELOW: u64 = 50;
const RELEASED_AT: u64 = 60;
const MAX_PEERS: usize = 4_096;

#[derive(Default)]
struct Reputation {
    /// When the peer has all its points again, by the monotonic clock.
    recovered_at_ns: u64,
    standing: Standing,
}

impl Reputation {
    fn score_ns(&self, now_ns: u64) -> u64 {
        (100 * POINT_NS).saturating_sub(self.recovered_at_ns.saturating_sub(now_ns))
    }

    fn standing(&self, now_ns: u64) -> Standing {
        match self.standing {
            Standing::Quarantined if self.score_ns(now_ns) >= RELEASED_AT * POINT_NS => Standing::Good,
            standing => standing,
        }
    }

    fn penalise(&mut self, now_ns: u64) -> Standing {
        self.standing = self.standing(now_ns);
        self.recovered_at_ns = self.recovered_at_ns.max(now_ns).saturating_add(PENALTY_POINTS * POINT_NS);
        if self.standing == Standing::Banned || self.score_ns(now_ns) == 0 {
            self.standing = Standing::Banned;
        } else if self.score_ns(now_ns) < QUARANTINED_BELOW * POINT_NS {
            self.standing = Standing::Quarantined;
        }
        self.standing
    }
}

/// Compares each reported standing with the peer's history of penalties.
#[derive(Default)]
pub(super) struct Standings(BTreeMap<NodeId, BTreeMap<Did, Reputation>>);

impl Judge for Standings {
    const ID: &'static str = "guard/standing";
    const STATES: &'static str = "An invalid signature costs a peer 25 of its 100 points, and it regains one per hour. \
        It is quarantined below 50 points until it has 60 again, and banned at 0. At most 4,096 peers are scored; \
        a new one replaces the least penalised.";
    const ABOUT: About = About { id: Self::ID, kind: InvariantKind::Mechanism, states: Self::STATES };
    const COUNTS_CASES: bool = true;
    const EVENT_KINDS: EventMask = event_kinds![Died, Engine];

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            self.0.remove(node);
        }
        let Some((node, &GuardEvent::Scored { peer, standing, .. })) = event.reported() else { return };
        let Some(now) = found.view.monotonic_clock(node, found.at) else { return found.skipped() };
        let peers = self.0.entry(node).or_default();
        if peers.len() == MAX_PEERS && !peers.contains_key(&peer) {
            let mildest =
                peers.iter().min_by_key(|(_, known)| (known.standing(now.0), known.recovered_at_ns));
            let mildest = *mildest.expect("the table is full").0;
            peers.remove(&mildest);
        }
        let expected = peers.entry(peer).or_default().penalise(now.0);
        compare(node, peer, standing, expected, found);
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        let Some(&Step::Rated { peer, standing }) = value.downcast_ref() else { return };
        let Some(now) = found.view.monotonic_clock(node, found.at) else { return found.skipped() };
        let reputation = self.0.get(&node).and_then(|peers| peers.get(&peer));
        let expected = reputation.map_or(Standing::Good, |reputation| reputation.standing(now.0));
        compare(node, peer, standing, expected, found);
    }
}

fn compare(node: NodeId, peer: Did, standing: Standing, expected: Standing, found: &mut Found<'_>) {
    found.checked();
    if standing != expected {
        let did = format!("rated peer {} as {} instead of {}", peer.short(), standing.id(), expected.id());
        found.violated(
            ViolationSubject::new(node, format!("the standing of peer {} at {node}", peer.short())),
            did,
        );
    }
}
