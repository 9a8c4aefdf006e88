//! The stored format of streams, implemented without the engine's encoder and decoder so that invariants can
//! check them.
//!
//! | Part | Encoding |
//! |---|---|
//! | Number | Unsigned LEB128 |
//! | Stream key | Network, origin, destination, class. An account is its length, `0x` and 40 hex digits |
//! | Sender record | 0, stream key, last leased sequence |
//! | Receiver record | 1, stream key, highest sequence, 32 optional digests, custody list, introducer, spent time, issue time |
//!
//! `Stored` is a decoded record of either kind.

use super::lifespan::spent_after_expiry_ms;
use super::prelude::*;
use super::stored_records::WINDOW_SLOTS;
use groundhog_engine::host::observe::encode::number as append_leb128;
use groundhog_engine::identity::NetworkId;
use groundhog_engine::streams::record::{CustodyEntry, KEY_MAX_BYTES};
use groundhog_engine::streams::window::Window;
use groundhog_engine::units::Sequence;
use serde::Deserialize;
use serde::de::value::{Error, U16Deserializer};

pub const SENDER_TAG: u8 = 0;
pub const RECEIVER_TAG: u8 = 1;

/// The most custody entries that one record can hold.
pub const MAX_CUSTODY_ENTRIES: usize = 64;

/// The storage key under which older builds kept all streams. It is also the prefix of every current key.
pub const SNAPSHOT_KEY: &str = "groundhog:transaction-replay";

/// An account's length, which is 42, and the start of its text.
const ACCOUNT_PREFIX: [u8; 3] = [42, b'0', b'x'];

/// Why a value is not a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Defect {
    Undecodable,
    /// A legacy receiver record, which ends after its window or its custody list and so names no introducer
    /// to charge its stream to.
    WithoutCharge,
    InvalidWindow,
}

impl Defect {
    /// The reason that a node must report.
    pub const fn id(self) -> &'static str {
        match self {
            Self::Undecodable => "undecodable",
            Self::WithoutCharge => "without-charge",
            Self::InvalidWindow => "invalid-window",
        }
    }
}

fn append_hex(bytes: &[u8], out: &mut Vec<u8>) {
    out.extend_from_slice(const_hex::encode(bytes).as_bytes());
}

pub fn encode_key(stream: &StreamKey) -> Vec<u8> {
    let mut key = Vec::with_capacity(KEY_MAX_BYTES);
    append_leb128(stream.network_id.0.into(), &mut key);
    for account in [stream.origin, stream.destination] {
        key.extend(ACCOUNT_PREFIX);
        append_hex(&account.0, &mut key);
    }
    key.push(stream.class as u8);
    key
}

/// The text whose hash is the name of a record's file.
pub fn storage_key(table: Table, stream: &StreamKey) -> String {
    let table = if table == Table::Sender { "sender:" } else { "receiver:" };
    let mut text = [SNAPSHOT_KEY, ":streams:", table].concat().into_bytes();
    append_hex(&encode_key(stream), &mut text);
    String::from_utf8(text).expect("hex digits are ASCII")
}

/// Decodes the value of a record file.
pub fn parse(value: &[u8]) -> Result<Stored, Defect> {
    let mut parser = Parser { rest: value };
    let record = match parser.byte()? {
        SENDER_TAG => Stored::Sender { key: parser.key()?, leased: Sequence(parser.number()?) },
        RECEIVER_TAG => parser.receiver()?,
        _ => return Err(Defect::Undecodable),
    };
    require(parser.rest.is_empty(), Defect::Undecodable)?;
    Ok(record)
}

const fn require(holds: bool, defect: Defect) -> Result<(), Defect> {
    if holds { Ok(()) } else { Err(defect) }
}

/// A cursor over a record. Each method consumes one field.
struct Parser<'a> {
    rest: &'a [u8],
}

impl Parser<'_> {
    fn bytes<const N: usize>(&mut self) -> Result<[u8; N], Defect> {
        let (bytes, rest) = self.rest.split_first_chunk().ok_or(Defect::Undecodable)?;
        self.rest = rest;
        Ok(*bytes)
    }

    fn byte(&mut self) -> Result<u8, Defect> {
        self.bytes().map(|[byte]| byte)
    }

    /// Reads LEB128: seven bits per byte, lowest first, with the top bit clear in the last byte.
    fn number<T: TryFrom<u128>>(&mut self) -> Result<T, Defect> {
        let mut value = 0;
        for shift in (0..u64::BITS).step_by(7) {
            let byte = self.byte()?;
            value |= u128::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return T::try_from(value).or(Err(Defect::Undecodable));
            }
        }
        Err(Defect::Undecodable)
    }

    fn account(&mut self) -> Result<Did, Defect> {
        require(self.bytes()? == ACCOUNT_PREFIX, Defect::Undecodable)?;
        const_hex::decode_to_array(self.bytes::<40>()?).map(Did).or(Err(Defect::Undecodable))
    }

    fn key(&mut self) -> Result<StreamKey, Defect> {
        Ok(StreamKey {
            network_id: NetworkId(self.number()?),
            origin: self.account()?,
            destination: self.account()?,
            class: *Class::ALL.get(self.number::<usize>()?).ok_or(Defect::Undecodable)?,
        })
    }

    fn receiver(&mut self) -> Result<Stored, Defect> {
        let key = self.key()?;
        let window = self.window()?;
        require(!self.rest.is_empty(), Defect::WithoutCharge)?;
        let entries: usize = self.number()?;
        require(entries <= MAX_CUSTODY_ENTRIES, Defect::Undecodable)?;
        let custody = (0..entries).map(|_| self.custody_entry()).collect::<Result<_, _>>()?;
        require(!self.rest.is_empty(), Defect::WithoutCharge)?;
        let introducer = self.introducer()?;
        let spent: u64 = self.number()?;
        // A record from 0.1.13 or earlier ends here, and its latest expiry stands for the issue time.
        let issued = if self.rest.is_empty() {
            spent.saturating_sub(spent_after_expiry_ms(key.class))
        } else {
            self.number()?
        };
        Ok(Stored::Receiver {
            key,
            window,
            custody,
            introducer,
            spent: WallMs(spent),
            issued: WallMs(issued),
        })
    }

    /// Reads the highest sequence, and then one entry for each of the `WINDOW_SLOTS` sequences up to it,
    /// oldest first. An entry is 0 if its sequence is unused, or 1 and a digest.
    fn window(&mut self) -> Result<Window, Defect> {
        let high: u64 = self.number()?;
        let mut digests = [None; WINDOW_SLOTS as usize];
        for (digest, below_high) in digests.iter_mut().zip((0..WINDOW_SLOTS).rev()) {
            match self.byte()? {
                // The highest sequence must have a digest.
                0 => require(below_high > 0, Defect::InvalidWindow)?,
                1 => {
                    // A negative sequence must not have one.
                    require(below_high <= high, Defect::InvalidWindow)?;
                    *digest = Some(self.bytes()?);
                }
                _ => return Err(Defect::Undecodable),
            }
        }
        Window::restore(Sequence(high), &digests).or(Err(Defect::InvalidWindow))
    }

    fn custody_entry(&mut self) -> Result<CustodyEntry, Defect> {
        Ok(CustodyEntry {
            sequence: Sequence(self.number()?),
            digest: self.bytes()?,
            spent: WallMs(self.number()?),
        })
    }

    /// Reads what the stream is charged to: a connection slot, the relay inbox, the node's own signalling, or
    /// a sender that has no slot and uses only the pool.
    fn introducer(&mut self) -> Result<Introducer, Defect> {
        match self.byte()? {
            0 => {
                // A slot index has no public constructor.
                let slot = SlotIndex::deserialize(U16Deserializer::<Error>::new(self.number()?));
                slot.map(Introducer::Slot).or(Err(Defect::Undecodable))
            }
            1 => Ok(Introducer::Inbox),
            2 => Ok(Introducer::Own),
            3 => Ok(Introducer::Slotless),
            _ => Err(Defect::Undecodable),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::stream;
    use groundhog_engine::streams::record;

    #[test]
    fn the_engine_agrees_on_every_prefix_and_flipped_bit_of_a_record() {
        // The stream from node 1 to node 3. All values are arbitrary, but large enough for several to need
        // more than one byte.
        let stream = stream(1, 3);
        let window = Window::first(Sequence(300), [7; 32]);
        let custody = [CustodyEntry { sequence: Sequence(300), digest: [7; 32], spent: WallMs(u64::MAX) }];
        for value in [
            record::encode_sender(&stream, Sequence(u64::MAX)),
            record::encode_receiver(
                &stream,
                &window,
                &custody,
                Introducer::Own,
                WallMs(1 << 40),
                WallMs(1 << 39),
            ),
        ] {
            assert!(parse(&value).is_ok());
            for prefix in (0..=value.len()).map(|length| &value[..length]) {
                assert_eq!(
                    parse(prefix).map_err(Defect::id),
                    record::decode(prefix).map_err(|error| error.id())
                );
            }
            for bit in 0..value.len() * 8 {
                let mut damaged = value.to_vec();
                damaged[bit / 8] ^= 1 << (bit % 8);
                assert_eq!(parse(&damaged).ok(), record::decode(&damaged).ok(), "bit {bit}");
            }
        }
    }
}
