//! How peers behave: a score that only their own faults lower.
//!
//! A score of 1.0 is kept here as what is missing from it, in time: one hundredth comes back in an hour, so the whole score is
//! 100 hours. It is told to whoever manages connections. The guard itself refuses nobody for it.
//!
//! Promise: a fault of this node, its disk or its clock lowers nobody's score, since no [`Violation`] stands for one.

use crate::identity::Did;
use crate::units::MonotonicNs;
use std::collections::BTreeMap;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3_600);

/// Above this the peer is quarantined: a score below 0.5.
const QUARANTINE: Duration = HOUR.saturating_mul(50);
/// Down here it is trusted again: a score of 0.6.
const RELEASE: Duration = HOUR.saturating_mul(40);
/// The whole score.
const BAN: Duration = HOUR.saturating_mul(100);

crate::named! {
    /// What a peer did wrong, beyond doubt.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Violation {
        /// It sent a copy on purpose: banned at once. No guard without an injected bug says so, since neither its filter nor its floor
        /// can tell a copy from a first arrival.
        Replay = "replay",
        /// It sent an envelope that its sender did not sign.
        InvalidSignature = "invalid-signature",
    }

    /// What a peer's score means for it.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Standing {
        /// Nothing.
        #[default]
        Good = "good",
        /// Keep it at a distance until its score is 0.6 again.
        Quarantined = "quarantined",
        /// For as long as this node runs.
        Banned = "banned",
    }
}

impl Violation {
    const fn cost(self) -> Duration {
        match self {
            Violation::Replay => BAN,
            Violation::InvalidSignature => HOUR.saturating_mul(25),
        }
    }
}

#[derive(Debug, Default)]
struct Score {
    missing: Duration,
    at: MonotonicNs,
    standing: Standing,
}

impl Score {
    fn at(&mut self, now: MonotonicNs) -> Standing {
        self.missing = self.missing.saturating_sub(now.since(self.at));
        self.at = now;
        self.standing = match self.standing {
            Standing::Banned => Standing::Banned,
            _ if self.missing >= BAN => Standing::Banned,
            _ if self.missing > QUARANTINE => Standing::Quarantined,
            Standing::Quarantined if self.missing > RELEASE => Standing::Quarantined,
            Standing::Quarantined | Standing::Good => Standing::Good,
        };
        self.standing
    }
}

/// The scores of all peers that have violated anything.
#[derive(Debug, Default)]
pub struct Conduct(BTreeMap<Did, Score>);

impl Conduct {
    /// What the peer's score means now.
    pub fn standing(&mut self, peer: &Did, now: MonotonicNs) -> Standing {
        self.0.get_mut(peer).map_or(Standing::Good, |score| score.at(now))
    }

    /// Lowers a peer's score, and gives what it means now. Neighbours with a whole score are forgotten.
    pub fn violated(&mut self, peer: Did, violation: Violation, now: MonotonicNs) -> Standing {
        self.0.retain(|_, score| score.at(now) != Standing::Good || score.missing > Duration::ZERO);
        let score = self.0.entry(peer).or_default();
        score.at(now);
        score.missing += violation.cost();
        score.at(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MALLORY: Did = Did([6; 20]);

    fn at(seconds: u64) -> MonotonicNs {
        MonotonicNs(seconds * 1_000_000_000)
    }

    fn after(violations: &[u64], seconds: u64) -> Standing {
        let mut conduct = Conduct::default();
        for second in violations {
            conduct.violated(MALLORY, Violation::InvalidSignature, at(*second));
        }
        assert_eq!(conduct.standing(&Did([1; 20]), at(seconds)), Standing::Good, "others are not concerned");
        conduct.standing(&MALLORY, at(seconds))
    }

    #[test]
    fn four_invalid_signatures_at_once_ban_and_a_fifth_is_needed_where_time_passes() {
        assert_eq!(after(&[0; 2], 0), Standing::Good, "a score of 0.5");
        assert_eq!(after(&[0; 3], 0), Standing::Quarantined);
        assert_eq!(after(&[0; 4], 0), Standing::Banned);
        assert_eq!(after(&[0, 0, 0, 1], 1), Standing::Quarantined);
        assert_eq!(after(&[0, 0, 0, 1, 1], 1), Standing::Banned);
        assert_eq!(after(&[0; 4], 1_000_000_000), Standing::Banned, "no ban ends");
    }

    #[test]
    fn a_quarantine_ends_at_six_tenths_and_begins_below_a_half() {
        const HOURS: u64 = 3_600;
        assert_eq!(after(&[0; 3], 25 * HOURS), Standing::Quarantined);
        assert_eq!(after(&[0; 3], 35 * HOURS - 1), Standing::Quarantined);
        assert_eq!(after(&[0; 3], 35 * HOURS), Standing::Good);
    }

    #[test]
    fn one_replay_bans() {
        let mut conduct = Conduct::default();
        assert_eq!(conduct.violated(MALLORY, Violation::Replay, at(5)), Standing::Banned);
    }
}
