//! Applies the same random operations to these collections and to the standard ones, and compares the results.

use super::map::MAX_CHUNK_ENTRIES;
use super::{SortedMap, SortedSet};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included, Unbounded};

/// Enough distinct keys to fill several chunks, and few enough that operations often meet a stored one.
const KEY_COUNT: u32 = 6 * MAX_CHUNK_ENTRIES as u32;

#[derive(Clone, Debug)]
enum Operation {
    Insert {
        key: u32,
        value: u32,
    },
    /// Inserts consecutive keys, which fills chunks.
    InsertRun {
        first: u32,
        count: u32,
    },
    /// Removes consecutive keys, which empties chunks.
    RemoveRun {
        first: u32,
        count: u32,
    },
    Increment {
        key: u32,
    },
    PopFirst,
    RetainMultiplesOf(u32),
    RemoveMultiplesOf(u32),
}

fn operation() -> impl Strategy<Value = Operation> {
    let key = 0..KEY_COUNT;
    let run = (key.clone(), 1..KEY_COUNT / 3);
    prop_oneof![
        6 => (key.clone(), 0..1_000u32).prop_map(|(key, value)| Operation::Insert { key, value }),
        3 => run.clone().prop_map(|(first, count)| Operation::InsertRun { first, count }),
        2 => run.prop_map(|(first, count)| Operation::RemoveRun { first, count }),
        4 => key.prop_map(|key| Operation::Increment { key }),
        2 => Just(Operation::PopFirst),
        1 => (1..20u32).prop_map(Operation::RetainMultiplesOf),
        1 => (1..20u32).prop_map(Operation::RemoveMultiplesOf),
    ]
}

fn apply(operation: &Operation, map: &mut SortedMap<u32, u32>, standard: &mut BTreeMap<u32, u32>) {
    match *operation {
        Operation::Insert { key, value } => assert_eq!(map.insert(key, value), standard.insert(key, value)),
        Operation::InsertRun { first, count } => {
            let entries = (first..first + count).map(|key| (key, count));
            map.extend(entries.clone());
            standard.extend(entries);
        }
        Operation::RemoveRun { first, count } => {
            for key in first..first + count {
                assert_eq!(map.remove(&key), standard.remove(&key));
            }
        }
        Operation::Increment { key } => {
            *map.entry(key).or_default() += 1;
            *standard.entry(key).or_default() += 1;
        }
        Operation::PopFirst => assert_eq!(map.pop_first(), standard.pop_first()),
        Operation::RetainMultiplesOf(divisor) => {
            map.retain(|key, _| key % divisor == 0);
            standard.retain(|key, _| key % divisor == 0);
        }
        Operation::RemoveMultiplesOf(divisor) => {
            let expected: Vec<_> = standard.extract_if(.., |key, _| key % divisor == 0).collect();
            assert_eq!(map.remove_matching(|key, _| key % divisor == 0), expected);
        }
    }
}

/// Compares, in both directions, every kind of range between `low` and the higher key `high`.
fn assert_same_ranges(map: &SortedMap<u32, u32>, standard: &BTreeMap<u32, u32>, low: u32, high: u32) {
    for start in [Included(low), Excluded(low), Unbounded] {
        for end in [Included(high), Excluded(high), Unbounded] {
            let bounds = (start, end);
            assert!(map.range(bounds).eq(standard.range(bounds)), "{bounds:?}");
            assert!(map.range(bounds).rev().eq(standard.range(bounds).rev()), "{bounds:?}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_map_behaves_like_the_standard_one(
        operations in proptest::collection::vec(operation(), 0..60),
        low in 0..KEY_COUNT,
        width in 1..KEY_COUNT,
    ) {
        let mut map = SortedMap::new();
        let mut standard = BTreeMap::new();
        for operation in &operations {
            apply(operation, &mut map, &mut standard);
            assert_eq!(map.len(), standard.len());
            assert_eq!(map.get(&low), standard.get(&low));
            assert_same_ranges(&map, &standard, low, low + width);
        }
        assert_eq!(format!("{map:?}"), format!("{standard:?}"));
        // Inserting in descending order divides the same entries into different chunks.
        assert_eq!(map, standard.clone().into_iter().rev().collect());
        assert!(map.into_iter().eq(standard));
    }

    #[test]
    fn a_set_behaves_like_the_standard_one(
        members in proptest::collection::vec(0..KEY_COUNT, 0..KEY_COUNT as usize),
        others in proptest::collection::vec(0..KEY_COUNT, 0..KEY_COUNT as usize),
    ) {
        let mut set = SortedSet::new();
        let mut standard = BTreeSet::new();
        for member in members {
            assert_eq!(set.insert(member), standard.insert(member));
        }
        let other_set = SortedSet::from_iter(others.clone());
        let other_standard = BTreeSet::from_iter(others.clone());
        assert!(set.difference(&other_set).eq(standard.difference(&other_standard)));
        assert_eq!(set.cmp(&other_set), standard.cmp(&other_standard));
        for member in &others {
            assert_eq!(set.remove(member), standard.remove(member));
        }
        assert_eq!(format!("{set:?}"), format!("{standard:?}"));
    }
}
