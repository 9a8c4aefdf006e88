//! The guard's counters.

use std::collections::BTreeMap;

/// What a guard has answered since it opened, and the size of its table. Cancelled calls are not counted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counters {
    /// Messages accepted.
    pub accepted: u64,
    /// Messages refused, by [`Refusal::id`](super::Refusal::id).
    pub refused: BTreeMap<&'static str, u64>,
    /// Sequences issued.
    pub issued: u64,
    /// Calls that issued nothing, by [`IssueError::id`](super::IssueError::id).
    pub not_issued: BTreeMap<&'static str, u64>,
    /// Batches that could not be written.
    pub failed_batches: u64,
    /// Peers that now count against [`Limits::max_peers`](super::limits::Limits::max_peers).
    pub active_peers: usize,
    /// Idle peers of which only the counter regime is kept.
    pub dormant_peers: usize,
}
