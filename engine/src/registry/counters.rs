//! The registry's counters.

use std::collections::BTreeMap;

/// What a registry has answered since it was created, and the size of its tables.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counters {
    /// Messages whose handler accepted them.
    pub accepted: u64,
    /// Messages whose handler rejected them or panicked.
    pub rejected: u64,
    /// Messages whose handler was cancelled.
    pub cancelled: u64,
    /// Messages refused before their handler ran, by [`Rejection::id`](super::Rejection::id).
    pub refused: BTreeMap<&'static str, u64>,
    /// Ids that now count against the limit.
    pub ids: usize,
    /// Signers whose newest certificate number is remembered.
    pub signers: usize,
}
