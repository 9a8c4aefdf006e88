//! Places the times of a transaction or a delegation at the edge of their validity, to find off-by-one
//! errors and overflows in the victim's checks. The tables pair each choice with its weight.

use crate::conformance::verification::wire::WireTransaction;
use crate::model::lifespan::CLOCK_TOLERANCE_MS;
use crate::model::specified::MAX_LIFETIME_MS;
use crate::world::hostile::HostilePeer;
use groundhog_engine::identity::delegation::Delegation;

/// A delegation of this length expires while the receiver has it cached.
const SHORT_DELEGATION_MS: u64 = 20;

/// The limit at which a transaction's times are placed.
#[derive(Clone, Copy)]
enum LifetimeEdge {
    /// The issue time is as far in the future as the clock tolerance allows.
    LatestIssue,
    Expiry,
    LongestLifetime,
    /// A huge time, which a faulty check accepts if its arithmetic truncates or wraps around.
    IntegerOverflow,
}

const LIFETIME_EDGES: &[(LifetimeEdge, u32)] = &[
    (LifetimeEdge::LatestIssue, 2),
    (LifetimeEdge::Expiry, 2),
    (LifetimeEdge::LongestLifetime, 1),
    (LifetimeEdge::IntegerOverflow, 1),
];

/// The limit at which a delegation's times are placed.
#[derive(Clone, Copy)]
enum DelegationEdge {
    /// The issue time is as far in the future as the clock tolerance allows.
    LatestIssue,
    Expiry,
    ExpiryWhileCached,
}

const DELEGATION_EDGES: &[(DelegationEdge, u32)] =
    &[(DelegationEdge::LatestIssue, 1), (DelegationEdge::Expiry, 1), (DelegationEdge::ExpiryWhileCached, 1)];

impl HostilePeer {
    /// Puts the transaction's times exactly at a limit, or 1 ms beyond it.
    pub(super) fn move_lifetime_to_edge(&mut self, transaction: &mut WireTransaction, now_ms: u64) {
        let beyond_ms = self.dice.below(2);
        match self.dice.weighted(LIFETIME_EDGES) {
            LifetimeEdge::LatestIssue => transaction.issued = now_ms + CLOCK_TOLERANCE_MS + beyond_ms,
            LifetimeEdge::Expiry => {
                transaction.issued = now_ms.saturating_sub(transaction.lifetime_ms + beyond_ms)
            }
            LifetimeEdge::LongestLifetime => transaction.lifetime_ms = MAX_LIFETIME_MS + beyond_ms,
            LifetimeEdge::IntegerOverflow => {
                let overflowing_offsets = [1 << 32, 1 << 63, u64::MAX];
                // This case has no edge to step over, so the random 0 or 1 selects the field instead.
                let alters_issue_time = beyond_ms == 0;
                let field =
                    if alters_issue_time { &mut transaction.issued } else { &mut transaction.lifetime_ms };
                *field = field.saturating_add(self.pick(&overflowing_offsets));
            }
        }
    }

    /// A delegation of the peer's account that is exactly at a limit, 1 ms beyond it, or short-lived.
    pub(super) fn delegation_at_edge(&mut self, now_ms: u64) -> Delegation {
        let beyond_ms = self.dice.below(2);
        let (issued_ms, expires_ms) = match self.dice.weighted(DELEGATION_EDGES) {
            DelegationEdge::LatestIssue => (now_ms + CLOCK_TOLERANCE_MS + beyond_ms, u64::MAX),
            DelegationEdge::Expiry => (0, now_ms.saturating_sub(beyond_ms)),
            DelegationEdge::ExpiryWhileCached => {
                // The victim must first cache the delegation, and then see the same one after it has expired.
                // Time is therefore divided into periods. All frames of a period carry the same delegation,
                // which expires in the middle of that period.
                let period_start_ms = now_ms - now_ms % (2 * SHORT_DELEGATION_MS);
                (0, period_start_ms + SHORT_DELEGATION_MS)
            }
        };
        self.delegation(self.signer.key(), issued_ms, expires_ms)
    }
}
