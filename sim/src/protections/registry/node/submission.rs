//! The wire format of a client's submission.

use crate::units::{Life, NodeId};
use bytes::Bytes;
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
    /// Whether it is for the registry that releases the ids of rejected messages.
    pub releases: bool,
}

impl Submission {
    /// Signs a message.
    pub fn sign(crypto: Crypto, keys: &KeyPair, number: u64, expires_at_s: u32, certificate: u64) -> Self {
        let (key, signature) = (*keys.public(), Signature([0; 64]));
        let unsigned =
            Self { key, number, expires_at_s, certificate, signature, connection: 0, releases: false };
        Self { signature: keys.sign(crypto, &unsigned.statement()), ..unsigned }
    }

    /// The first message number of an incarnation, which is above all numbers of the node's earlier
    /// incarnations.
    pub fn first_number(author: NodeId, life: Life) -> u64 {
        u64::from(author.0) << 48 | u64::from(life.0) << 32
    }

    /// The node that the message number belongs to.
    pub const fn author(&self) -> NodeId {
        NodeId((self.number >> 48) as u16)
    }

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

    /// Encodes the submission with `data_bytes` of padding as its payload.
    pub fn encode(&self, data_bytes: u32) -> Bytes {
        let words =
            [self.number, self.expires_at_s.into(), self.certificate, self.connection, self.releases.into()];
        let mut bytes =
            [&self.key.0[..], &self.signature.0, words.map(u64::to_be_bytes).as_flattened()].concat();
        bytes.resize(bytes.len() + data_bytes as usize, 0);
        bytes.into()
    }

    /// Decodes a submission, or returns `None` if the bytes are too short.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (key, rest) = bytes.split_first_chunk()?;
        let (signature, rest) = rest.split_first_chunk()?;
        let words = rest.as_chunks().0.first_chunk::<5>()?.map(u64::from_be_bytes);
        let [number, expires_at_s, certificate, connection, releases] = words;
        Some(Self {
            key: PublicKey(*key),
            number,
            expires_at_s: expires_at_s as u32,
            certificate,
            signature: Signature(*signature),
            connection,
            releases: releases == 1,
        })
    }
}
