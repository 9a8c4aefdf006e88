//! The senders that a prober imitates, their sequences, and their inherited records.

use crate::accounts::derive_key;
use crate::plan::Dice;
use crate::program::Peer;
use crate::protections::guard::calls::Verdict;
use crate::protections::guard::format::{self, LEASE_KEY, storage_keys};
use crate::protections::probes::{self, near_width, one_of};
use groundhog_engine::guard::Refusal;
use groundhog_engine::guard::window::{Place, Seen};
use groundhog_engine::identity::Did;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::store::Record;
use groundhog_engine::units::MonotonicNs;

const SIGNING_SENDERS: u8 = 4;

/// The signing senders, and two names without keys with two lookalikes each.
pub(in crate::protections::guard) const MAX_SENDERS: usize = SIGNING_SENDERS as usize + 2 * 3;

pub(super) struct Sender {
    pub name: Did,
    /// `None` if no key has this name. Its messages skip the signature check.
    pub keys: Option<KeyPair>,
    /// Whether its connections usually advertise a durable counter.
    pub is_durable: bool,
    pub accepted_at: MonotonicNs,
    /// A guess at the guard's state, which only steers the choice of sequences.
    highest: u64,
    last_accepted: u64,
}

fn signing_keys() -> impl Iterator<Item = KeyPair> {
    (0..SIGNING_SENDERS).map(|number| derive_key(&[b"groundhog guard probe", &[number]]))
}

/// `name` with its first and with its last byte changed.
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
pub(in crate::protections::guard) fn sender_names() -> impl Iterator<Item = Did> {
    signing_keys().map(|keys| keys.public().did()).chain(keyless_names())
}

/// All senders of probes, including the node itself and peers whose names resemble its own.
pub(super) fn all(node: &Peer) -> Vec<Sender> {
    let own_name = node.account_of(node.id());
    let signing = signing_keys().chain([node.key_pair()]).map(|keys| (keys.public().did(), Some(keys)));
    let keyless = keyless_names().chain(lookalikes(own_name)).chain([own_name]).map(|name| (name, None));
    let accepted_at = node.host().monotonic_now();
    let sender = |(index, (name, keys))| Sender {
        name,
        keys,
        is_durable: index % 2 == 0,
        accepted_at,
        highest: 0,
        last_accepted: 0,
    };
    signing.chain(keyless).enumerate().map(sender).collect()
}

impl Sender {
    pub fn next_sequence(&self, dice: &mut Dice) -> u64 {
        // Adding or subtracting this gives the same number after a narrowing cast.
        let wrap = 1 << one_of(dice, &[8, 16, 32]);
        match dice.below(40) {
            0 => 0,
            1..3 => near_width(dice, u64::BITS),
            3..5 => self.last_accepted.wrapping_add(wrap),
            5..8 => self.last_accepted.saturating_sub(wrap),
            8..12 => self.last_accepted,
            12..20 => self.highest.saturating_sub(dice.below(6)),
            _ => self.highest.wrapping_add(one_of(dice, &[1, 1, 2, 4])),
        }
    }

    pub fn learn(&mut self, sequence: u64, verdict: &Verdict, now: MonotonicNs) {
        match verdict.as_ref().map_err(|refused| &refused.reason) {
            Ok(place) => {
                if *place == Place::Advance {
                    self.highest = sequence;
                }
                self.last_accepted = sequence;
                self.accepted_at = now;
            }
            Err(Refusal::Seen(Seen::Floor { floor })) => self.highest = self.highest.max(floor.0),
            Err(_) => {}
        }
    }
}

/// A lease that ends near an integer width, and records whose fields are next to valid values or equal to them after a
/// narrowing cast.
pub(in crate::protections::guard) fn inherited_records(node: &Peer) -> Vec<Record> {
    let dice = &mut probes::dice(node, "inherited records");
    let lease = [dice.below(2), near_width(dice, u64::BITS - 1)];
    let mut records = vec![Record { storage_key: LEASE_KEY.into(), value: format::encode(&lease) }];
    for storage_key in sender_names().flat_map(storage_keys) {
        let highest = near_width(dice, u64::BITS);
        let regime = dice.below(3);
        let integers = match dice.below(24) {
            0..6 => vec![1, regime, highest],
            6 => vec![0, regime, highest],
            7 => vec![1, regime, highest, 0],
            8 => vec![1; dice.below(3) as usize],
            9 => one_of(dice, &[[2, regime, highest], [257, regime, highest], [1, 3, highest]]).into(),
            _ => continue,
        };
        records.push(Record { storage_key, value: format::encode(&integers) });
    }
    records
}
