//! The checks that the handler of an introduction reply must make.
//!
//! The inviter records an *invitation* and sends its one-time number in an *opening*. The invited device
//! sends a *reply* with a signed identity document.
//!
//! A reply is acknowledged before anything is known of its sender. Its handler then requires a pending
//! invitation to that sender, an identity document signed by it, and the invitation's one-time number in that
//! document.

use super::Handled;
use crate::identity::signing::{Crypto, KeyPair, PublicKey, Signature, Statement, sha256};
use crate::identity::{Did, NetworkId};
use crate::units::MonotonicNs;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::time::Duration;

/// The limit on pending invitations.
pub const MAX_PENDING: usize = 256;

/// How long an invitation can be answered.
pub const LIFETIME: Duration = Duration::from_mins(10);

const SIGNING_TAG: &str = "groundhog:introduction";

/// The one-time number of an invitation. Generate it from a secure source of randomness, and send it in the
/// opening.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Nonce(pub [u8; 16]);

crate::named! {
    /// Why an invitation is not recorded, or a reply is refused.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[non_exhaustive]
    pub enum IntroductionError {
        /// [`MAX_PENDING`] other invitations are pending.
        #[error("{MAX_PENDING} invitations are pending")]
        TooManyPending = "too-many-pending",
        /// The sender was not invited, or its invitation has expired or was already answered.
        #[error("no invitation to the sender is pending")]
        NotInvited = "not-invited",
        /// The reply is too short to be an identity document.
        #[error("the reply holds no identity document")]
        NoDocument = "no-document",
        /// The document was not signed by the sender for this device and network.
        #[error("the identity document is not signed by its sender")]
        InvalidSignature = "invalid-signature",
        /// The document answers another invitation.
        #[error("the identity document does not echo the one-time number of the invitation")]
        WrongNonce = "wrong-nonce",
    }
}

/// What an accepted reply proves.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Identity {
    /// The key of the invited device.
    pub key: PublicKey,
    /// The application's part of the document.
    pub content: Bytes,
}

#[derive(Debug)]
struct Invitation {
    nonce: Nonce,
    expires: MonotonicNs,
}

/// The introductions of one device. Only its own invitations add entries, so a peer cannot fill the table.
#[derive(Debug)]
pub struct Introductions {
    account: Did,
    network_id: NetworkId,
    crypto: Crypto,
    pending: BTreeMap<Did, Invitation>,
}

impl Introductions {
    /// Creates the empty table of the device `account`.
    pub const fn new(account: Did, network_id: NetworkId, crypto: Crypto) -> Self {
        Self { account, network_id, crypto, pending: BTreeMap::new() }
    }

    /// Records an invitation, which replaces any earlier one to `peer`. Call this before sending the opening.
    pub fn invite(&mut self, peer: Did, nonce: Nonce, now: MonotonicNs) -> Result<(), IntroductionError> {
        self.pending.retain(|invited, invitation| *invited != peer && now < invitation.expires);
        if self.pending.len() >= MAX_PENDING {
            return Err(IntroductionError::TooManyPending);
        }
        self.pending.insert(peer, Invitation { nonce, expires: now.plus(LIFETIME) });
        Ok(())
    }

    /// Builds the body of a reply to `inviter`: this device's key, its signature, the one-time number and
    /// `content`.
    pub fn reply(&self, keys: &KeyPair, inviter: Did, nonce: Nonce, content: &[u8]) -> Bytes {
        let signature = keys.sign(self.crypto, &self.statement(inviter, nonce, content));
        [&keys.public().0[..], &signature.0, &nonce.0, content].concat().into()
    }

    /// Checks the body of a reply that claims to be `from` a device, and ends its invitation if all checks
    /// pass.
    ///
    /// # Errors
    /// The first check that fails. The invitation stays pending, so a forgery cannot cancel it.
    pub fn check_reply(
        &mut self,
        from: Did,
        body: &Bytes,
        now: MonotonicNs,
    ) -> Result<Identity, IntroductionError> {
        let expected_nonce = self.unexpired_invitation(from, now).ok_or(IntroductionError::NotInvited)?.nonce;
        let Document { key, signature, nonce, content } =
            parse_document(body).ok_or(IntroductionError::NoDocument)?;
        let statement = self.statement(self.account, nonce, content);
        if key.did() != from || !key.verifies(self.crypto, &statement, &signature) {
            return Err(IntroductionError::InvalidSignature);
        }
        if nonce != expected_nonce {
            return Err(IntroductionError::WrongNonce);
        }
        self.pending.remove(&from);
        Ok(Identity { key, content: body.slice_ref(content) })
    }

    /// What a handler returns for an ordinary message from a device that is not introduced: the message is
    /// deferred while an invitation is pending, and abandoned otherwise.
    pub fn defer(&self, from: Did, now: MonotonicNs) -> Handled {
        if self.unexpired_invitation(from, now).is_some() { Handled::NotYet } else { Handled::Abandoned }
    }

    fn unexpired_invitation(&self, peer: Did, now: MonotonicNs) -> Option<&Invitation> {
        self.pending.get(&peer).filter(|invitation| now < invitation.expires)
    }

    /// What a reply signs. It includes the inviter, so that a device cannot forward a reply that it has
    /// received to another device.
    fn statement(&self, inviter: Did, nonce: Nonce, content: &[u8]) -> Statement {
        let digest = sha256(&[&inviter.0, &nonce.0, content]);
        // Every signed statement has a digest and two numbers. A reply needs only the digest.
        let unused_numbers = [0; 2];
        Statement::tagged(SIGNING_TAG, self.network_id, &digest, unused_numbers)
    }
}

/// The fields of a reply's body, not yet verified.
struct Document<'a> {
    key: PublicKey,
    signature: Signature,
    nonce: Nonce,
    content: &'a [u8],
}

fn parse_document(body: &[u8]) -> Option<Document<'_>> {
    let (key, rest) = body.split_first_chunk()?;
    let (signature, rest) = rest.split_first_chunk()?;
    let (nonce, content) = rest.split_first_chunk()?;
    Some(Document { key: PublicKey(*key), signature: Signature(*signature), nonce: Nonce(*nonce), content })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invitations_are_bounded_and_expire() {
        let mut introductions = Introductions::new(Did([0; 20]), NetworkId(1), Crypto::KeyedHash);
        let start = MonotonicNs(0);
        let nonce = Nonce([1; 16]);
        // These are exactly `MAX_PENDING` peers.
        for number in 0..=u8::MAX {
            introductions.invite(Did([number; 20]), nonce, start).unwrap();
        }
        let newcomer = KeyPair::from_seed(&[1; 32]).public().did();
        assert_eq!(introductions.invite(newcomer, nonce, start), Err(IntroductionError::TooManyPending));
        // Inviting a peer again needs no further entry.
        assert_eq!(introductions.invite(Did([7; 20]), nonce, start), Ok(()));
        assert_eq!(introductions.defer(Did([7; 20]), start), Handled::NotYet);
        assert_eq!(introductions.defer(Did([7; 20]), start.plus(LIFETIME)), Handled::Abandoned);
        assert_eq!(introductions.invite(newcomer, nonce, start.plus(LIFETIME)), Ok(()));
    }
}
