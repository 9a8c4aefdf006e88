//! The imaginary senders of the guard's edge calls, their sequences, and their inherited records.

use crate::edge_calls;
use crate::edge_calls::{near_integer_limit, one_of};
use crate::guard::calls::Verdict;
use crate::guard::format;
use crate::guard::format::{LEASE_KEY, storage_keys};
use groundhog_core::accounts::derive_key;
use groundhog_core::plan::Dice;
use groundhog_core::program::Peer;
use groundhog_engine::guard::Refusal;
use groundhog_engine::guard::window::{Place, Seen};
use groundhog_engine::identity::Did;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::store::Record;
use groundhog_engine::units::MonotonicNs;

/// The number of imaginary senders that have a key pair.
const SIGNING_SENDERS: u8 = 4;

/// The most senders that a guard can learn from edge calls. Besides the signing senders, there are two groups of
/// three names without keys. One is a fixed name and its two lookalikes. The other is the node's own name and
/// its two lookalikes.
pub(in crate::guard) const MAX_SENDERS: usize = SIGNING_SENDERS as usize + 2 * 3;

/// An imaginary peer on whose behalf edge calls are made.
pub(super) struct Sender {
    pub name: Did,
    /// `None` if no key has this name. Its messages skip the signature check.
    pub keys: Option<KeyPair>,
    /// Whether its connections usually advertise a durable counter.
    pub is_durable: bool,
    /// When its last message was accepted, or else when the edge calls began.
    pub accepted_at: MonotonicNs,
    /// A guess at the highest sequence that the guard has accepted. It only steers the choice of sequences.
    highest: u64,
    /// The sequence of its last accepted message.
    last_accepted: u64,
}

fn signing_keys() -> impl Iterator<Item = KeyPair> {
    (0..SIGNING_SENDERS).map(|number| derive_key(&[b"groundhog guard probe", &[number]]))
}

/// `name` with one bit flipped in its first byte, and in its last. They expose a guard that compares only a
/// part of a name.
fn lookalikes(name: Did) -> [Did; 2] {
    [0, name.0.len() - 1].map(|index| {
        let mut lookalike = name;
        lookalike.0[index] ^= 1;
        lookalike
    })
}

fn keyless_names() -> impl Iterator<Item = Did> {
    let name = Did([0xab; 20]);
    lookalikes(name).into_iter().chain([name])
}

/// The senders that can have inherited records.
pub(in crate::guard) fn sender_names() -> impl Iterator<Item = Did> {
    signing_keys().map(|keys| keys.public().did()).chain(keyless_names())
}

/// All senders of edge calls. The node's own name appears twice, with its key and without, so that edge calls under
/// that name are made both with and without the signature check.
pub(super) fn all(node: &Peer) -> Vec<Sender> {
    let own_name = node.account_of(node.id());
    let signing = signing_keys().chain([node.key_pair()]).map(|keys| (keys.public().did(), Some(keys)));
    let keyless = keyless_names().chain(lookalikes(own_name)).chain([own_name]).map(|name| (name, None));
    let accepted_at = node.host().monotonic_now();
    let mut senders = Vec::new();
    for (index, (name, keys)) in signing.chain(keyless).enumerate() {
        // Cover both kinds of counter.
        let is_durable = index % 2 == 0;
        senders.push(Sender { name, keys, is_durable, accepted_at, highest: 0, last_accepted: 0 });
    }
    senders
}

impl Sender {
    /// Generates a sequence: usually a new one, and otherwise an extreme one, a replay or a late one.
    pub fn next_sequence(&self, dice: &mut Dice) -> u64 {
        // Two sequences that differ by this look equal to an engine that casts them to 8, 16 or 32 bits.
        let wraparound = 1 << one_of(dice, &[8, 16, 32]);
        match dice.below(40) {
            0 => 0,
            1..3 => near_integer_limit(dice, u64::BITS),
            3..5 => self.last_accepted.wrapping_add(wraparound),
            5..8 => self.last_accepted.saturating_sub(wraparound),
            8..12 => self.last_accepted,
            12..20 => self.highest.saturating_sub(dice.below(6)),
            _ => self.highest.wrapping_add(one_of(dice, &[1, 1, 2, 4])),
        }
    }

    /// Updates the guesses from the guard's verdict on `sequence`.
    pub fn record_verdict(&mut self, sequence: u64, verdict: &Verdict, now: MonotonicNs) {
        match verdict.as_ref().map_err(|refused| &refused.reason) {
            Ok(place) => {
                let is_new_highest = *place == Place::Advance;
                if is_new_highest {
                    self.highest = sequence;
                }
                self.last_accepted = sequence;
                self.accepted_at = now;
            }
            // This refusal reveals the floor, and the guard's highest sequence is at least that high.
            Err(Refusal::Seen(Seen::Floor { floor })) => self.highest = self.highest.max(floor.0),
            Err(_) => {}
        }
    }
}

/// Generates the records with which the calling node's store starts: a lease that ends near an integer width,
/// and records of peers. Some of those are valid. Others have the wrong number of fields, or a field that is
/// just out of range or would look valid after a narrowing cast.
pub(in crate::guard) fn inherited_records(node: &Peer) -> Vec<Record> {
    const LEGACY: u64 = format::LEGACY_VERSION as u64;
    const CURRENT: u64 = format::CURRENT_VERSION as u64;
    // Valid regimes are numbered from 0, so this is also the first invalid one.
    const REGIMES: u64 = 3;
    let dice = &mut edge_calls::boot_dice(node, "inherited records");
    // The lease is always valid. It has the legacy or the current version, and ends below 2^63, far from
    // exhaustion.
    let lease_version = dice.below(CURRENT + 1);
    let lease_end = near_integer_limit(dice, u64::BITS - 1);
    let lease = [lease_version, lease_end];
    let mut records = vec![Record { storage_key: LEASE_KEY.into(), value: format::encode(&lease) }];
    // A name can be spelled as several storage keys, and each may get a record.
    for storage_key in sender_names().flat_map(storage_keys) {
        let highest = near_integer_limit(dice, u64::BITS);
        let regime = dice.below(REGIMES);
        let integers = match dice.below(24) {
            0..6 => vec![CURRENT, regime, highest],
            6 => vec![LEGACY, regime, highest],
            // One field too many.
            7 => vec![CURRENT, regime, highest, 0],
            // Too few fields.
            8 => vec![1; dice.below(3) as usize],
            9 => {
                let next_version = [CURRENT + 1, regime, highest];
                let current_if_cast_to_u8 = [CURRENT + 256, regime, highest];
                let unknown_regime = [CURRENT, REGIMES, highest];
                one_of(dice, &[next_version, current_if_cast_to_u8, unknown_regime]).into()
            }
            _ => continue,
        };
        records.push(Record { storage_key, value: format::encode(&integers) });
    }
    records
}
