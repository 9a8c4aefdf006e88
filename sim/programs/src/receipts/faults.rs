//! Faults of a device's application and connections, which the simulated network cannot cause.
//!
//! A device asks its [`FaultInjector`] at each send, write and receipt whether one occurs.

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, pending, ready};
use groundhog_core::program::Peer;
use groundhog_engine::receipts::Cause;
use serde::Deserialize;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The values of the fault keys in a plan.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Faults {
    cancelled_per_mille: u64,
    repeated_per_mille: u64,
    pub failed_writes_per_mille: u64,
    malformed_per_mille: u64,
    pub probes: u32,
    pub probe_floods: u8,
}

/// [`Peer::random`] returns one fixed number per purpose, so each sample takes the next purpose, starting
/// here. Lower values are reserved for decisions about messages.
const FIRST_RANDOM_PURPOSE: u64 = 1 << 63;

/// Samples the faults of one boot of a device.
pub(super) struct FaultInjector {
    peer: Peer,
    faults: Faults,
    next_purpose: AtomicU64,
}

impl FaultInjector {
    pub fn new(peer: Peer, faults: Faults) -> Self {
        Self { peer, faults, next_purpose: AtomicU64::new(FIRST_RANDOM_PURPOSE) }
    }

    fn random_below(&self, bound: u64) -> u64 {
        self.peer.random(self.next_purpose.fetch_add(1, Ordering::Relaxed)) % bound
    }

    /// Like the chance faults of links, these end before the retries.
    fn occurs(&self, per_mille: u64) -> bool {
        per_mille > 0
            && self.random_below(1_000) < per_mille
            && self.peer.node.alive(|world| world.liveness.is_in_aftermath()) != Some(true)
    }

    /// Whether the application sends a message a second time while the first send is waiting.
    pub fn repeats_send(&self) -> bool {
        self.occurs(self.faults.repeated_per_mille)
    }

    /// Completes when a send is to be cancelled, which is within three windows or never. A send makes up to
    /// three attempts, so the range reaches beyond the first of them.
    pub async fn cancellation(&self, window_ms: u64) {
        if !self.occurs(self.faults.cancelled_per_mille) {
            return pending().await;
        }
        self.peer.host().sleep(Duration::from_millis(self.random_below(3 * window_ms))).await;
    }

    /// A future to return instead of the next write, if that is to fail. It returns an error or never
    /// completes.
    pub fn failed_write(&self) -> Option<BoxFuture<'static, Result<(), Cause>>> {
        if !self.occurs(self.faults.failed_writes_per_mille) {
            return None;
        }
        let returns_error = self.random_below(2) == 0;
        Some(if returns_error {
            ready(Err("the connection was reset".into())).boxed()
        } else {
            pending().boxed()
        })
    }

    /// A truncated or padded copy to deliver before `receipt`, if that fault occurs. A receipt has no
    /// payload, so any change of its length makes it invalid.
    pub fn malformed_copy(&self, receipt: &Bytes) -> Option<Bytes> {
        if !self.occurs(self.faults.malformed_per_mille) {
            return None;
        }
        let is_truncated = self.random_below(2) == 0;
        if is_truncated {
            let length = self.random_below(receipt.len() as u64) as usize;
            Some(receipt.slice(..length))
        } else {
            let padding: &[u8] = &[0];
            Some([&receipt[..], padding].concat().into())
        }
    }
}
