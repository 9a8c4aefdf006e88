//! Forges envelopes for the edge calls of the guard, which must refuse each one as an invalid signature.

use crate::edge_calls::{flip_bit, one_of};
use crate::guard::node::NETWORK;
use groundhog_core::accounts::derive_key;
use groundhog_core::plan::Dice;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::signing::{
    Crypto, KeyPair, PublicKey, Purpose, Signature, Statement, sha256,
};

/// A kind of forgery. Each variant that ends in `Bit` flips one bit of that field.
#[derive(Clone, Copy, Debug)]
enum Forgery {
    SequenceBit,
    TimestampBit,
    /// The sequence and the timestamp are exchanged.
    SwappedNumbers,
    KindBit,
    PayloadBit,
    /// The payload is one byte shorter or longer.
    PayloadLength,
    SignatureBit,
    KeyBit,
    NameBit,
    /// The sender's name lacks its prefix, is too short or too long, or is empty.
    MalformedName,
    /// Correctly signed with another key, but still under the original sender's name.
    Impersonation,
    /// A key of small order, for which a lenient Ed25519 check accepts one signature on every message.
    WeakKey,
    /// Correctly signed, but for another network.
    OtherNetwork,
    /// Correctly signed, but with the other signature scheme.
    OtherScheme,
    /// Correctly signed, but as something other than an envelope.
    OtherPurpose,
}

const FORGERIES: [Forgery; 15] = [
    Forgery::SequenceBit,
    Forgery::TimestampBit,
    Forgery::SwappedNumbers,
    Forgery::KindBit,
    Forgery::PayloadBit,
    Forgery::PayloadLength,
    Forgery::SignatureBit,
    Forgery::KeyBit,
    Forgery::NameBit,
    Forgery::MalformedName,
    Forgery::Impersonation,
    Forgery::WeakKey,
    Forgery::OtherNetwork,
    Forgery::OtherScheme,
    Forgery::OtherPurpose,
];

/// Applies a random forgery to an envelope that `keys` has signed.
pub(super) fn forge(dice: &mut Dice, envelope: &mut Envelope, keys: &KeyPair, crypto: Crypto) {
    let forgery = match one_of(dice, &FORGERIES) {
        // In these two cases the forgery would change nothing, so use another. They are listed explicitly:
        // asking whether the result still verifies would hide a field that the signature fails to cover.
        Forgery::SwappedNumbers if envelope.sequence.0 == envelope.stamped.0 => Forgery::SignatureBit,
        Forgery::PayloadBit if envelope.payload.is_empty() => Forgery::SignatureBit,
        forgery => forgery,
    };
    forgery.apply(dice, envelope, keys, crypto);
}

fn with_flipped_bit(dice: &mut Dice, number: u64) -> u64 {
    let mut bytes = number.to_be_bytes();
    flip_bit(dice, &mut bytes);
    u64::from_be_bytes(bytes)
}

impl Forgery {
    fn apply(self, dice: &mut Dice, envelope: &mut Envelope, keys: &KeyPair, crypto: Crypto) {
        let Envelope { sequence, stamped, kind, .. } = *envelope;
        let mut payload = envelope.payload.to_vec();
        let content = (kind, envelope.payload.clone());
        let sign = |keys: &KeyPair, network, crypto| {
            Envelope::sign(keys, (sequence, stamped), content, network, crypto)
        };
        match self {
            Self::SequenceBit => envelope.sequence.0 = with_flipped_bit(dice, sequence.0),
            Self::TimestampBit => envelope.stamped.0 = with_flipped_bit(dice, stamped.0),
            Self::SwappedNumbers => std::mem::swap(&mut envelope.sequence.0, &mut envelope.stamped.0),
            Self::KindBit => envelope.kind ^= 1 << dice.below(8),
            Self::PayloadBit => flip_bit(dice, &mut payload),
            Self::PayloadLength => {
                let length = one_of(dice, &[payload.len().saturating_sub(1), payload.len() + 1]);
                // An empty payload cannot be shortened, so damage the signature instead.
                if length == payload.len() {
                    flip_bit(dice, &mut envelope.signature.0);
                }
                payload.resize(length, 0);
            }
            Self::SignatureBit => flip_bit(dice, &mut envelope.signature.0),
            Self::KeyBit => flip_bit(dice, &mut envelope.key.0),
            Self::NameBit => {
                let mut name = keys.public().did();
                flip_bit(dice, &mut name.0);
                envelope.from = name.to_string().into();
            }
            Self::MalformedName => {
                let name = envelope.from.to_string();
                let too_long = format!("{name}00");
                // A name is `0x` followed by two hexadecimal digits for each byte.
                let without_prefix = &name["0x".len()..];
                let too_short = &name[..name.len() - 2];
                envelope.from = one_of(dice, &[without_prefix, too_short, &too_long[..], ""]).into();
            }
            Self::Impersonation => {
                let impostor = derive_key(&[b"groundhog guard impostor"]);
                envelope.key = *impostor.public();
                envelope.signature = sign(&impostor, NETWORK, crypto).signature;
            }
            Self::WeakKey => {
                // A 1 followed by zeros encodes the curve's neutral point. It serves as the key and as the
                // first half of the signature.
                envelope.key = PublicKey([0; 32]);
                envelope.key.0[0] = 1;
                envelope.from = envelope.key.did().to_string().into();
                envelope.signature = Signature([0; 64]);
                envelope.signature.0[0] = 1;
            }
            Self::OtherNetwork => {
                // Flip one of the 32 bits of the network's id.
                let network = NetworkId(NETWORK.0 ^ (1 << dice.below(32)));
                envelope.signature = sign(keys, network, crypto).signature;
            }
            Self::OtherScheme => {
                let other = if crypto == Crypto::Ed25519 { Crypto::KeyedHash } else { Crypto::Ed25519 };
                envelope.signature = sign(keys, NETWORK, other).signature;
            }
            Self::OtherPurpose => {
                use Purpose::{Delegation, ForkEvidence, HeldMail, Payload, Transaction};
                let purpose = one_of(dice, &[Transaction, Payload, Delegation, ForkEvidence, HeldMail]);
                // Build the statement of an envelope, with only the purpose changed.
                let body = sha256(&[&[kind], &payload]);
                let statement = Statement::new(purpose, NETWORK, &body, [sequence.0, stamped.0]);
                envelope.signature = keys.sign(crypto, &statement);
            }
        }
        envelope.payload = payload.into();
    }
}
