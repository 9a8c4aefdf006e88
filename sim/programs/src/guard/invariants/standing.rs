//! Checks `guard/standing` with a model of peer reputation.
//!
//! A peer's standing follows from a score, which falls with each invalid signature and recovers at a constant
//! rate. The model therefore measures scores in time: one point is one hour of recovery.

use crate::guard::calls::Step;
use groundhog_core::invariants::InvariantKind;
use groundhog_core::program::prelude::*;
use groundhog_engine::guard::conduct::Standing;
use groundhog_engine::guard::events::GuardEvent;
use groundhog_engine::identity::Did;
use std::any::Any;

/// The time in which a peer regains one point.
const POINT_NS: u64 = 3_600_000_000_000;
const MAX_POINTS: u64 = 100;
/// The cost of one invalid signature.
const PENALTY_POINTS: u64 = 25;
const QUARANTINED_BELOW_POINTS: u64 = 50;
const RELEASED_AT_POINTS: u64 = 60;
/// The number of peers whose reputation a guard keeps.
const MAX_PEERS: usize = 4_096;

#[derive(Default)]
struct Reputation {
    /// When the peer has all its points again, by the monotonic clock.
    recovered_at_ns: u64,
    /// The standing after the last penalty.
    standing: Standing,
}

impl Reputation {
    /// The peer's points, multiplied by [`POINT_NS`].
    fn score_ns(&self, now_ns: u64) -> u64 {
        // Each hour that is left until full recovery is one missing point.
        let until_recovered_ns = self.recovered_at_ns.saturating_sub(now_ns);
        (MAX_POINTS * POINT_NS).saturating_sub(until_recovered_ns)
    }

    fn standing(&self, now_ns: u64) -> Standing {
        match self.standing {
            Standing::Quarantined if self.score_ns(now_ns) >= RELEASED_AT_POINTS * POINT_NS => Standing::Good,
            standing => standing,
        }
    }

    /// Applies one penalty, and returns the new standing.
    fn penalise(&mut self, now_ns: u64) -> Standing {
        // First end a quarantine from which the peer has recovered. A ban never ends.
        self.standing = self.standing(now_ns);
        self.recovered_at_ns = self.recovered_at_ns.max(now_ns).saturating_add(PENALTY_POINTS * POINT_NS);
        if self.standing == Standing::Banned || self.score_ns(now_ns) == 0 {
            self.standing = Standing::Banned;
        } else if self.score_ns(now_ns) < QUARANTINED_BELOW_POINTS * POINT_NS {
            self.standing = Standing::Quarantined;
        }
        self.standing
    }
}

/// Compares each reported standing with the peer's history of penalties.
#[derive(Default)]
pub(super) struct Standings {
    /// The penalised peers of each node. A guard keeps them only in memory, so a crash clears them.
    reputations: SortedMap<NodeId, SortedMap<Did, Reputation>>,
}

impl Judge for Standings {
    const ID: &'static str = "guard/standing";
    const STATES: &'static str = "An invalid signature costs a peer 25 of its 100 points, and it regains one per hour. \
        It is quarantined below 50 points until it has 60 again, and banned at 0. At most 4,096 peers are scored; \
        a new one replaces the least penalised.";
    const ABOUT: About = About { id: Self::ID, kind: InvariantKind::Mechanism, states: Self::STATES };
    const COUNTS_CASES: bool = true;
    const EVENT_KINDS: EventMask = event_kinds![Died, Engine];

    /// Checks the standing that the engine reports with each penalty.
    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            self.reputations.remove(node);
        }
        let Some((node, &GuardEvent::Scored { peer, standing, .. })) = event.reported() else { return };
        let Some(now) = found.view.monotonic_clock(node, found.at) else { return found.skipped() };
        let peers = self.reputations.entry(node).or_default();
        if peers.len() == MAX_PEERS && !peers.contains_key(&peer) {
            // Evict the peer with the best standing, and among those the one that recovers first.
            let (&least_penalised, _) = peers
                .iter()
                .min_by_key(|(_, reputation)| (reputation.standing(now.0), reputation.recovered_at_ns))
                .expect("the table is full");
            peers.remove(&least_penalised);
        }
        let expected = peers.entry(peer).or_default().penalise(now.0);
        check_standing(node, peer, standing, expected, found);
    }

    /// Checks a standing that an edge call has read.
    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        let Some(&Step::StandingRead { peer, standing }) = value.downcast_ref() else { return };
        let Some(now) = found.view.monotonic_clock(node, found.at) else { return found.skipped() };
        let reputation = self.reputations.get(&node).and_then(|peers| peers.get(&peer));
        let expected = reputation.map_or(Standing::Good, |reputation| reputation.standing(now.0));
        check_standing(node, peer, standing, expected, found);
    }
}

fn check_standing(node: NodeId, peer: Did, standing: Standing, expected: Standing, found: &mut Found<'_>) {
    found.checked();
    if standing != expected {
        let description =
            format!("rated peer {} as {} instead of {}", peer.short(), standing.id(), expected.id());
        found.violation_about(
            ViolationSubject::new(node, format!("the standing of peer {} at {node}", peer.short())),
            description,
        );
    }
}
