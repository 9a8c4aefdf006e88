//! The frame format of receipts, written independently of the engine so that a change there is noticed.
//!
//! A frame starts with its type. A message continues with its kind, id, attempt and payload, a receipt with
//! an id and an attempt, and the notice of an opening with an id. An id is 16 bytes. Numbers are LEB128:
//! seven bits per byte, least significant first. The receipt of a reply pads its type to two bytes. The model ignores
//! that mark, whose effect the check of isolation tests.

use bytes::Bytes;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{Kind, Message, MessageId};

// The frame types.
const MESSAGE: u8 = 0;
const RECEIPT: u8 = 1;
const OPENING_ARRIVED: u8 = 2;

/// Each kind's index is its number on the wire.
pub(super) const KINDS: [Kind; 3] = [Kind::Opening, Kind::Reply, Kind::Ordinary];

/// The length of the largest `u32` in LEB128.
const MAX_NUMBER_BYTES: usize = 5;

/// Set in every byte of a LEB128 number except the last.
const CONTINUATION_BIT: u8 = 0x80;

pub(super) fn encode(frame: &Frame) -> Bytes {
    let bytes = match frame {
        Frame::Message { message, attempt } => {
            let kind = KINDS.iter().position(|kind| *kind == message.kind).expect("all kinds are listed");
            [&[MESSAGE, kind as u8][..], &message.id.0, &encode_leb128(*attempt), &message.body].concat()
        }
        Frame::Receipt { id, attempt } => [&[RECEIPT][..], &id.0, &encode_leb128(*attempt)].concat(),
        Frame::OpeningArrived { id } => [&[OPENING_ARRIVED][..], &id.0].concat(),
    };
    bytes.into()
}

fn encode_leb128(mut number: u32) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= u32::from(CONTINUATION_BIT) {
        bytes.push(number as u8 | CONTINUATION_BIT);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

/// `None` if the frame is malformed.
pub(super) fn decode(bytes: &Bytes) -> Option<Frame> {
    let mut rest = &bytes[..];
    // The type and the kind are LEB128 too. They are below 128, so `encode` writes each as a plain byte.
    let frame = match u8::try_from(take_leb128(&mut rest)?).ok()? {
        MESSAGE => {
            let kind = *KINDS.get(take_leb128(&mut rest)? as usize)?;
            let id = take_id(&mut rest)?;
            let attempt = take_leb128(&mut rest)?;
            return Some(Frame::Message {
                message: Message { kind, id, body: bytes.slice_ref(rest) },
                attempt,
            });
        }
        RECEIPT => Frame::Receipt { id: take_id(&mut rest)?, attempt: take_leb128(&mut rest)? },
        OPENING_ARRIVED => Frame::OpeningArrived { id: take_id(&mut rest)? },
        _ => return None,
    };
    // Only a message has a payload, so trailing bytes are an error here.
    rest.is_empty().then_some(frame)
}

/// Removes an id from the front of `bytes`.
fn take_id(bytes: &mut &[u8]) -> Option<MessageId> {
    let (id, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(MessageId(*id))
}

/// Removes a number from the front of `bytes`. Returns `None` if it is truncated or does not fit in a `u32`.
fn take_leb128(bytes: &mut &[u8]) -> Option<u32> {
    let last_index = bytes.iter().take(MAX_NUMBER_BYTES).position(|byte| *byte < CONTINUATION_BIT)?;
    let encoded = bytes.split_off(..last_index + 1)?;
    let mut number = 0u64;
    for &byte in encoded.iter().rev() {
        number = (number << 7) | u64::from(byte & !CONTINUATION_BIT);
    }
    u32::try_from(number).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_round_trips_and_has_exactly_one_length() {
        // 127 is the largest number that fits in one byte.
        for attempt in [0, 127, 128, u32::MAX] {
            let receipt = Frame::Receipt { id: MessageId([7; 16]), attempt };
            let bytes = encode(&receipt);
            assert_eq!(decode(&bytes), Some(receipt));
            let truncated = bytes.slice(..bytes.len() - 1);
            assert_eq!(decode(&truncated), None);
            let padded = Bytes::from([&bytes[..], &[0]].concat());
            assert_eq!(decode(&padded), None);
        }
    }
}
