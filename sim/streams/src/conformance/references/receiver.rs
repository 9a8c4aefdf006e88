//! A model of the delegations that a receiver caches for each connection.
//!
//! The receiver answers each inline delegation with `Known` if it has kept it, and with `Disclaimed` if it
//! has no room. It drops a frame with a reference that it cannot resolve. It keeps a delegation until it
//! needs the space and no reference to it can still be in flight.
//!
//! The engine may evict any such delegation, and the model evicts the oldest. That difference shows only if a
//! reference to one of them arrives after all, and the model then follows the engine.

use super::RecentUses;
use super::link_frame::{MARKER, Mention, mentions};
use crate::conformance::Auditor;
use groundhog_core::sorted::SortedMap;
use groundhog_core::units::NodeId;
use groundhog_core::words::counted;
use groundhog_engine::streams::references::{Answer, DelegationDigest, Resolution, Resolver};
use groundhog_engine::units::MonotonicNs;
use smallvec::SmallVec;

/// How long a delegation must be kept after its last use: 25 s in which the sender may still refer to it, and
/// two delivery timeouts of 25 s each.
const RETENTION_NS: u64 = 75_000_000_000;

/// The checked parts of a [`Resolution`].
#[derive(Debug, Default, PartialEq)]
struct ResolutionSummary {
    is_dropped: bool,
    /// The number of references that were resolved.
    references: u8,
    /// The size of the table afterwards, or `None` if the frame did not reach a table.
    entries: Option<usize>,
    /// The receiver's answer to each inline delegation.
    answers: SmallVec<Answer, 2>,
}

impl ResolutionSummary {
    fn describe(self) -> String {
        let mut details = vec![format!("{} resolved", counted(self.references.into(), "reference"))];
        for answer in self.answers {
            details.push(match answer {
                Answer::Known { stamp, .. } => format!("a delegation stamped {} ns kept", stamp.0),
                Answer::Disclaimed { .. } => "a delegation refused for lack of room".to_owned(),
            });
        }
        if let Some(entries) = self.entries {
            details.push(format!("{} in the table", counted(entries as u64, "delegation")));
        }
        format!("{} ({})", if self.is_dropped { "dropped" } else { "passed on" }, details.join(", "))
    }
}

#[derive(Default)]
struct Connection {
    /// Increases with each connection to the same peer.
    generation: u64,
    /// The digests of the kept delegations, each with the time of its last use.
    uses: RecentUses,
}

/// The receiving tables of one incarnation.
pub struct ResolverModel {
    /// Reports each difference between the engine and the model as a violation.
    auditor: Auditor,
    capacity: usize,
    /// Each peer's newest connection.
    connections: SortedMap<NodeId, Connection>,
}

impl ResolverModel {
    pub const fn new(capacity: usize, auditor: Auditor) -> Self {
        Self { auditor, capacity, connections: SortedMap::new() }
    }

    /// Checks the engine's resolution of an arriving frame.
    pub fn check(
        &mut self,
        peer: NodeId,
        generation: u64,
        frame: &[u8],
        now: MonotonicNs,
        actual: &Resolution,
    ) {
        let actual = ResolutionSummary {
            is_dropped: actual.payload.is_none(),
            references: actual.references,
            entries: actual.entries,
            answers: actual.answers.clone(),
        };
        let expected = self.resolve(peer, generation, frame, now, actual.is_dropped);
        self.auditor.compare_in_words("an arriving frame", actual, expected, ResolutionSummary::describe);
    }

    /// Disconnects every peer from `resolver`, and checks that no table remains.
    pub fn disconnect_all<Tag>(self, resolver: &mut Resolver<NodeId, Tag>) {
        for peer in self.connections.into_keys() {
            resolver.remove(peer);
        }
        self.auditor.compare("the number of tables without a connection", resolver.tables(), 0);
    }

    /// Applies a frame to the model, and returns the expected resolution.
    fn resolve(
        &mut self,
        peer: NodeId,
        generation: u64,
        frame: &[u8],
        now: MonotonicNs,
        was_dropped: bool,
    ) -> ResolutionSummary {
        // Only a link frame can refer to delegations. Any other frame passes unchanged.
        if !frame.starts_with(MARKER) {
            return ResolutionSummary::default();
        }
        let Connection { generation: newest, uses } = self.connections.entry(peer).or_default();
        // A frame of a replaced connection is dropped, and a new connection starts with an empty table.
        if generation < *newest {
            return ResolutionSummary { is_dropped: true, ..ResolutionSummary::default() };
        }
        if generation > *newest {
            *newest = generation;
            *uses = RecentUses::default();
        }
        resolve_delegations(uses, self.capacity, frame, now, was_dropped)
    }
}

/// Applies the two delegations of a link frame to the table of its connection, and returns the expected
/// resolution. `was_dropped` is the engine's decision.
fn resolve_delegations(
    uses: &mut RecentUses,
    capacity: usize,
    frame: &[u8],
    now: MonotonicNs,
    was_dropped: bool,
) -> ResolutionSummary {
    let mut summary = ResolutionSummary::default();
    // A malformed frame has no mentions, so it leaves the table unchanged.
    let mentions = mentions(frame).into_iter().flatten();
    let is_known = |mention: Mention| mention.stamp.is_some() || uses.contains(mention.digest);
    let has_other_victim = uses.len() >= capacity && was_dropped == mentions.clone().all(is_known);
    for Mention { digest, stamp } in mentions {
        match stamp {
            // Only an inline delegation has a stamp.
            Some(stamp) => {
                if uses.contains(digest) || make_room(uses, capacity, now) {
                    record_use(uses, digest, now);
                    summary.answers.push(Answer::Known { digest, stamp });
                } else {
                    summary.answers.push(Answer::Disclaimed { digest });
                }
            }
            None if has_other_victim && was_dropped && is_evictable(uses.by_digest.get(&digest), now) => {
                summary.is_dropped = true;
            }
            None if uses.contains(digest) || (has_other_victim && make_room(uses, capacity, now)) => {
                record_use(uses, digest, now);
                summary.references += 1;
            }
            None => summary.is_dropped = true,
        }
    }
    // A dropped frame counts no reference as resolved, even if only one of its two was unknown.
    if summary.is_dropped {
        summary.references = 0;
    }
    ResolutionSummary { entries: Some(uses.len()), ..summary }
}

/// Adds or renews a delegation. The time of its last use never decreases.
fn record_use(uses: &mut RecentUses, digest: DelegationDigest, now: MonotonicNs) {
    let latest = uses.by_digest.get(&digest).map_or(now, |last_use| now.max(*last_use));
    uses.touch(digest, latest);
}

/// Returns whether the table has a free entry, after an eviction if necessary.
fn make_room(uses: &mut RecentUses, capacity: usize, now: MonotonicNs) -> bool {
    if uses.len() >= capacity && is_evictable(uses.by_time.first().map(|(last_use, _)| last_use), now) {
        uses.evict_oldest();
    }
    uses.len() < capacity
}

fn is_evictable(last_use: Option<&MonotonicNs>, now: MonotonicNs) -> bool {
    last_use.is_some_and(|last_use| last_use.0.saturating_add(RETENTION_NS) < now.0)
}
