//! The wire format of a *submission*: one copy of a signed message, as a client sends it to a registry node.

use bytes::Bytes;
use groundhog_core::units::{Life, NodeId};
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::signing::{
    Crypto, KeyPair, PublicKey, Purpose, Signature, Statement, sha256,
};
use groundhog_engine::registry::{Message, MessageId};

/// One submission of a message. All copies of the message share every field except the last two.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Submission {
    /// The author's public key.
    pub key: PublicKey,
    /// A number that is unique to the message.
    pub number: u64,
    /// The last second in which the message is valid.
    pub expires_at_s: u32,
    /// The number of the author's certificate.
    pub certificate: u64,
    /// The author's signature.
    pub signature: Signature,
    /// The client connection that carries this copy.
    pub connection: u64,
    /// Selects one of the receiver's registries, of which there are at most two. If true, it is the one that
    /// releases the id of a message that its handler rejects. If false, it is the one that keeps the id.
    pub releases_rejected: bool,
}

/// A message number holds its author in the top 16 bits, the author's boot in the next 16, and a counter
/// below.
const AUTHOR_SHIFT: u32 = 48;
const BOOT_SHIFT: u32 = 32;

/// The four 64-bit words of a message's id. The id is a hash, so the simulated nodes use its words as random
/// numbers. Each variant is named after the choice that its word decides.
#[derive(Clone, Copy)]
pub(super) enum IdWord {
    Forgery = 0,
    AuthenticationTime = 1,
    HandlerTime = 2,
    Rejection = 3,
}

impl Submission {
    /// Signs a message.
    pub fn sign(crypto: Crypto, keys: &KeyPair, number: u64, expires_at_s: u32, certificate: u64) -> Self {
        let key = *keys.public();
        let signature = Signature([0; 64]);
        let unsigned = Self {
            key,
            number,
            expires_at_s,
            certificate,
            signature,
            connection: 0,
            releases_rejected: false,
        };
        Self { signature: keys.sign(crypto, &unsigned.statement()), ..unsigned }
    }

    /// The first message number of an incarnation, which is above all numbers of the node's earlier
    /// incarnations.
    pub fn first_number(author: NodeId, life: Life) -> u64 {
        (u64::from(author.0) << AUTHOR_SHIFT) | (u64::from(life.0) << BOOT_SHIFT)
    }

    /// The node that the message number belongs to.
    pub const fn author(&self) -> NodeId {
        NodeId((self.number >> AUTHOR_SHIFT) as u16)
    }

    /// What the author signs: the id, the expiry and the certificate number.
    fn statement(&self) -> Statement {
        let numbers = [self.expires_at_s.into(), self.certificate];
        Statement::new(Purpose::Envelope, NetworkId(0), &self.message().id.0, numbers)
    }

    /// Whether the signature is valid.
    pub fn is_authentic(&self, crypto: Crypto) -> bool {
        self.key.verifies(crypto, &self.statement(), &self.signature)
    }

    /// The id and expiry, which are all that the registry needs.
    pub fn message(&self) -> Message {
        let numbers = [self.number, self.expires_at_s.into()].map(u64::to_be_bytes);
        Message {
            id: MessageId(sha256(&[&self.key.0, numbers.as_flattened()])),
            expires_at_s: self.expires_at_s,
        }
    }

    /// A pseudo-random word taken from the message's id, so it is the same at every node.
    pub(super) fn id_word(&self, word: IdWord) -> u64 {
        let id = self.message().id;
        let (words, _) = id.0.as_chunks();
        u64::from_be_bytes(words[word as usize])
    }

    /// Encodes the key, the signature, the five other fields as big-endian 64-bit words, and `data_bytes` of
    /// zeros as the payload.
    pub fn encode(&self, data_bytes: u32) -> Bytes {
        let words = [
            self.number,
            self.expires_at_s.into(),
            self.certificate,
            self.connection,
            self.releases_rejected.into(),
        ];
        let mut bytes =
            [&self.key.0[..], &self.signature.0, words.map(u64::to_be_bytes).as_flattened()].concat();
        bytes.resize(bytes.len() + data_bytes as usize, 0);
        bytes.into()
    }

    /// Decodes a submission, or returns `None` if the bytes are too short.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (key, rest) = bytes.split_first_chunk()?;
        let (signature, rest) = rest.split_first_chunk()?;
        let (words, _) = rest.as_chunks();
        let words = words.first_chunk::<5>()?.map(u64::from_be_bytes);
        let [number, expires_at_s, certificate, connection, releases_rejected] = words;
        Some(Self {
            key: PublicKey(*key),
            number,
            expires_at_s: expires_at_s as u32,
            certificate,
            signature: Signature(*signature),
            connection,
            releases_rejected: releases_rejected == 1,
        })
    }
}
