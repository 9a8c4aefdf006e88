//! The keys and value formats of the guard's records: one per peer, and one for this node's lease.
//!
//! Each record starts with a *semantics* version, which states what its sequence means. A sequence stored
//! under another version is never treated as current, and an unknown or damaged record is never treated as
//! absent. The functions take the guard's own version as `semantics`, so that a simulated node can act as
//! another release. A *legacy* record has version 0. Values are encoded with postcard.
//!
//! A peer's value decodes to a [`Row`], and the rows of one peer are merged into a [`Remembered`].

use super::regime::Regime;
use crate::bugs::{Bug, Bugs};
use crate::host::observe::number;
use crate::identity::Did;
use crate::store::Record;
use crate::store::journal::Schema;
use crate::store::name::record_name;
use crate::units::{Sequence, WallMs};
use bytes::Bytes;
use std::sync::Arc;

/// The current semantics version: a record holds the highest accepted sequence, made durable before the
/// acceptance. Version 0 denotes legacy records, written before versions were introduced.
pub const SEMANTICS: u32 = 1;

/// The storage key of this node's lease.
pub const OWN_KEY: &str = "groundhog:guard:own-sequences";

/// The version of records written before versions were introduced.
const LEGACY_VERSION: u32 = 0;

const PEER_PREFIX: &str = "groundhog:guard:peer:";

/// The canonical storage key of a peer.
pub fn peer_key(did: &Did) -> Arc<str> {
    spelled_key(std::str::from_utf8(&did.to_hex()).expect("hex digits are UTF-8"))
}

/// The storage key that earlier releases used: the DID (account id) as the peer spelled it, in any case.
pub fn spelled_key(did: &str) -> Arc<str> {
    [PEER_PREFIX, did].concat().into()
}

/// Parses the DID in a peer's storage key, in upper or lower case. Returns `None` for any other key.
pub(crate) fn filed_for(storage_key: &str) -> Option<Did> {
    Did::parse(storage_key.strip_prefix(PEER_PREFIX)?)
}

/// The decoded value of a peer's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Row {
    /// The highest accepted sequence, and the kind of counter that it came from. The accepted messages have
    /// timestamps before `stamped_before`, which is 0 if there are none, and in records up to release 0.1.13.
    Current { regime: Regime, highest: Sequence, stamped_before: WallMs },
    /// A legacy record. Its sequence cannot be trusted, so it proves only that the peer existed.
    Earlier,
    /// A record with an unknown version or regime.
    Unsupported,
}

/// Encodes a peer's record: version, regime, highest sequence, and `stamped_before` unless that is 0.
pub fn encode(semantics: u32, regime: Regime, highest: Sequence, stamped_before: WallMs) -> Bytes {
    let mut value = postcard::to_vec(&(semantics, regime as u8, highest)).expect("three numbers are encoded");
    if stamped_before.0 > 0 {
        number(stamped_before.0, &mut value);
    }
    value.into()
}

/// Decodes a peer's record, or returns `None` if it is malformed. If the version differs, the rest is not
/// read. The sequence's varint may end with a needless zero byte, because release 0.1.12 wrote some like that.
pub fn decode(value: &[u8], semantics: u32, bugs: Bugs) -> Option<Row> {
    let (version, rest) = postcard::take_from_bytes::<u32>(value).ok()?;
    let is_legacy = version == LEGACY_VERSION;
    let is_trusted = version == semantics || (is_legacy && bugs.has(Bug::EarlierNumberTrusted));
    if !is_trusted {
        return Some(if is_legacy { Row::Earlier } else { Row::Unsupported });
    }
    let ((regime_byte, highest), rest) = postcard::take_from_bytes::<(u8, Sequence)>(rest).ok()?;
    // The empty slice pattern rejects trailing bytes.
    let stamped_before = match postcard::take_from_bytes::<u64>(rest) {
        Ok((time @ 1.., [])) => WallMs(time),
        _ if rest.is_empty() => WallMs(0),
        _ => return None,
    };
    let regime = match regime_byte {
        0 => Regime::Unproven,
        1 => Regime::Durable,
        2 => Regime::Migrates,
        _ if bugs.has(Bug::UnknownRegimeTrusted) => Regime::Unproven,
        _ => return Some(Row::Unsupported),
    };
    Some(Row::Current { regime, highest, stamped_before })
}

/// Encodes this node's lease record: version, and the last sequence of the lease.
pub fn encode_own(semantics: u32, lease: u64) -> Bytes {
    postcard::to_vec(&(semantics, lease)).expect("two numbers are encoded").into()
}

/// Decodes the lease, or returns `None` if it is malformed or of an unknown version. Legacy leases are
/// accepted, because their meaning has not changed.
pub fn decode_own(value: &[u8], semantics: u32) -> Option<u64> {
    let ((version, lease), []) = postcard::take_from_bytes::<(u32, u64)>(value).ok()? else { return None };
    (version == semantics || version == LEGACY_VERSION).then_some(lease)
}

/// What a journal must know about these records.
pub fn journal_schema() -> Schema {
    // No quarantine makes up for a lost lease, so it is pinned.
    Schema { pinned: record_name(OWN_KEY), merge: merge_versions }
}

/// Implements [`Schema::merge`]. An unusable version replaces a usable one, because it blocks the peer or
/// keeps the node from sending.
fn merge_versions(versions: [Option<&Record>; 2]) -> Option<Record> {
    let intact = || versions.into_iter().flatten();
    let storage_key = Arc::clone(&intact().next()?.storage_key);
    if *storage_key == *OWN_KEY {
        // An unusable lease may cover any sequence. A tie goes to the first version.
        let rank = |version: &Option<&Record>| {
            let end = version.and_then(|version| decode_own(&version.value, SEMANTICS));
            (end.is_none(), end, version.is_some())
        };
        return versions.into_iter().rev().max_by_key(rank)?.cloned();
    }
    let row = |version: &Record| decode(&version.value, SEMANTICS, Bugs::NONE);
    if let Some(unsupported) = intact().find(|version| row(version) == Some(Row::Unsupported)) {
        return Some(unsupported.clone());
    }
    let mut merged = Remembered::default();
    for version in versions {
        match version.and_then(row) {
            current @ Some(Row::Current { .. }) => merged = merged.and(current),
            _ => return version.cloned(),
        }
    }
    let value =
        encode(SEMANTICS, merged.regime(Bugs::NONE), merged.highest(Bugs::NONE), merged.stamped_before);
    Some(Record { storage_key, value })
}

/// The merge of all records of one peer. There are several if an earlier release stored one for each spelling
/// of the DID. Each field takes the strictest value of any record, so the order of merging is irrelevant and
/// no record weakens another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Remembered {
    /// The highest sequence from a counter that may reset.
    highest_unproven: Option<Sequence>,
    /// The highest sequence from a durable counter.
    highest_durable: Option<Sequence>,
    pub(super) stamped_before: WallMs,
    /// A record marks the peer as migrating.
    is_migrating: bool,
    /// A record is unreadable or legacy, so the peer's highest sequence is unknown.
    is_history_lost: bool,
    /// A record has an unknown version or regime.
    unsupported: bool,
}

impl Remembered {
    /// Returns this state with one more record merged into it. `None` represents an unreadable record.
    #[must_use]
    pub fn and(mut self, row: Option<Row>) -> Self {
        if let Some(Row::Current { stamped_before, .. }) = row {
            self.stamped_before = self.stamped_before.max(stamped_before);
        }
        match row {
            None | Some(Row::Earlier) => self.is_history_lost = true,
            Some(Row::Unsupported) => self.unsupported = true,
            Some(Row::Current { regime: Regime::Unproven, highest, .. }) => {
                self.highest_unproven = self.highest_unproven.max(Some(highest));
            }
            // A migrating peer's record already holds a sequence of its new, durable counter.
            Some(Row::Current { regime, highest, .. }) => {
                self.highest_durable = self.highest_durable.max(Some(highest));
                self.is_migrating |= regime == Regime::Migrates;
            }
        }
        self
    }

    /// The peer's regime. Sequences from both kinds of counter mean that it was migrating.
    pub fn regime(&self, bugs: Bugs) -> Regime {
        match (self.highest_unproven, self.highest_durable) {
            _ if self.is_migrating => Regime::Migrates,
            (Some(_), Some(_)) if !bugs.has(Bug::CountersMixed) => Regime::Migrates,
            (_, Some(_)) => Regime::Durable,
            (_, None) => Regime::Unproven,
        }
    }

    /// The highest accepted sequence from the peer's current kind of counter. The other kind is ignored.
    pub fn highest(&self, bugs: Bugs) -> Sequence {
        let highest = match self.regime(bugs) {
            Regime::Unproven => self.highest_unproven,
            Regime::Durable | Regime::Migrates if bugs.has(Bug::CountersMixed) => {
                self.highest_durable.max(self.highest_unproven)
            }
            Regime::Durable | Regime::Migrates => self.highest_durable,
        };
        highest.unwrap_or_default()
    }

    /// Whether the peer must be quarantined, because a message that was accepted earlier may still be fresh,
    /// and the stored highest sequence might not refuse its replay.
    pub fn must_wait(&self, bugs: Bugs) -> bool {
        self.is_history_lost || (self.regime(bugs) == Regime::Migrates && !bugs.has(Bug::WaitEndsAtRestart))
    }

    /// Whether a record has an unknown version or regime, so that this release cannot judge the peer at all.
    /// A damaged record affects the result only with an injected bug.
    pub const fn is_unsupported(&self, bugs: Bugs) -> bool {
        if self.is_history_lost && bugs.has(Bug::DamagedWeakensUnsupported) {
            return false;
        }
        self.unsupported || (self.is_history_lost && bugs.has(Bug::DamagedForEver))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const NO_BUGS: Bugs = Bugs::NONE;

    const fn current(regime: Regime, highest: u64) -> Option<Row> {
        Some(Row::Current { regime, highest: Sequence(highest), stamped_before: WallMs(0) })
    }

    #[test]
    fn records_round_trip_and_other_values_are_rejected() {
        for regime in [Regime::Unproven, Regime::Durable, Regime::Migrates] {
            let bytes = encode(SEMANTICS, regime, Sequence(300), WallMs(0));
            assert_eq!(decode(&bytes, SEMANTICS, NO_BUGS), current(regime, 300));
            assert_eq!(decode(&bytes, 2, NO_BUGS), Some(Row::Unsupported), "another version");
            assert_eq!(decode(&bytes[..bytes.len() - 1], SEMANTICS, NO_BUGS), None);
            assert_eq!(decode(&[&bytes[..], &[0]].concat(), SEMANTICS, NO_BUGS), None);
        }
        let stamped_before = WallMs(128);
        let bytes = encode(SEMANTICS, Regime::Durable, Sequence(7), stamped_before);
        assert_eq!(bytes[..], [1, 1, 7, 0x80, 1]);
        let row = Row::Current { regime: Regime::Durable, highest: Sequence(7), stamped_before };
        assert_eq!(decode(&bytes, SEMANTICS, NO_BUGS), Some(row));
        assert_eq!(decode(&bytes[..4], SEMANTICS, NO_BUGS), None);
        assert_eq!(decode(&[&bytes[..], &[1]].concat(), SEMANTICS, NO_BUGS), None);
        // The bytes are the version, the regime and the highest sequence.
        assert_eq!(decode(&[], SEMANTICS, NO_BUGS), None);
        assert_eq!(decode(&[0, 0, 7], SEMANTICS, NO_BUGS), Some(Row::Earlier));
        assert_eq!(
            decode(&[0], SEMANTICS, NO_BUGS),
            Some(Row::Earlier),
            "the rest of a legacy record is not read"
        );
        assert_eq!(decode(&[1, 3, 7], SEMANTICS, NO_BUGS), Some(Row::Unsupported), "an unknown regime");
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
        let damaged = None;
        let legacy = Some(Row::Earlier);
        let unknown = Some(Row::Unsupported);
        let served = Blocks { quarantined: false, unsupported: false };
        let quarantined = Blocks { quarantined: true, ..served };
        let unsupported = Blocks { unsupported: true, ..served };
        let both = Blocks { quarantined: true, unsupported: true };
        // Name, records, and the expected regime, highest sequence and blocks.
        let cases = [
            ("none", vec![], Unproven, 0, served),
            ("two spellings", vec![current(Durable, 40), current(Durable, 4)], Durable, 40, served),
            ("both counters", vec![current(Unproven, 10), current(Durable, 3)], Migrates, 3, quarantined),
            ("migrating", vec![current(Migrates, 0), current(Unproven, 10)], Migrates, 0, quarantined),
            ("legacy and current", vec![legacy, current(Durable, 7)], Durable, 7, quarantined),
            ("only legacy", vec![legacy], Unproven, 0, quarantined),
            ("damaged and current", vec![damaged, current(Unproven, 7)], Unproven, 7, quarantined),
            ("damaged and unknown", vec![damaged, unknown], Unproven, 0, both),
            ("unknown and current", vec![unknown, current(Durable, 7)], Durable, 7, unsupported),
        ];
        for (name, rows, regime, highest, blocks) in cases {
            let merged = merge(rows.iter());
            assert_eq!(merged.regime(NO_BUGS), regime, "{name}");
            assert_eq!(merged.highest(NO_BUGS), Sequence(highest), "{name}");
            assert_eq!(merged.must_wait(NO_BUGS), blocks.quarantined, "{name}");
            assert_eq!(merged.is_unsupported(NO_BUGS), blocks.unsupported, "{name}");
        }
    }

    /// The reasons for which a peer's messages are refused.
    #[derive(Clone, Copy)]
    struct Blocks {
        quarantined: bool,
        unsupported: bool,
    }

    fn merge<'a>(rows: impl Iterator<Item = &'a Option<Row>>) -> Remembered {
        rows.fold(Remembered::default(), |merged, row| merged.and(*row))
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
            rows in proptest::collection::vec(any_row(), 1..6), extra_row in any_row(),
        ) {
            let in_order = merge(rows.iter());
            let reversed_and_repeated = merge(rows.iter().rev().chain(&rows));
            prop_assert_eq!(in_order, reversed_and_repeated);
            // Another record never lifts a quarantine or makes the peer supported again (`true > false`). It
            // lowers the floor only together with a quarantine.
            let with_extra_row = in_order.and(extra_row);
            prop_assert!(with_extra_row.must_wait(NO_BUGS) >= in_order.must_wait(NO_BUGS));
            prop_assert!(with_extra_row.is_unsupported(NO_BUGS) >= in_order.is_unsupported(NO_BUGS));
            let keeps_floor = with_extra_row.highest(NO_BUGS) >= in_order.highest(NO_BUGS);
            prop_assert!(keeps_floor || with_extra_row.must_wait(NO_BUGS));
        }
    }
}
