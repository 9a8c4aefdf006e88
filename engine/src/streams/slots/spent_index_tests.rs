//! Tests of the index of spent streams, and a comparison with a model that searches all streams.

use super::SpentIndex;
use crate::identity::Did;
use crate::streams::key::{Class, NetworkId, StreamKey};
use crate::units::WallMs;
use proptest::prelude::*;
use std::collections::BTreeMap;

/// A distinct stream for each number, which is also every byte of its origin.
fn stream(number: u8) -> StreamKey {
    StreamKey {
        network_id: NetworkId(1),
        origin: Did([number; 20]),
        destination: Did([0; 20]),
        class: Class::Control,
    }
}

/// The inverse of [`stream`].
fn stream_number(stream: &StreamKey) -> u8 {
    stream.origin.0[0]
}

#[test]
fn a_stream_is_spent_only_after_its_spent_time() {
    let mut index = SpentIndex::default();
    let spent_at_10 = |_: &StreamKey| WallMs(10);
    let spent_at_20 = |_: &StreamKey| WallMs(20);
    index.insert(WallMs(10), stream(1));
    assert_eq!(index.first_spent(WallMs(10), spent_at_10), None);
    assert_eq!(index.first_spent(WallMs(11), spent_at_10), Some(stream(1)));

    // The spent time is extended to 20 while the indexed time is still 10. `first_spent` does not find
    // the stream spent, and indexes it under 20, where `remove` then finds it.
    assert_eq!(index.first_spent(WallMs(11), spent_at_20), None, "its spent time is after its indexed time");
    index.remove(WallMs(20), stream(1));
    assert_eq!(index, SpentIndex::default(), "nothing is left behind");
}

#[derive(Clone, Copy)]
struct ModelStream {
    spent: WallMs,
    indexed: WallMs,
}

/// The streams by their number.
type Model = BTreeMap<u8, ModelStream>;

/// A change to one stream, which is followed by a query at the time `now`.
#[derive(Clone, Copy, Debug)]
struct Step {
    stream_number: u8,
    /// The stream's new spent time.
    spent: WallMs,
    /// Whether to remove the stream instead, if it exists.
    removes: bool,
    now: WallMs,
}

fn step() -> impl Strategy<Value = Step> {
    let fields = (0u8..12, 0u64..20, proptest::bool::weighted(1.0 / 6.0), 0u64..=20);
    fields.prop_map(|(stream_number, spent, removes, now)| Step {
        stream_number,
        spent: WallMs(spent),
        removes,
        now: WallMs(now),
    })
}

/// Applies a step's change to both the index and the model.
fn apply(step: Step, index: &mut SpentIndex, model: &mut Model) {
    let Step { stream_number: number, spent, .. } = step;
    match model.get(&number).copied() {
        None => {
            index.insert(spent, stream(number));
            model.insert(number, ModelStream { spent, indexed: spent });
        }
        Some(entry) if step.removes => {
            index.remove(entry.indexed, stream(number));
            model.remove(&number);
        }
        // A spent time that moves back, as in an undo, must be indexed at once.
        Some(entry) if spent < entry.indexed => {
            index.move_stream(entry.indexed, spent, stream(number));
            model.insert(number, ModelStream { spent, indexed: spent });
        }
        // Any other change leaves the index out of date.
        Some(entry) => {
            model.insert(number, ModelStream { spent, ..entry });
        }
    }
}

/// What `first_spent` must return. Ties are broken by the stream.
fn expected_first_spent(model: &Model, now: WallMs) -> Option<StreamKey> {
    let spent = model.iter().filter(|(_, entry)| now > entry.spent);
    spent.map(|(number, entry)| (entry.spent, stream(*number))).min().map(|(_, stream)| stream)
}

proptest! {
    #[test]
    fn the_index_matches_a_model_despite_lazy_updates(steps in proptest::collection::vec(step(), 1..120)) {
        let mut index = SpentIndex::default();
        let mut model = Model::new();
        for step in steps {
            apply(step, &mut index, &mut model);
            let expected = expected_first_spent(&model, step.now);
            let reindex = |stream: &StreamKey| {
                let entry = model.get_mut(&stream_number(stream)).expect("the stream is in the model");
                entry.indexed = entry.spent;
                entry.spent
            };
            prop_assert_eq!(index.first_spent(step.now, reindex), expected);
        }
    }
}
