//! The messages and chunks that the tests of chunking share.
//!
//! Tests of whole messages use real envelopes from `chunked_message`. Tests of the limits use unsigned ones
//! from `TestChunk`.

mod departed;
mod envelopes;
mod limits;
mod reassembly;
mod tombstones;

use crate::bugs::Bugs;
use crate::identity::Did;
use crate::streams::chunks::{Chunk, Envelope, NoEnvelope, cut};
use crate::streams::fixtures::{CRYPTO, NETWORK, NOW, origin_signer, receiver, verified};
use crate::streams::message::MessageKind;
use crate::streams::payload::Payload;
use crate::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, Transaction, TransactionId};
use crate::units::Sequence;

const PEER: Did = Did([7; 20]);
const OTHER_PEER: Did = Did([8; 20]);

/// The transaction id of a test's message, if it needs only one.
const ID: u8 = 1;

/// The sequence of every [`chunked_message`].
const MESSAGE_SEQUENCE: u64 = 40;

/// The sequence of every [`TestChunk`], and of transactions whose sequence does not matter.
const ANY_SEQUENCE: u64 = 1;

const CHUNK_BYTES: usize = 1_024;

/// The lifetime of every [`TestChunk`].
const LIFETIME_MS: u64 = 1_000;

fn draft<'a>(id: u8, sequence: u64, data: &'a [u8]) -> Draft<'a> {
    Draft {
        destination: receiver().account(),
        id: TransactionId([id; 16]),
        sequence: Sequence(sequence),
        reply_via: None,
        data,
        issued: NOW,
        lifetime_ms: DEFAULT_LIFETIME_MS,
    }
}

/// Signs a draft. All of these tests use the same origin.
fn signed(draft: &Draft<'_>) -> Payload {
    let origin = origin_signer();
    Payload::sign(Transaction::sign(draft, &origin, NETWORK, CRYPTO).unwrap(), &origin, NETWORK, CRYPTO)
}

fn parse_envelope(payload: &Payload) -> Result<Envelope, NoEnvelope> {
    Envelope::of(&verified(payload.transaction.clone(), Bugs::NONE))
}

/// A message with `data_bytes` bytes after its kind, and the envelopes of its chunks.
fn chunked_message(id: u8, data_bytes: usize, chunk_bytes: usize) -> (Payload, Vec<Envelope>) {
    let mut data = vec![MessageKind::Custom as u8];
    // The content is an arbitrary pattern that varies with the offset and the id.
    data.extend((0..data_bytes).map(|offset| (offset * 31 + usize::from(id)) as u8));
    let original = signed(&draft(id, MESSAGE_SEQUENCE, &data));
    let chunks = cut(&original, chunk_bytes).unwrap();
    let envelopes = chunks.map(|chunk| {
        let encoded = chunk.encode();
        parse_envelope(&signed(&draft(id, MESSAGE_SEQUENCE, &encoded))).unwrap()
    });
    let envelopes = envelopes.collect();
    (original, envelopes)
}

/// Chunk number `position` of the `total` chunks of message `id`. Its data is `id`, repeated `bytes` times.
struct TestChunk {
    id: u8,
    position: u32,
    total: u32,
    bytes: usize,
}

impl TestChunk {
    /// An envelope that is issued at [`NOW`] and valid for [`LIFETIME_MS`].
    fn envelope(self) -> Envelope {
        let Self { id, position, total, bytes } = self;
        Envelope {
            origin: Did([1; 20]),
            id: TransactionId([id; 16]),
            sequence: Sequence(ANY_SEQUENCE),
            issued: NOW,
            lifetime_ms: LIFETIME_MS,
            chunk: Chunk { position, total, data: vec![id; bytes].into() },
        }
    }
}

/// The envelope of a short message that has only one chunk.
fn single_chunk(id: u8) -> Envelope {
    TestChunk { id, position: 0, total: 1, bytes: 5 }.envelope()
}
