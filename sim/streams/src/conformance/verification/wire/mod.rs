//! The wire format of streams, implemented without the engine's encoder and decoder so that they can be
//! checked.
//!
//! | Part | Encoding |
//! |---|---|
//! | Number | Unsigned LEB128 in the fewest bytes |
//! | Seal | Delegator, delegatee, start, end, the delegator's signature, the delegatee's signature |
//! | Transaction | Destination, id, sequence, reply relay if any, length and data, issue time, lifetime, seal |
//! | Payload | Marker, transaction, the hop's seal |
//! | Mail | Marker, length and payload, hold time, the holder's seal |
//! | Fork evidence | Marker, accepted digest, incoming transaction, time, the witness's seal |
//!
//! A *marker* here is a fixed prefix that identifies the format. A *seal* is a signature together with the
//! delegation that authorises its key, whose validity runs from *start* to *end*. The *hop* is the node that
//! last sent a payload. All times are wall clock milliseconds.

mod fields;

use bytes::Bytes;
use fields::{Reader, write_bytes, write_number, write_seal};
use groundhog_core::ledger::totals::uncounted;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::signing::PublicKey;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::transaction::Seal;

pub const PAYLOAD_MARKER: &[u8] = b"GROUNDHOG-PAYLOAD";
pub const MAIL_MARKER: &[u8] = b"GROUNDHOG-HELD-MAIL";
pub const EVIDENCE_MARKER: &[u8] = b"GROUNDHOG-FORK";

/// The kind of an application's own message. Only this kind can be held as mail.
pub const CUSTOM: u8 = 12;
/// The kind of an envelope, which carries one chunk of a longer message.
pub const CHUNK: u8 = 18;
/// The kinds of lookup. A lookup names only its first hop as its destination, so it is admitted by whichever
/// node its route ends at.
pub const LOOKUPS: [u8; 2] = [2, 7];

/// The class of a message whose first byte is `kind`, or `None` if the kind is unknown.
pub const fn class_of(kind: u8) -> Option<Class> {
    match kind {
        // The numbers are those of the engine's `MessageKind`, repeated here on purpose.
        0..=6 | 16 | 17 | 19 => Some(Class::Control),
        7..=11 => Some(Class::Storage),
        13..=15 => Some(Class::E2e),
        CUSTOM | CHUNK => Some(Class::Application),
        _ => None,
    }
}

/// The account of a key, which is the end of the key's hash.
pub fn account_of(key: &PublicKey) -> Did {
    Did(*sha256(&[&key.0]).last_chunk().expect("a hash has 32 bytes"))
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WireTransaction {
    pub destination: Did,
    pub id: [u8; 16],
    pub sequence: u64,
    /// The relay for replies, if any.
    pub reply_via: Option<Did>,
    pub data: Bytes,
    pub issued: u64,
    pub lifetime_ms: u64,
    pub seal: Seal,
}

impl WireTransaction {
    /// The kind of message, which is the first byte of the data. Decoding ensures that there is one.
    pub fn kind(&self) -> u8 {
        self.data[0]
    }

    /// The part of a message that this chunk envelope carries.
    pub fn chunk_data(&self) -> Option<Bytes> {
        let mut reader = Reader::after_marker(&[CHUNK], &self.data)?;
        let _position = reader.number()?;
        let _total = reader.number()?;
        reader.bytes()
    }

    pub const fn expires(&self) -> u64 {
        self.issued.saturating_add(self.lifetime_ms)
    }

    /// The fields that each chunk's envelope must repeat: id, sequence, time of issue and lifetime.
    pub const fn envelope_fields(&self) -> ([u8; 16], u64, u64, u64) {
        (self.id, self.sequence, self.issued, self.lifetime_ms)
    }

    /// The hash that the origin and each hop sign.
    pub fn signed_hash(&self) -> [u8; 32] {
        let reply_via = self.reply_via.as_ref().map_or(&[][..], |via| &via.0);
        let has_reply_via = [u8::from(self.reply_via.is_some())];
        let sequence = self.sequence.to_be_bytes();
        sha256(&[&self.destination.0, &self.id, &sequence, &has_reply_via, reply_via, &self.data])
    }

    /// Covers the origin and what it has signed, but not the delegation.
    pub fn digest(&self) -> [u8; 32] {
        let [issued, lifetime] = [self.issued, self.lifetime_ms].map(u64::to_be_bytes);
        sha256(&[&self.seal.delegation.delegator.0, &self.signed_hash(), &issued, &lifetime])
    }

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let transaction = Self {
            destination: Did(reader.array()?),
            id: reader.array()?,
            sequence: reader.number()?,
            reply_via: match reader.array()? {
                [0] => None,
                [1] => Some(Did(reader.array()?)),
                _ => return None,
            },
            data: reader.bytes()?,
            issued: reader.number()?,
            lifetime_ms: reader.number()?,
            seal: reader.seal()?,
        };
        let kind = *transaction.data.first()?;
        let is_known_kind = class_of(kind).is_some();
        is_known_kind.then_some(transaction)
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.extend(self.destination.0);
        out.extend(self.id);
        write_number(self.sequence, out);
        out.push(self.reply_via.is_some().into());
        if let Some(via) = self.reply_via {
            out.extend(via.0);
        }
        write_bytes(&self.data, out);
        write_number(self.issued, out);
        write_number(self.lifetime_ms, out);
        write_seal(&self.seal, out);
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WirePayload {
    pub transaction: WireTransaction,
    pub hop: Seal,
}

impl WirePayload {
    /// Returns the payload, and the encoding of its transaction.
    pub fn decode(bytes: &Bytes) -> Option<(Self, Bytes)> {
        let mut reader = Reader::after_marker(PAYLOAD_MARKER, bytes)?;
        let (transaction, encoded) = reader.with_encoding(WireTransaction::read)?;
        let hop = reader.seal()?;
        reader.is_at_end().then_some((Self { transaction, hop }, encoded))
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut out = PAYLOAD_MARKER.to_vec();
        self.transaction.write(&mut out);
        write_seal(&self.hop, &mut out);
        out
    }
}

#[derive(Clone, Debug)]
pub struct WireMail {
    /// An encoded [`WirePayload`].
    pub payload: Bytes,
    /// When the holder stored the mail.
    pub held_at_ms: u64,
    pub holder: Seal,
}

impl WireMail {
    pub fn decode(bytes: &Bytes) -> Option<Self> {
        let mut reader = Reader::after_marker(MAIL_MARKER, bytes)?;
        let mail = Self { payload: reader.bytes()?, held_at_ms: reader.number()?, holder: reader.seal()? };
        reader.is_at_end().then_some(mail)
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut out = MAIL_MARKER.to_vec();
        write_bytes(&self.payload, &mut out);
        write_number(self.held_at_ms, &mut out);
        write_seal(&self.holder, &mut out);
        out
    }
}

/// Evidence that an origin signed two different transactions with one sequence. The witness is the
/// destination that received both.
#[derive(Clone, Debug)]
pub struct WireEvidence {
    /// The digest of the transaction that the witness accepted first.
    pub accepted: [u8; 32],
    /// The conflicting transaction.
    pub incoming: WireTransaction,
    /// When the witness verified `incoming`.
    pub witnessed: u64,
    pub witness: Seal,
}

impl WireEvidence {
    pub fn decode(bytes: &Bytes) -> Option<Self> {
        let mut reader = Reader::after_marker(EVIDENCE_MARKER, bytes)?;
        let evidence = Self {
            accepted: reader.array()?,
            incoming: WireTransaction::read(&mut reader)?,
            witnessed: reader.number()?,
            witness: reader.seal()?,
        };
        reader.is_at_end().then_some(evidence)
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut out = EVIDENCE_MARKER.to_vec();
        out.extend(self.accepted);
        self.incoming.write(&mut out);
        write_number(self.witnessed, &mut out);
        write_seal(&self.witness, &mut out);
        out
    }

    pub fn incoming_hash(&self) -> [u8; 32] {
        let mut encoded = Vec::new();
        self.incoming.write(&mut encoded);
        sha256(&[&encoded])
    }
}

/// The data of the envelope that carries one chunk.
pub fn encode_chunk(position: u64, total: u64, data: &[u8]) -> Vec<u8> {
    let mut out = vec![CHUNK];
    write_number(position, &mut out);
    write_number(total, &mut out);
    write_bytes(data, &mut out);
    out
}

/// The models run in the tasks of nodes, but their digests are no cost of those.
pub fn sha256(parts: &[&[u8]]) -> [u8; 32] {
    uncounted(|| groundhog_engine::identity::signing::sha256(parts))
}
