//! Peer reputation: a score that only a peer's own misconduct lowers.
//!
//! A full score is 1.0 and recovers by 0.01 per hour. It is stored as a *penalty*, the time left until full
//! recovery, so a score of 0 is 100 hours. The guard only reports the score to the connection manager, and
//! never refuses a message because of it. A quarantine here is thus only advice, unlike the quarantine that
//! follows a damaged record.
//!
//! A fault of this node, its disk or its clock never lowers a score, because no [`Violation`] represents one.

use crate::identity::Did;
use crate::units::MonotonicNs;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3_600);

/// A penalty above this quarantines the peer (a score below 0.5).
const QUARANTINE_PENALTY: Duration = HOUR.saturating_mul(50);
/// A quarantine ends once the penalty has fallen to this (a score of 0.6).
const RELEASE_PENALTY: Duration = HOUR.saturating_mul(40);
/// A penalty of this much bans the peer (a score of 0).
const BAN_PENALTY: Duration = HOUR.saturating_mul(100);

/// The limit on peers with a lowered score. Without it, an attacker could fill memory by committing
/// violations under newly generated keys.
pub const MAX_SCORED_PEERS: usize = 4_096;

crate::named! {
    /// Proven misconduct of a peer.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Violation {
        /// A deliberate replay, which bans the peer immediately. Only injected bugs report this, because
        /// neither the filter nor the floor can distinguish a replay from a first arrival.
        Replay = "replay",
        /// An envelope that its named sender did not sign.
        InvalidSignature = "invalid-signature",
    }

    /// How to treat a peer, given its score.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Standing {
        /// No restriction.
        #[default]
        Good = "good",
        /// Avoid the peer until its score has recovered to 0.6.
        Quarantined = "quarantined",
        /// Banned until this node restarts.
        Banned = "banned",
    }
}

impl Violation {
    /// The penalty that this violation adds.
    const fn cost(self) -> Duration {
        match self {
            Violation::Replay => BAN_PENALTY,
            Violation::InvalidSignature => HOUR.saturating_mul(25),
        }
    }
}

/// One peer's score.
#[derive(Clone, Copy, Debug, Default)]
struct Score {
    /// The time until the score is full again, as of `updated_at`.
    penalty: Duration,
    updated_at: MonotonicNs,
    standing: Standing,
}

impl Score {
    /// All scores recover at the same rate, so this order within a standing does not change over time.
    fn rank(&self, peer: Did) -> (Standing, MonotonicNs, Did) {
        (self.standing, self.updated_at.plus(self.penalty), peer)
    }

    /// Applies the recovery up to `now`, and returns the updated standing.
    fn advance_to(&mut self, now: MonotonicNs) -> Standing {
        self.penalty = self.penalty.saturating_sub(now.since(self.updated_at));
        self.updated_at = now;
        // Recovery never lifts a ban. A quarantine ends at a lower penalty than it starts at, so it does not
        // flap.
        self.standing = match self.standing {
            Standing::Banned => Standing::Banned,
            _ if self.penalty >= BAN_PENALTY => Standing::Banned,
            _ if self.penalty > QUARANTINE_PENALTY => Standing::Quarantined,
            Standing::Quarantined if self.penalty > RELEASE_PENALTY => Standing::Quarantined,
            Standing::Quarantined | Standing::Good => Standing::Good,
        };
        self.standing
    }
}

/// The scores of the peers that have committed a violation.
#[derive(Debug, Default)]
pub struct Conduct {
    /// Each score as of the peer's latest violation.
    scores: BTreeMap<Did, Score>,
    ranks: BTreeSet<(Standing, MonotonicNs, Did)>,
}

impl Conduct {
    /// Returns the peer's standing at `now`.
    pub fn standing(&mut self, peer: &Did, now: MonotonicNs) -> Standing {
        self.scores.get(peer).copied().map_or(Standing::Good, |mut score| score.advance_to(now))
    }

    /// Lowers a peer's score and returns its new standing. At [`MAX_SCORED_PEERS`], a new offender
    /// replaces the peer with the best standing and score.
    pub fn violated(&mut self, peer: Did, violation: Violation, now: MonotonicNs) -> Standing {
        if self.scores.len() >= MAX_SCORED_PEERS && !self.scores.contains_key(&peer) {
            let least_penalised = self.least_penalised(now).expect("the table is full");
            self.remove(least_penalised);
        }
        let mut score = self.remove(peer).unwrap_or_default();
        // Apply the recovery so far before adding the cost, and then derive the new standing.
        score.advance_to(now);
        score.penalty += violation.cost();
        score.advance_to(now);
        self.ranks.insert(score.rank(peer));
        self.scores.insert(peer, score);
        score.standing
    }

    fn remove(&mut self, peer: Did) -> Option<Score> {
        let score = self.scores.remove(&peer)?;
        self.ranks.remove(&score.rank(peer));
        Some(score)
    }

    /// The peer with the best standing. Among equals, the one that recovers first is chosen.
    fn least_penalised(&self, now: MonotonicNs) -> Option<Did> {
        // A quarantine may have ended since it was ranked, so the first quarantined peer is a candidate too.
        let first_quarantined =
            self.ranks.range((Standing::Quarantined, MonotonicNs(0), Did([0; 20]))..).next();
        let ranks = self.ranks.first().into_iter().chain(first_quarantined).map(|(_, _, peer)| {
            let mut score = self.scores[peer];
            (score.advance_to(now), score.penalty, *peer)
        });
        let (_standing, _penalty, peer) = ranks.min()?;
        Some(peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MALLORY: Did = Did([6; 20]);

    fn at_second(seconds: u64) -> MonotonicNs {
        MonotonicNs(seconds * 1_000_000_000)
    }

    /// Mallory's standing at `seconds`, after an invalid signature at each second in `violations`.
    fn standing_after(violations: &[u64], seconds: u64) -> Standing {
        let mut conduct = Conduct::default();
        for second in violations {
            conduct.violated(MALLORY, Violation::InvalidSignature, at_second(*second));
        }
        assert_eq!(
            conduct.standing(&Did([1; 20]), at_second(seconds)),
            Standing::Good,
            "other peers are unaffected"
        );
        conduct.standing(&MALLORY, at_second(seconds))
    }

    #[test]
    fn four_simultaneous_invalid_signatures_ban_but_five_are_needed_over_time() {
        // Each invalid signature costs 0.25. After one second of recovery, four leave the score just above 0.
        assert_eq!(standing_after(&[0; 2], 0), Standing::Good, "a score of 0.5");
        assert_eq!(standing_after(&[0; 3], 0), Standing::Quarantined);
        assert_eq!(standing_after(&[0; 4], 0), Standing::Banned);
        assert_eq!(standing_after(&[0, 0, 0, 1], 1), Standing::Quarantined);
        assert_eq!(standing_after(&[0, 0, 0, 1, 1], 1), Standing::Banned);
        assert_eq!(standing_after(&[0; 4], 1_000_000_000), Standing::Banned, "no ban ends");
    }

    #[test]
    fn a_quarantine_ends_when_the_score_recovers_to_six_tenths() {
        const HOURS: u64 = 3_600;
        // Three violations leave a score of 0.25, which takes 35 hours to reach 0.6.
        assert_eq!(standing_after(&[0; 3], 25 * HOURS), Standing::Quarantined);
        assert_eq!(standing_after(&[0; 3], 35 * HOURS - 1), Standing::Quarantined);
        assert_eq!(standing_after(&[0; 3], 35 * HOURS), Standing::Good);
    }

    #[test]
    fn fresh_keys_neither_exceed_the_limit_nor_lift_a_ban() {
        let mut conduct = Conduct::default();
        conduct.violated(MALLORY, Violation::Replay, at_second(0));
        // Fill the table with lightly penalised peers, so that the next offender must replace one.
        for number in 1..MAX_SCORED_PEERS {
            let mut peer = Did([0xff; 20]);
            peer.0[12..].copy_from_slice(&(number as u64).to_be_bytes());
            conduct.violated(peer, Violation::InvalidSignature, at_second(0));
        }
        conduct.violated(Did([1; 20]), Violation::InvalidSignature, at_second(0));
        assert_eq!(conduct.scores.len(), MAX_SCORED_PEERS);
        assert_eq!(conduct.standing(&MALLORY, at_second(0)), Standing::Banned);
    }

    #[test]
    fn a_peer_that_has_recovered_from_quarantine_is_replaced_first() {
        let other = Did([1; 20]);
        for (hours, replaced) in [(1, other), (60, MALLORY)] {
            let mut conduct = Conduct::default();
            for _ in 0..3 {
                conduct.violated(MALLORY, Violation::InvalidSignature, at_second(0));
            }
            let now = at_second(hours * 3_600);
            conduct.violated(other, Violation::InvalidSignature, now);
            assert_eq!(conduct.least_penalised(now), Some(replaced));
        }
    }

    #[test]
    fn one_replay_bans() {
        let mut conduct = Conduct::default();
        assert_eq!(conduct.violated(MALLORY, Violation::Replay, at_second(5)), Standing::Banned);
    }
}
