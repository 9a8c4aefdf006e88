//! Limits of streams that most nodes leave at their defaults.

use super::SEQUENCE_LEASE;
use super::lanes::LANE_WINDOW;
use super::record::CUSTODY_MAX_ENTRIES;
use serde::{Deserialize, Serialize};
use std::num::{NonZeroU64, NonZeroUsize};

/// Further limits for [`Streams::open_tuned`](super::Streams::open_tuned). They do not affect the record
/// format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Tuning {
    /// Sequence numbers that one write reserves, and that one crash may skip.
    pub lease_length: NonZeroU64,
    /// Maximum number of mails in custody. A single stream never has more than [`CUSTODY_MAX_ENTRIES`],
    /// which is what its record can hold.
    pub custody_entries: NonZeroUsize,
    /// Transfers in flight per lane. The owner of a connection passes it to
    /// [`Outbound::with_window`](super::lanes::Outbound::with_window).
    pub lane_window: NonZeroU64,
}

impl Default for Tuning {
    fn default() -> Self {
        Self {
            lease_length: SEQUENCE_LEASE,
            custody_entries: const { NonZeroUsize::new(CUSTODY_MAX_ENTRIES).unwrap() },
            lane_window: const { NonZeroU64::new(LANE_WINDOW).unwrap() },
        }
    }
}
