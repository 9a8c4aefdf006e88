//! Tests of splitting a message (`cut`), and of envelopes.

use super::{
    ANY_SEQUENCE, CHUNK_BYTES, ID, MESSAGE_SEQUENCE, chunked_message, draft, parse_envelope, signed,
    single_chunk,
};
use crate::streams::chunks::{
    CHUNK_DATA_MAX_BYTES, CHUNK_DATA_MIN_BYTES, CHUNKS_MAX, Chunk, CutError, MESSAGE_MAX_BYTES, NoEnvelope,
    NotLogical, cut,
};
use crate::streams::message::MessageKind;
use crate::streams::transaction::Draft;
use bytes::Bytes;

#[test]
fn a_short_message_has_one_chunk() {
    let (_, envelopes) = chunked_message(ID, 100, CHUNK_DATA_MAX_BYTES);
    assert_eq!(envelopes.len(), 1);
}

#[test]
fn the_chunk_size_must_be_in_range() {
    let (original, _) = chunked_message(ID, 100, CHUNK_DATA_MAX_BYTES);
    for bytes in [0, CHUNK_DATA_MIN_BYTES - 1, CHUNK_DATA_MAX_BYTES + 1] {
        assert_eq!(cut(&original, bytes).map(|_| ()), Err(CutError::ChunkSize { bytes }));
    }
}

#[test]
fn a_chunk_is_not_split_again() {
    let (_, envelopes) = chunked_message(ID, 100, CHUNK_DATA_MAX_BYTES);
    let nested = signed(&draft(ID, ANY_SEQUENCE, &envelopes[0].chunk.encode()));
    assert_eq!(cut(&nested, CHUNK_BYTES).map(|_| ()), Err(CutError::Nested));
}

#[test]
fn a_message_beyond_the_size_limit_is_not_split() {
    // The data alone reaches the limit, so the encoded payload exceeds it.
    let too_long = signed(&draft(ID, ANY_SEQUENCE, &vec![MessageKind::Custom as u8; MESSAGE_MAX_BYTES]));
    let bytes = too_long.encoded().len();
    assert_eq!(cut(&too_long, CHUNK_BYTES).map(|_| ()), Err(CutError::MessageTooLong { bytes }));
}

#[test]
fn the_longest_message_in_the_smallest_chunks_has_the_maximum_number_of_chunks() {
    assert_eq!(MESSAGE_MAX_BYTES.div_ceil(CHUNK_DATA_MIN_BYTES), 58_594);
    assert_eq!(CHUNKS_MAX, 58_594);
}

#[test]
fn a_full_chunk_in_its_envelope_fits_a_frame() {
    // The position, total and sequence are large, so that the envelope is as long as it can be.
    let chunk = Chunk { position: 58_000, total: 58_001, data: vec![1; CHUNK_DATA_MAX_BYTES].into() };
    let envelope = signed(&draft(ID, u64::MAX, &chunk.encode()));
    let frame_bytes = 64 * 1_024;
    assert!(envelope.encoded().len() <= frame_bytes);
    assert_eq!(parse_envelope(&envelope).unwrap().chunk, chunk);
}

#[test]
fn other_kinds_and_malformed_chunks_are_not_envelopes() {
    let read = |data: &[u8]| parse_envelope(&signed(&draft(ID, ANY_SEQUENCE, data)));
    assert_eq!(read(&[MessageKind::Custom as u8]).unwrap_err(), NoEnvelope::OtherKind);
    let encoded = single_chunk(ID).chunk.encode();
    for length in 1..encoded.len() {
        assert!(matches!(read(&encoded[..length]), Err(NoEnvelope::Wire(_))), "{length} bytes");
    }
    let too_long = [encoded.as_slice(), &[0]].concat();
    assert!(read(&too_long).is_err());
}

#[test]
fn nested_chunks_and_messages_that_differ_from_their_envelopes_are_refused() {
    let inner = signed(&draft(ID, ANY_SEQUENCE, &single_chunk(ID).chunk.encode()));
    let (original, envelopes) = chunked_message(ID, 100, CHUNK_BYTES);
    // The message's envelope opens only that message: not a chunk, another transaction or garbage.
    let outer = &envelopes[0];
    assert_eq!(outer.open(inner.encoded().clone()).unwrap_err(), NotLogical::Nested);
    let data = [MessageKind::Custom as u8];
    let other_id = draft(ID + 1, MESSAGE_SEQUENCE, &data);
    let other_sequence = draft(ID, MESSAGE_SEQUENCE + 1, &data);
    let other_lifetime = Draft { lifetime_ms: 5, ..draft(ID, MESSAGE_SEQUENCE, &data) };
    for other in [other_id, other_sequence, other_lifetime] {
        let error = outer.open(signed(&other).encoded().clone()).unwrap_err();
        assert_eq!(error.id(), "other-transaction");
        assert!(error.to_string().contains("id, issue time or lifetime"), "{error}");
    }
    assert_eq!(outer.open(Bytes::from_static(b"nothing")).unwrap_err().id(), "undecodable");
    assert!(outer.open(original.encoded().clone()).is_ok());
}
