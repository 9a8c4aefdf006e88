//! Records: what the store holds of one peer and of this node's own sequences, and what it is filed under.
//!
//! Promise: a record says by which rules its number was made. A number made by other rules is never taken for one of these, and
//! what is unknown or damaged is never read as absent.

use super::regime::Regime;
use crate::bugs::{Bug, Bugs};
use crate::identity::Did;
use crate::units::Sequence;
use bytes::Bytes;
use std::sync::Arc;

/// By which rules numbers are stored: the highest accepted sequence, durable before it was accepted. Zero stands for what was
/// stored before rules had numbers.
pub const SEMANTICS: u32 = 1;

/// What this node's own sequences are filed under.
pub const OWN_KEY: &str = "groundhog:guard:own-sequences";

const PEER_PREFIX: &str = "groundhog:guard:peer:";

/// What a peer is filed under.
pub fn peer_key(did: &Did) -> Arc<str> {
    spelled_key(std::str::from_utf8(&did.to_hex()).expect("hex digits are UTF-8"))
}

/// What an earlier release filed a peer under: its DID as the peer spells it.
pub fn spelled_key(did: &str) -> Arc<str> {
    [PEER_PREFIX, did].concat().into()
}

/// The DID that a storage key spells, in whatever case.
pub fn filed_for(storage_key: &str) -> Option<Did> {
    Did::parse(storage_key.strip_prefix(PEER_PREFIX)?)
}

/// What one record says of its peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
pub enum Row {
    /// The highest accepted sequence, and what is believed of the counter that it came from.
    Current { regime: Regime, highest: Sequence },
    /// It was stored before rules had numbers: that there was a peer is all it says.
    Earlier,
    /// It was stored by rules that this release does not know.
    Unsupported,
}

/// A record's value: rules, regime, number.
pub fn encode(semantics: u32, regime: Regime, highest: Sequence) -> Bytes {
    postcard::to_allocvec(&(semantics, regime as u8, highest)).expect("three numbers are encoded").into()
}

/// Reads a record's value; `None` where it is none. Only the first number is read of what other rules have made.
pub fn decode(value: &[u8], semantics: u32, bugs: Bugs) -> Option<Row> {
    let (stored, rest) = postcard::take_from_bytes::<u32>(value).ok()?;
    if stored != semantics && !(stored == 0 && bugs.has(Bug::EarlierNumberTrusted)) {
        return Some(if stored == 0 { Row::Earlier } else { Row::Unsupported });
    }
    let ((regime, highest), []) = postcard::take_from_bytes::<(u8, Sequence)>(rest).ok()? else {
        return None;
    };
    // Each stands in the place of the number that it is stored as.
    let regime = [Regime::Unproven, Regime::Durable, Regime::Migrates].get(usize::from(regime)).copied();
    let trusted = bugs.has(Bug::UnknownRegimeTrusted).then_some(Regime::Unproven);
    Some(regime.or(trusted).map_or(Row::Unsupported, |regime| Row::Current { regime, highest }))
}

/// The value of the record of this node's own sequences: rules, and the last sequence of the lease.
pub fn encode_own(semantics: u32, lease: u64) -> Bytes {
    postcard::to_allocvec(&(semantics, lease)).expect("two numbers are encoded").into()
}

/// Reads the lease; `None` where it cannot be believed. One from before rules had numbers is: leases always meant the same.
pub fn decode_own(value: &[u8], semantics: u32) -> Option<u64> {
    let ((stored, lease), []) = postcard::take_from_bytes::<(u32, u64)>(value).ok()? else { return None };
    (stored == semantics || stored == 0).then_some(lease)
}

/// What all records of one peer say together. There are several where an earlier release filed a peer under each spelling of its
/// DID. Each field is the strongest that any record says, so that no order of reading matters, and none weakens another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Remembered {
    /// The highest sequence out of a counter that may begin anew.
    unproven: Option<Sequence>,
    /// The highest sequence out of a durable counter.
    durable: Option<Sequence>,
    /// A record says that the peer is between both.
    migrates: bool,
    /// A record proves that there was a peer, and its number cannot be read or counts no more.
    lost: bool,
    /// A record was stored by rules that this release does not know.
    unsupported: bool,
}

impl Remembered {
    /// Adds what one record says; `None` where it cannot be read.
    #[must_use]
    pub fn and(mut self, row: Option<Row>) -> Self {
        match row {
            None | Some(Row::Earlier) => self.lost = true,
            Some(Row::Unsupported) => self.unsupported = true,
            Some(Row::Current { regime: Regime::Unproven, highest }) => {
                self.unproven = self.unproven.max(Some(highest));
            }
            Some(Row::Current { regime, highest }) => {
                self.durable = self.durable.max(Some(highest));
                self.migrates |= regime == Regime::Migrates;
            }
        }
        self
    }

    /// What is believed of the peer's counter. Numbers out of both kinds show a peer that was on its way from one to the other.
    pub fn regime(&self, bugs: Bugs) -> Regime {
        match (self.unproven, self.durable) {
            _ if self.migrates => Regime::Migrates,
            (Some(_), Some(_)) if !bugs.has(Bug::CountersMixed) => Regime::Migrates,
            (_, Some(_)) => Regime::Durable,
            (_, None) => Regime::Unproven,
        }
    }

    /// The highest accepted sequence out of the counter that the peer is believed to have. Never one out of the other.
    pub fn highest(&self, bugs: Bugs) -> Sequence {
        let highest = match self.regime(bugs) {
            Regime::Unproven => self.unproven,
            Regime::Durable | Regime::Migrates if bugs.has(Bug::CountersMixed) => {
                self.durable.max(self.unproven)
            }
            Regime::Durable | Regime::Migrates => self.durable,
        };
        highest.unwrap_or_default()
    }

    /// Whether something captured may be fresh that no number here covers: the peer must wait until it is not.
    pub fn must_wait(&self, bugs: Bugs) -> bool {
        self.lost || (self.regime(bugs) == Regime::Migrates && !bugs.has(Bug::WaitEndsAtRestart))
    }

    /// Whether the peer cannot be judged by this release at all.
    pub const fn is_unsupported(&self, bugs: Bugs) -> bool {
        if self.lost && bugs.has(Bug::DamagedWeakensUnsupported) {
            return false;
        }
        self.unsupported || (self.lost && bugs.has(Bug::DamagedForEver))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const NONE: Bugs = Bugs::NONE;

    const fn current(regime: Regime, highest: u64) -> Option<Row> {
        Some(Row::Current { regime, highest: Sequence(highest) })
    }

    #[test]
    fn a_record_comes_back_as_it_was_written_and_nothing_else_is_one() {
        for regime in [Regime::Unproven, Regime::Durable, Regime::Migrates] {
            let bytes = encode(SEMANTICS, regime, Sequence(300));
            assert_eq!(decode(&bytes, SEMANTICS, NONE), current(regime, 300));
            assert_eq!(
                decode(&bytes, 2, NONE),
                Some(Row::Unsupported),
                "a later release's, to an earlier one"
            );
            assert_eq!(decode(&bytes[..bytes.len() - 1], SEMANTICS, NONE), None);
            assert_eq!(decode(&[&bytes[..], &[0]].concat(), SEMANTICS, NONE), None);
        }
        assert_eq!(decode(&[], SEMANTICS, NONE), None);
        assert_eq!(decode(&[0, 0, 7], SEMANTICS, NONE), Some(Row::Earlier));
        assert_eq!(decode(&[0], SEMANTICS, NONE), Some(Row::Earlier), "whatever stands behind it");
        assert_eq!(decode(&[1, 3, 7], SEMANTICS, NONE), Some(Row::Unsupported), "a regime that nobody knows");
    }

    #[test]
    fn a_storage_key_names_its_peer_in_any_case() {
        let did = Did([0xab; 20]);
        for text in [did.to_string(), did.to_string().replace('a', "A")] {
            assert_eq!(filed_for(&spelled_key(&text)), Some(did));
        }
        assert_eq!(filed_for(OWN_KEY), None);
        assert_eq!(filed_for("groundhog:guard:peer:0xab"), None);
    }

    #[test]
    fn what_several_records_say_together() {
        use Regime::{Durable, Migrates, Unproven};
        let cases = [
            ("none", vec![], (Unproven, 0), (false, false)),
            ("two spellings", vec![current(Durable, 40), current(Durable, 4)], (Durable, 40), (false, false)),
            ("both counters", vec![current(Unproven, 10), current(Durable, 3)], (Migrates, 3), (true, false)),
            ("on its way", vec![current(Migrates, 0), current(Unproven, 10)], (Migrates, 0), (true, false)),
            ("an earlier one", vec![Some(Row::Earlier), current(Durable, 7)], (Durable, 7), (true, false)),
            ("only an earlier one", vec![Some(Row::Earlier)], (Unproven, 0), (true, false)),
            ("a damaged one", vec![None, current(Unproven, 7)], (Unproven, 7), (true, false)),
            ("a damaged and a later one", vec![None, Some(Row::Unsupported)], (Unproven, 0), (true, true)),
            ("a later one", vec![Some(Row::Unsupported), current(Durable, 7)], (Durable, 7), (false, true)),
        ];
        for (name, rows, (regime, highest), (waits, unsupported)) in cases {
            let all = rows.iter().fold(Remembered::default(), |all, row| all.and(*row));
            assert_eq!((all.regime(NONE), all.highest(NONE).0), (regime, highest), "{name}");
            assert_eq!((all.must_wait(NONE), all.is_unsupported(NONE)), (waits, unsupported), "{name}");
        }
    }

    fn any_row() -> impl Strategy<Value = Option<Row>> {
        let regime = prop_oneof![Just(Regime::Unproven), Just(Regime::Durable), Just(Regime::Migrates)];
        prop_oneof![
            Just(None),
            Just(Some(Row::Earlier)),
            Just(Some(Row::Unsupported)),
            (regime, 0u64..9).prop_map(|(regime, highest)| current(regime, highest)),
        ]
    }

    proptest! {
        #[test]
        fn neither_order_nor_repetition_matters_and_no_record_weakens_another(
            rows in proptest::collection::vec(any_row(), 1..6), more in any_row(),
        ) {
            let forth = rows.iter().fold(Remembered::default(), |all, row| all.and(*row));
            let back = rows.iter().rev().chain(&rows).fold(Remembered::default(), |all, row| all.and(*row));
            prop_assert_eq!(forth, back);
            let with_more = forth.and(more);
            prop_assert!(with_more.must_wait(NONE) >= forth.must_wait(NONE));
            prop_assert!(with_more.is_unsupported(NONE) >= forth.is_unsupported(NONE));
            prop_assert!(with_more.highest(NONE) >= forth.highest(NONE) || with_more.must_wait(NONE));
        }
    }
}
