//! The keys and value formats of the guard's records: one per peer, and one for this node's lease.
//!
//! Each record carries a semantics version. A sequence stored under another version is never treated as
//! current, and an unknown or damaged record is never treated as absent.

use super::regime::Regime;
use crate::bugs::{Bug, Bugs};
use crate::identity::Did;
use crate::units::Sequence;
use bytes::Bytes;
use std::sync::Arc;

/// The current semantics version: a record holds the highest accepted sequence, made durable before the
/// acceptance. Version 0 denotes legacy records, written before versions were introduced.
pub const SEMANTICS: u32 = 1;

/// The storage key of this node's lease.
pub const OWN_KEY: &str = "groundhog:guard:own-sequences";

const PEER_PREFIX: &str = "groundhog:guard:peer:";

/// The canonical storage key of a peer.
pub fn peer_key(did: &Did) -> Arc<str> {
    spelled_key(std::str::from_utf8(&did.to_hex()).expect("hex digits are UTF-8"))
}

/// The storage key that earlier releases used: the DID as the peer spelled it.
pub fn spelled_key(did: &str) -> Arc<str> {
    [PEER_PREFIX, did].concat().into()
}

/// Parses the DID in a peer's storage key, in either case.
pub fn filed_for(storage_key: &str) -> Option<Did> {
    Did::parse(storage_key.strip_prefix(PEER_PREFIX)?)
}

/// The decoded value of a peer's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
pub enum Row {
    /// The highest accepted sequence, and the kind of counter that it came from.
    Current { regime: Regime, highest: Sequence },
    /// A legacy record, which proves only that the peer existed.
    Earlier,
    /// A record with an unknown version or regime.
    Unsupported,
}

/// Encodes a peer's record: version, regime and highest sequence.
pub fn encode(semantics: u32, regime: Regime, highest: Sequence) -> Bytes {
    postcard::to_allocvec(&(semantics, regime as u8, highest)).expect("three numbers are encoded").into()
}

/// Decodes a peer's record, or returns `None` if it is malformed. If the version differs, the rest is not
/// read.
pub fn decode(value: &[u8], semantics: u32, bugs: Bugs) -> Option<Row> {
    let (stored, rest) = postcard::take_from_bytes::<u32>(value).ok()?;
    if stored != semantics && !(stored == 0 && bugs.has(Bug::EarlierNumberTrusted)) {
        return Some(if stored == 0 { Row::Earlier } else { Row::Unsupported });
    }
    let ((regime, highest), []) = postcard::take_from_bytes::<(u8, Sequence)>(rest).ok()? else {
        return None;
    };
    // Indexed by the stored discriminant.
    let regime = [Regime::Unproven, Regime::Durable, Regime::Migrates].get(usize::from(regime)).copied();
    let trusted = bugs.has(Bug::UnknownRegimeTrusted).then_some(Regime::Unproven);
    Some(regime.or(trusted).map_or(Row::Unsupported, |regime| Row::Current { regime, highest }))
}

/// Encodes this node's lease record: version, and the last sequence of the lease.
pub fn encode_own(semantics: u32, lease: u64) -> Bytes {
    postcard::to_allocvec(&(semantics, lease)).expect("two numbers are encoded").into()
}

/// Decodes the lease, or returns `None` if it is malformed or of an unknown version. Legacy leases are
/// accepted, because their meaning has not changed.
pub fn decode_own(value: &[u8], semantics: u32) -> Option<u64> {
    let ((stored, lease), []) = postcard::take_from_bytes::<(u32, u64)>(value).ok()? else { return None };
    (stored == semantics || stored == 0).then_some(lease)
}

/// The merge of all records of one peer. There are several if an earlier release stored one for each spelling
/// of the DID. Each field takes the strictest value of any record, so the order of merging is irrelevant and
/// no record weakens another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Remembered {
    /// The highest sequence from a counter that may reset.
    unproven: Option<Sequence>,
    /// The highest sequence from a durable counter.
    durable: Option<Sequence>,
    /// A record marks the peer as migrating.
    migrates: bool,
    /// A record is unreadable or legacy, so the peer's highest sequence is unknown.
    lost: bool,
    /// A record has an unknown version or regime.
    unsupported: bool,
}

impl Remembered {
    /// Merges one record. `None` represents an unreadable one.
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

    /// The peer's regime. Sequences from both kinds of counter mean that it was migrating.
    pub fn regime(&self, bugs: Bugs) -> Regime {
        match (self.unproven, self.durable) {
            _ if self.migrates => Regime::Migrates,
            (Some(_), Some(_)) if !bugs.has(Bug::CountersMixed) => Regime::Migrates,
            (_, Some(_)) => Regime::Durable,
            (_, None) => Regime::Unproven,
        }
    }

    /// The highest accepted sequence from the peer's current kind of counter. The other kind is ignored.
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

    /// Whether the peer must be quarantined, because a captured message above its known floor may still be
    /// fresh.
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
    fn records_round_trip_and_other_values_are_rejected() {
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
        assert_eq!(
            decode(&[0], SEMANTICS, NONE),
            Some(Row::Earlier),
            "the rest of a legacy record is not read"
        );
        assert_eq!(decode(&[1, 3, 7], SEMANTICS, NONE), Some(Row::Unsupported), "an unknown regime");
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
    fn records_merge_to_the_strictest_state() {
        use Regime::{Durable, Migrates, Unproven};
        let cases = [
            ("none", vec![], (Unproven, 0), (false, false)),
            ("two spellings", vec![current(Durable, 40), current(Durable, 4)], (Durable, 40), (false, false)),
            ("both counters", vec![current(Unproven, 10), current(Durable, 3)], (Migrates, 3), (true, false)),
            ("migrating", vec![current(Migrates, 0), current(Unproven, 10)], (Migrates, 0), (true, false)),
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
