//! The frame format, written independently of the engine so that a change there is noticed.
//!
//! A frame starts with its type. A message continues with its kind, id, attempt and payload, a receipt with an id and an
//! attempt, and the notice of an opening with an id. Numbers are LEB128.

use bytes::Bytes;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{Kind, Message, MessageId};

const MESSAGE: u8 = 0;
const RECEIPT: u8 = 1;
const OPENING_ARRIVED: u8 = 2;

/// Each kind's index is its number on the wire.
pub(super) const KINDS: [Kind; 3] = [Kind::Opening, Kind::Reply, Kind::Ordinary];

const MAX_NUMBER_BYTES: usize = 5;

pub(super) fn encode(frame: &Frame) -> Bytes {
    let bytes = match frame {
        Frame::Message { message, attempt } => {
            let kind = KINDS.iter().position(|kind| *kind == message.kind).expect("all kinds are listed");
            [&[MESSAGE, kind as u8][..], &message.id.0, &encode_number(*attempt), &message.body].concat()
        }
        Frame::Receipt { id, attempt } => [&[RECEIPT][..], &id.0, &encode_number(*attempt)].concat(),
        Frame::OpeningArrived { id } => [&[OPENING_ARRIVED][..], &id.0].concat(),
    };
    bytes.into()
}

fn encode_number(mut number: u32) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

/// `None` if the frame is malformed.
pub(super) fn decode(bytes: &Bytes) -> Option<Frame> {
    let mut rest = &bytes[..];
    let frame = match u8::try_from(take_number(&mut rest)?).ok()? {
        MESSAGE => {
            let kind = *KINDS.get(take_number(&mut rest)? as usize)?;
            let id = take_id(&mut rest)?;
            let attempt = take_number(&mut rest)?;
            return Some(Frame::Message {
                message: Message { kind, id, body: bytes.slice_ref(rest) },
                attempt,
            });
        }
        RECEIPT => Frame::Receipt { id: take_id(&mut rest)?, attempt: take_number(&mut rest)? },
        OPENING_ARRIVED => Frame::OpeningArrived { id: take_id(&mut rest)? },
        _ => return None,
    };
    rest.is_empty().then_some(frame)
}

fn take_id(bytes: &mut &[u8]) -> Option<MessageId> {
    let (id, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(MessageId(*id))
}

fn take_number(bytes: &mut &[u8]) -> Option<u32> {
    let length = 1 + bytes.iter().take(MAX_NUMBER_BYTES).position(|byte| *byte < 0x80)?;
    let digits = bytes.split_off(..length)?;
    digits.iter().rfold(0, |high: u64, byte| high << 7 | u64::from(byte & 0x7f)).try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_round_trips_and_has_exactly_one_length() {
        for attempt in [0, 127, 128, u32::MAX] {
            let receipt = Frame::Receipt { id: MessageId([7; 16]), attempt };
            let bytes = encode(&receipt);
            assert_eq!(decode(&bytes), Some(receipt));
            assert_eq!(decode(&bytes.slice(..bytes.len() - 1)), None);
            assert_eq!(decode(&[&bytes[..], &[0]].concat().into()), None);
        }
    }
}
