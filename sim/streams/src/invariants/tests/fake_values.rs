//! Builds the streams, transactions, record names and engine reports that tests of invariants use.
//!
//! Tests refer to nodes by number, and most use the stream from `SENDER` to `RECEIVER`. A digest is given as
//! a one-byte *tag*: transactions with different tags have different digests.

use super::SHORT_LIVED_SPENT_MS;
use crate::model::lifespan::CLOCK_TOLERANCE_MS;
use crate::model::prelude::*;
use groundhog_core::units::ActionId;
use groundhog_engine::identity::NetworkId;
use groundhog_engine::units::Sequence;

/// The node that sends in most tests.
pub const SENDER: u16 = 1;
/// The origin of a second stream.
pub const OTHER_SENDER: u16 = 2;
/// The node that receives in most tests.
pub const RECEIVER: u16 = 3;

/// The tag for transactions whose digest does not matter.
pub const DIGEST_TAG: u8 = 1;

/// The `Passage` (how a frame reached admission) of the original copy, delivered directly and in order.
pub const HONEST: Passage = Passage { honest: true, copy: 0, link: None };
/// The `Passage` of a retransmission. Invariants about new, in-order traffic do not apply to it.
pub const RETRANSMITTED: Passage = Passage { honest: false, copy: 1, link: None };

/// The account of a node.
pub fn did(node: u16) -> Did {
    let mut bytes = [0; 20];
    bytes[..2].copy_from_slice(&(node + 1).to_be_bytes());
    Did(bytes)
}

/// The application stream from one node to another.
pub fn stream(origin: u16, destination: u16) -> StreamKey {
    StreamKey {
        network_id: NetworkId(1),
        origin: did(origin),
        destination: did(destination),
        class: Class::Application,
    }
}

/// An application transaction that never expires. Its digest is built from `tag` and the two nodes.
pub fn transaction(origin: u16, destination: u16, sequence: u64, tag: u8) -> Transaction {
    let stream = stream(origin, destination);
    let sequence = Sequence(sequence);
    let mut digest = [tag; 32];
    // The first 64 bits, which are all that a reference window compares, depend only on the tag.
    digest[8..10].copy_from_slice(&origin.to_le_bytes());
    digest[10..12].copy_from_slice(&destination.to_le_bytes());
    Transaction { stream, sequence, digest, expires: WallMs(u64::MAX), issued: WallMs(0) }
}

/// Sequence 41 from [`SENDER`] to [`RECEIVER`], with the digest tag 7.
pub fn sample_transaction() -> Transaction {
    transaction(SENDER, RECEIVER, 41, 7)
}

/// Sequence 0 from [`SENDER`] to [`RECEIVER`], with [`DIGEST_TAG`].
pub fn first_transaction() -> Transaction {
    transaction(SENDER, RECEIVER, 0, DIGEST_TAG)
}

/// A transaction from [`SENDER`] to [`RECEIVER`] whose sequence is also its digest tag.
pub fn with_sequence(sequence: u8) -> Transaction {
    transaction(SENDER, RECEIVER, u64::from(sequence), sequence)
}

/// A message of action 0.
pub fn message(ordinal: u32) -> MessageId {
    MessageId { action: ActionId(0), ordinal }
}

/// An arbitrary record name for each number.
pub fn record(number: u8) -> RecordName {
    RecordName([number; 20])
}

/// The receiver's record of the application stream from one node to another.
pub fn receiver_record(origin: u16, destination: u16) -> RecordName {
    record_name_of(Table::Receiver, &stream(origin, destination))
}

/// The sender's record of the application stream from one node to another.
pub fn sender_record(origin: u16, destination: u16) -> RecordName {
    record_name_of(Table::Sender, &stream(origin, destination))
}

/// The receiver's record of a transaction's stream.
pub fn record_of(transaction: &Transaction) -> RecordName {
    record_name_of(Table::Receiver, &transaction.stream)
}

/// A control transaction that is spent after [`SHORT_LIVED_SPENT_MS`]. Its sequence is also its digest tag.
pub fn short_lived(origin: u16, destination: u16, sequence: u8) -> Transaction {
    let mut short_lived = transaction(origin, destination, u64::from(sequence), sequence);
    short_lived.stream.class = Class::Control;
    short_lived.expires = WallMs(SHORT_LIVED_SPENT_MS - CLOCK_TOLERANCE_MS);
    // Make the digest differ from that of the application transaction with the same tag.
    short_lived.digest[12] = 0;
    short_lived
}

/// An admission from [`SENDER`] at [`RECEIVER`] that advances the window.
pub struct Admission {
    /// The number of its transition.
    pub transition: u64,
    /// The admitted sequence.
    pub sequence: u64,
    /// Every byte of its digest.
    pub digest_tag: u8,
    /// The batch that is to write its record.
    pub batch: u64,
}

impl Admission {
    /// The engine's report of this admission.
    pub fn report(self) -> Report<'static> {
        Report::Own(EngineEvent::Transition {
            transition: TransitionNumber(self.transition),
            stream: *STREAM,
            table: Table::Receiver,
            record: receiver_record(SENDER, RECEIVER),
            decision: Decision::Verdict {
                verdict: VerdictKind::Advance,
                sequence: Sequence(self.sequence),
                digest: [self.digest_tag; 32],
            },
            staged: Some(BatchNumber(self.batch)),
        })
    }
}

/// The report of an [`Admission`] that is transition 0 and joins batch 1.
pub fn first_admission() -> Report<'static> {
    Admission { transition: 0, sequence: 5, digest_tag: DIGEST_TAG, batch: 1 }.report()
}

/// A reservation of one sequence from [`SENDER`] to [`RECEIVER`].
pub struct Reservation {
    /// The number of its transition.
    pub transition: u64,
    /// The reserved sequence.
    pub sequence: u64,
    /// The last sequence that the sender's lease covers.
    pub lease_end: u64,
    /// The batch that is to write a new lease, or `None` if the reservation writes nothing.
    pub written_in_batch: Option<u64>,
}

impl Reservation {
    /// The engine's report of this reservation.
    pub fn report(self) -> Report<'static> {
        let sequence = Sequence(self.sequence);
        Report::Own(EngineEvent::Transition {
            transition: TransitionNumber(self.transition),
            stream: *STREAM,
            table: Table::Sender,
            record: sender_record(SENDER, RECEIVER),
            decision: Decision::Reserved { first: sequence, last: sequence, lease: Sequence(self.lease_end) },
            staged: self.written_in_batch.map(BatchNumber),
        })
    }
}

/// The application stream from [`SENDER`] to [`RECEIVER`].
static STREAM: std::sync::LazyLock<StreamKey> = std::sync::LazyLock::new(|| stream(SENDER, RECEIVER));
