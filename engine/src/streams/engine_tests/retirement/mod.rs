//! Tests of retiring spent streams. This file has the helpers that they share.
//!
//! The wall clock starts at 0, so nothing is spent until a test advances it.

#[cfg(feature = "bugs")]
mod bugs;
mod durability;
mod order;
mod retention;
mod timing;
mod watermark;

use crate::host::observe::RecordName;
use crate::store::name::{marker_path, record_name, record_path};
use crate::streams::engine::tests::{CONTENT, TestNode, run_until_idle, signer_of, store_root, stream_of};
use crate::streams::fixtures::{NOW, receiver, sign};
use crate::streams::key::{Class, Table};
use crate::streams::record;
use crate::streams::transaction::Transaction;
use crate::units::WallMs;

const SHORT_MS: u64 = 1_000;
const LONG_MS: u64 = 9_000;
const CLOCK_TOLERANCE_MS: u64 = 3_000;

/// The spent time of a [`short_lived`] transaction: the last instant at which a copy of it can be valid.
const SPENT: WallMs = WallMs(NOW.0 + SHORT_MS + CLOCK_TOLERANCE_MS);

const DAVE: u8 = 2;
const ERIN: u8 = 9;
const FRANK: u8 = 90;
const GRACE: u8 = 200;

fn after_spent(ms: u64) -> WallMs {
    SPENT.plus_ms(ms)
}

/// A control transaction that is issued at [`NOW`].
fn with_lifetime(origin: u8, sequence: u64, lifetime_ms: u64) -> Transaction {
    sign(&signer_of(origin), receiver().account(), Class::Control, sequence, CONTENT, (NOW, lifetime_ms))
}

fn short_lived(origin: u8, sequence: u64) -> Transaction {
    with_lifetime(origin, sequence, SHORT_MS)
}

/// A transaction that is still valid shortly after [`SPENT`].
fn long_lived(origin: u8, sequence: u64) -> Transaction {
    with_lifetime(origin, sequence, LONG_MS)
}

/// The transaction of [`TestNode::retire_spent_streams`]. It has its own stream and the maximum lifetime.
fn retirement_trigger() -> Transaction {
    let origin = 99;
    let sequence = 1;
    let lifetime_ms = 6_000_000;
    with_lifetime(origin, sequence, lifetime_ms)
}

fn record_of(transaction: &Transaction) -> RecordName {
    record_name(&record::storage_key(Table::Receiver, &stream_of(transaction)))
}

/// Which of a stream's two files exist.
#[derive(Debug, PartialEq)]
struct Files {
    record: bool,
    marker: bool,
}

const BOTH_FILES: Files = Files { record: true, marker: true };
const NO_FILES: Files = Files { record: false, marker: false };

impl TestNode {
    /// Whether the transaction's stream is in the receiver table.
    fn is_retained(&self, transaction: &Transaction) -> bool {
        self.streams.spent_time(&stream_of(transaction)).is_some()
    }

    /// The files of the transaction's stream.
    fn files_of(&self, transaction: &Transaction) -> Files {
        let name = record_of(transaction);
        let exists = |path| self.machine.content(&path).is_some();
        Files {
            record: exists(record_path(&store_root(), name)),
            marker: exists(marker_path(&store_root(), name)),
        }
    }

    /// Triggers retirement by admitting a transaction of another stream, which stays in the table. Every call
    /// submits the same transaction, so later calls get `replay`.
    async fn retire_spent_streams(&self) {
        assert!(["first", "replay"].contains(&self.verdict(retirement_trigger()).await));
        run_until_idle().await;
    }
}
