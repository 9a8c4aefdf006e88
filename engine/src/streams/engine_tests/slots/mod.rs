//! Tests of slots and of the other limits on new streams. This file has the helpers that they share.
//!
//! Origins are numbered, and each has one stream.

mod assignment;
mod charges;
mod model;
mod random_calls;
mod refusals;

use crate::bugs::Bugs;
use crate::identity::Did;
use crate::streams::StreamsConfig;
use crate::streams::engine::tests::{CONTENT, signer_of, stream_of};
use crate::streams::fixtures::{self, NOW, receiver, sign};
use crate::streams::key::{Class, StreamKey};
use crate::streams::slots::SlotLimits;
use crate::streams::transaction::Transaction;

const SMALL_LIMITS: SlotLimits = SlotLimits { slots: 3, floor: 2, pool: 3, inbox: 2, self_share: 1 };

/// A lifetime that does not end during any test.
const LONG_MS: u64 = 600_000;

/// The peer of a connection whose identity does not matter.
const PEER: Did = Did([1; 20]);

fn small_config() -> StreamsConfig {
    StreamsConfig { slots: SMALL_LIMITS, ..fixtures::config(Bugs::NONE) }
}

/// A control transaction that is issued at [`NOW`].
fn with_lifetime(origin: u8, sequence: u64, lifetime_ms: u64) -> Transaction {
    // The last argument is the timestamp and the lifetime.
    sign(&signer_of(origin), receiver().account(), Class::Control, sequence, CONTENT, (NOW, lifetime_ms))
}

/// The transaction that opens the stream of `origin`. It has sequence 1.
fn first_from(origin: u8) -> Transaction {
    with_lifetime(origin, 1, LONG_MS)
}

/// A later transaction of the stream that [`first_from`] opens.
fn later_from(origin: u8, sequence: u64) -> Transaction {
    with_lifetime(origin, sequence, LONG_MS)
}

fn stream_from(origin: u8) -> StreamKey {
    stream_of(&first_from(origin))
}
