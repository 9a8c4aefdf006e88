//! Passes forged, misdirected, late and repeated introduction replies to the engine's checks, and exceeds the
//! limit on invitations.
//!
//! A valid reply is an identity document that contains the invitation's one-time number, and is signed for
//! the inviting device and its network. Each case here is reported as a [`CheckedCase`], with the verdict
//! that it must get.
//!
//! The argument `peer` is the simulated node that runs the edge call, and so plays the inviting device. The
//! invited peers are imaginary. The checks take the time as an argument, so no real waiting is needed.

use super::CheckedCase;
use crate::edge_calls;
use crate::edge_calls::{flip_bit, numbered_id};
use bytes::Bytes;
use groundhog_core::accounts::derive_key;
use groundhog_core::program::Peer;
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::receipts::Handled;
use groundhog_engine::receipts::introduction::{Introductions, Nonce};
use std::time::Duration;

/// The specified lifetime of an invitation.
const LIFETIME: Duration = Duration::from_mins(10);

/// The specified limit on pending invitations.
const MAX_PENDING: u32 = 256;

/// The length of a document's key, signature and one-time number. A shorter reply holds no document.
const HEADER_BYTES: u64 = 112;

const ACCEPTED: &str = "accepted";

/// The content of each reply, which no check depends on.
const PAYLOAD: &[u8] = b"name";

/// Fills the table of pending invitations. A new peer must then be refused until the entries expire, but a
/// peer that is already invited must not.
pub(super) fn check_invitation_limit(peer: &Peer) {
    let mut introductions = Introductions::new(peer.account_of(peer.id()), NetworkId(1), peer.crypto());
    let start = peer.host().monotonic_now();
    // The last instant at which the invitations are valid.
    let in_time = start.plus(LIFETIME - Duration::from_nanos(1));
    let within_limit =
        (0..MAX_PENDING).map(|peer_number| ("an invitation within the limit", peer_number, start, ACCEPTED));
    for (case, peer_number, now, expected) in within_limit.chain([
        ("an invitation beyond the limit", MAX_PENDING, in_time, "too-many-pending"),
        ("a renewed invitation", 0, in_time, ACCEPTED),
        ("an invitation after others have expired", MAX_PENDING, start.plus(LIFETIME), ACCEPTED),
    ]) {
        let result = introductions.invite(Did(numbered_id(peer_number)), Nonce([0; 16]), now);
        let actual = result.map_or_else(|error| error.id(), |()| ACCEPTED);
        peer.observe(&CheckedCase { case, actual, expected });
    }
}

/// Invites one peer, and checks that only its valid and timely reply is accepted, and only once.
pub(super) fn check_replies(peer: &Peer) {
    let dice = &mut edge_calls::boot_dice(peer, "introduction replies");
    let [invited_key, third_party_key] =
        [0, 1].map(|peer_number| derive_key(&[b"groundhog introduction probe", &[peer_number]]));
    let invited_did = invited_key.public().did();
    let third_party_did = third_party_key.public().did();
    let own_did = peer.account_of(peer.id());
    let mut introductions = Introductions::new(own_did, NetworkId(1), peer.crypto());
    let other_network = Introductions::new(invited_did, NetworkId(2), peer.crypto());

    // Build a valid reply, and others that each differ from it in one way.
    let nonce = Nonce(u128::from(dice.bits()).to_be_bytes());
    let mut other_nonce = nonce;
    flip_bit(dice, &mut other_nonce.0);
    let valid = introductions.reply(&invited_key, own_did, nonce, PAYLOAD);
    let mut altered = valid.to_vec();
    flip_bit(dice, &mut altered);
    let altered = Bytes::from(altered);
    let truncated = valid.slice(..dice.below(HEADER_BYTES) as usize);
    let by_third_party = introductions.reply(&third_party_key, own_did, nonce, PAYLOAD);
    let for_third_party = introductions.reply(&invited_key, third_party_did, nonce, PAYLOAD);
    let of_other_network = other_network.reply(&invited_key, own_did, nonce, PAYLOAD);
    let with_other_nonce = introductions.reply(&invited_key, own_did, other_nonce, PAYLOAD);

    let invited_at = peer.host().monotonic_now();
    // The last instant at which the invitation is valid.
    let in_time = invited_at.plus(LIFETIME - Duration::from_nanos(1));
    introductions.invite(invited_did, nonce, invited_at).expect("no other invitation is pending");
    for (case, from, now, expected) in [
        ("a message of an invited peer", invited_did, in_time, Handled::NotYet),
        ("a message after its invitation", invited_did, invited_at.plus(LIFETIME), Handled::Abandoned),
        ("a message of an uninvited peer", third_party_did, in_time, Handled::Abandoned),
    ] {
        peer.observe(&CheckedCase {
            case,
            actual: introductions.defer(from, now).id(),
            expected: expected.id(),
        });
    }
    // The order matters. The invalid replies come first, to show that none of them ends the invitation. The
    // valid reply must end it, so that its replay is refused.
    for (case, from, body, now, expected) in [
        ("an uninvited reply", third_party_did, &by_third_party, in_time, "not-invited"),
        ("a reply signed by another key", invited_did, &by_third_party, in_time, "invalid-signature"),
        ("a reply to another device", invited_did, &for_third_party, in_time, "invalid-signature"),
        ("a reply from another network", invited_did, &of_other_network, in_time, "invalid-signature"),
        ("an altered reply", invited_did, &altered, in_time, "invalid-signature"),
        ("a truncated reply", invited_did, &truncated, in_time, "no-document"),
        ("a reply to another invitation", invited_did, &with_other_nonce, in_time, "wrong-nonce"),
        ("a late reply", invited_did, &valid, invited_at.plus(LIFETIME), "not-invited"),
        ("a valid reply", invited_did, &valid, in_time, ACCEPTED),
        ("a replayed reply", invited_did, &valid, in_time, "not-invited"),
    ] {
        let actual = introductions.check_reply(from, body, now).map_or_else(|error| error.id(), |_| ACCEPTED);
        peer.observe(&CheckedCase { case, actual, expected });
    }
}
