//! [`StreamsConfig`] and its defaults.

use super::key::NetworkId;
use super::lanes::LANE_WINDOW;
use super::quota::QuotaConfig;
use super::record::CUSTODY_MAX_ENTRIES;
use super::slots::{DEFAULT_SUCCESSORS, SlotLimits};
use crate::bugs::Bugs;
use crate::identity::Did;
use crate::identity::signing::Crypto;
use crate::retention::RETENTION_MS;
use crate::store;
use std::num::{NonZeroU64, NonZeroUsize};

/// The default maximum number of streams in each table.
pub const STREAM_CAPACITY: usize = 16_384;

/// The default number of sequence numbers that one write reserves.
pub const SEQUENCE_LEASE: NonZeroU64 = NonZeroU64::new(64).unwrap();

/// Where the tables are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    /// In a file store.
    Authoritative {
        /// The store's maximum size.
        capacity_bytes: u64,
    },
    /// Nowhere: every reservation and admission is refused.
    Unavailable,
}

/// How a node's streams are set up.
#[derive(Clone, Copy, Debug)]
pub struct StreamsConfig {
    /// The network.
    pub network_id: NetworkId,
    /// This node's account.
    pub account: Did,
    /// The signature scheme for fork evidence.
    pub crypto: Crypto,
    /// Where the tables are kept.
    pub storage: Storage,
    /// The maximum number of streams in each table. Damaged records count in both.
    pub capacity: usize,
    /// The rate limit per origin, if any.
    pub quota: Option<QuotaConfig>,
    /// Connection slots, and each introducer's share of the receiver table.
    pub slots: SlotLimits,
    /// Sequence numbers that one write reserves, and that one crash may skip.
    pub lease_length: NonZeroU64,
    /// The maximum number of mails in custody. A single stream never has more than 64, which is what its record
    /// can hold.
    pub custody_entries: NonZeroUsize,
    /// Transfers in flight per lane. The owner of a connection passes it to
    /// [`Outbound::with_window`](super::lanes::Outbound::with_window).
    pub lane_window: NonZeroU64,
    /// How long a spent stream or mail is kept unless its room is needed, in milliseconds of running time. A wall clock
    /// that is ahead for less than this causes no refusals after it is corrected.
    pub retention_ms: u64,
    /// The enabled injected bugs.
    pub bugs: Bugs,
}

impl StreamsConfig {
    /// The production configuration.
    pub const fn new(network_id: NetworkId, account: Did) -> Self {
        Self {
            network_id,
            account,
            crypto: Crypto::Ed25519,
            storage: Storage::Authoritative { capacity_bytes: store::CAPACITY_BYTES },
            capacity: STREAM_CAPACITY,
            quota: Some(QuotaConfig::DEFAULT),
            slots: SlotLimits::for_successors(DEFAULT_SUCCESSORS),
            lease_length: SEQUENCE_LEASE,
            custody_entries: NonZeroUsize::new(CUSTODY_MAX_ENTRIES).unwrap(),
            lane_window: NonZeroU64::new(LANE_WINDOW).unwrap(),
            retention_ms: RETENTION_MS,
            bugs: Bugs::NONE,
        }
    }
}
