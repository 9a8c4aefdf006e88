//! Passes forged, misdirected, late and repeated introduction replies to the engine's checks, and exceeds the limit on
//! invitations.

use super::CheckedCase;
use crate::accounts::derive_key;
use crate::program::Peer;
use crate::protections::probes::{self, flip_bit, numbered_id};
use bytes::Bytes;
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::receipts::introduction::{Introductions, Nonce};
use std::time::Duration;

/// The specified lifetime of an invitation.
const LIFETIME: Duration = Duration::from_mins(10);

/// The specified limit on pending invitations.
const MAX_PENDING: u32 = 256;

/// The length of a document's key, signature and one-time number.
const HEADER_BYTES: u64 = 112;

const ACCEPTED: &str = "accepted";

pub(super) fn fill_invitations(peer: &Peer) {
    let mut introductions = Introductions::new(peer.account_of(peer.id()), NetworkId(1), peer.crypto());
    let start = peer.host().monotonic_now();
    let in_time = start.plus(LIFETIME - Duration::from_nanos(1));
    let within_limit =
        (0..MAX_PENDING).map(|number| ("an invitation within the limit", number, start, ACCEPTED));
    for (case, number, now, expected) in within_limit.chain([
        ("an invitation beyond the limit", MAX_PENDING, in_time, "too-many-pending"),
        ("a renewed invitation", 0, in_time, ACCEPTED),
        ("an invitation after others have expired", MAX_PENDING, start.plus(LIFETIME), ACCEPTED),
    ]) {
        let result = introductions.invite(Did(numbered_id(number)), Nonce([0; 16]), now);
        let actual = result.map_or_else(|error| error.id(), |()| ACCEPTED);
        peer.observe(&CheckedCase { case, actual, expected });
    }
}

pub(super) fn check_replies(peer: &Peer) {
    let dice = &mut probes::dice(peer, "introduction replies");
    let [invited, stranger] = [0, 1].map(|number| derive_key(&[b"groundhog introduction probe", &[number]]));
    let invited_name = invited.public().did();
    let stranger_name = stranger.public().did();
    let own_name = peer.account_of(peer.id());
    let mut introductions = Introductions::new(own_name, NetworkId(1), peer.crypto());
    let other_network = Introductions::new(invited_name, NetworkId(2), peer.crypto());

    let nonce = Nonce(u128::from(dice.bits()).to_be_bytes());
    let mut other_nonce = nonce;
    flip_bit(dice, &mut other_nonce.0);
    let valid = introductions.reply(&invited, own_name, nonce, b"name");
    let mut altered = valid.to_vec();
    flip_bit(dice, &mut altered);
    let altered = Bytes::from(altered);
    let truncated = valid.slice(..dice.below(HEADER_BYTES) as usize);
    let by_stranger = introductions.reply(&stranger, own_name, nonce, b"name");
    let for_stranger = introductions.reply(&invited, stranger_name, nonce, b"name");
    let of_other_network = other_network.reply(&invited, own_name, nonce, b"name");
    let with_other_nonce = introductions.reply(&invited, own_name, other_nonce, b"name");

    let invited_at = peer.host().monotonic_now();
    let in_time = invited_at.plus(LIFETIME - Duration::from_nanos(1));
    introductions.invite(invited_name, nonce, invited_at).expect("no other invitation is pending");
    for (case, from, body, now, expected) in [
        ("an uninvited reply", stranger_name, &by_stranger, in_time, "not-invited"),
        ("a reply signed by another key", invited_name, &by_stranger, in_time, "invalid-signature"),
        ("a reply to another device", invited_name, &for_stranger, in_time, "invalid-signature"),
        ("a reply from another network", invited_name, &of_other_network, in_time, "invalid-signature"),
        ("an altered reply", invited_name, &altered, in_time, "invalid-signature"),
        ("a truncated reply", invited_name, &truncated, in_time, "no-document"),
        ("a reply to another invitation", invited_name, &with_other_nonce, in_time, "wrong-nonce"),
        ("a late reply", invited_name, &valid, invited_at.plus(LIFETIME), "not-invited"),
        ("a valid reply", invited_name, &valid, in_time, ACCEPTED),
        ("a replayed reply", invited_name, &valid, in_time, "not-invited"),
    ] {
        let actual = introductions.check_reply(from, body, now).map_or_else(|error| error.id(), |_| ACCEPTED);
        peer.observe(&CheckedCase { case, actual, expected });
    }
}
