//! Edge cases of the window, and a comparison with a simple model.
//!
//! A test transaction is a sequence and a seed: the byte that fills its digest. Slot 31 of the window belongs
//! to the highest sequence.

use super::*;
use groundhog_filter::{All, Filter, Item, Promise, check};
use proptest::prelude::*;

fn digest(seed: u8) -> Digest {
    [seed; 32]
}

/// A reference window. It shifts an array instead of using a ring, and is copied instead of changed.
#[derive(Clone, Debug, PartialEq)]
struct Model {
    /// The highest accepted sequence.
    high: u64,
    /// The digests accepted at the sequences `high - 31` to `high`.
    slots: [Option<Digest>; 32],
}

/// Returns the model's verdict and its next state. The state is `None` before the first transaction.
fn model_observe(state: &Option<Model>, sequence: u64, digest: Digest) -> (Verdict, Option<Model>) {
    let Some(state) = state else {
        let mut slots = [None; 32];
        slots[31] = Some(digest);
        return (Verdict::First, Some(Model { high: sequence, slots }));
    };
    if sequence > state.high {
        let gap = sequence - state.high;
        let mut slots = [None; 32];
        if gap < 32 {
            let gap = usize::try_from(gap).unwrap();
            slots[..32 - gap].copy_from_slice(&state.slots[gap..]);
        }
        slots[31] = Some(digest);
        return (Verdict::Advance, Some(Model { high: sequence, slots }));
    }
    // The lowest sequence that the window still covers.
    let retained_min = state.high.saturating_sub(31);
    if sequence < retained_min {
        return (Verdict::Stale { retained_min: Sequence(retained_min) }, Some(state.clone()));
    }
    let slot = 31 - usize::try_from(state.high - sequence).unwrap();
    match state.slots[slot] {
        None => {
            let mut next = state.clone();
            next.slots[slot] = Some(digest);
            (Verdict::Late, Some(next))
        }
        Some(accepted) if accepted == digest => (Verdict::Replay, Some(state.clone())),
        Some(accepted) => (Verdict::Fork { accepted, incoming: digest }, Some(state.clone())),
    }
}

fn as_model(window: &Option<Window>) -> Option<Model> {
    window
        .as_ref()
        .map(|window| Model { high: window.high().0, slots: window.slots().map(|slot| slot.copied()) })
}

/// The verdicts of a new stream on these pairs of a sequence and a digest seed.
fn verdicts(arrivals: &[(u64, u8)]) -> Vec<VerdictKind> {
    let mut window = None;
    let mut kinds = Vec::new();
    for (sequence, seed) in arrivals {
        let (verdict, _undo) = observe(&mut window, Sequence(*sequence), &digest(*seed));
        kinds.push(verdict.kind());
    }
    kinds
}

#[test]
fn verdicts_are_correct_at_the_edges_of_the_window_and_of_u64() {
    use VerdictKind::{Advance, First, Fork, Late, Replay, Stale};
    const MAX: u64 = u64::MAX;
    type Arrivals<'a> = &'a [(u64, u8)];
    // Each case has a description, its arrivals as (sequence, digest seed), and the verdict on each.
    let cases: &[(&str, Arrivals<'_>, &[VerdictKind])] = &[
        ("a first sequence may be zero", &[(0, 1)], &[First]),
        ("a first sequence may be the highest", &[(MAX, 1)], &[First]),
        ("the same again is a replay", &[(5, 1), (5, 1)], &[First, Replay]),
        ("another at the same sequence is a fork", &[(5, 1), (5, 2)], &[First, Fork]),
        ("a fork changes nothing", &[(5, 1), (5, 2), (5, 2), (5, 1)], &[First, Fork, Fork, Replay]),
        ("at high 30, nothing is stale", &[(30, 1), (0, 2)], &[First, Late]),
        ("at high 31, sequence 0 is retained", &[(31, 1), (0, 2)], &[First, Late]),
        ("at high 32, sequence 0 is stale", &[(32, 1), (0, 2), (1, 3)], &[First, Stale, Late]),
        ("the window reaches 31 below high", &[(100, 1), (69, 2), (68, 3)], &[First, Late, Stale]),
        ("a gap of 31 keeps the oldest slot", &[(9, 1), (40, 2), (9, 1)], &[First, Advance, Replay]),
        ("a gap of 32 keeps none", &[(9, 1), (41, 2), (9, 1), (10, 3)], &[First, Advance, Stale, Late]),
        ("a huge gap keeps none", &[(0, 1), (MAX, 2), (MAX - 31, 3)], &[First, Advance, Late]),
        ("the window works at u64::MAX", &[(MAX, 1), (MAX, 1), (MAX - 31, 2)], &[First, Replay, Late]),
        ("32 below u64::MAX is stale", &[(MAX, 1), (MAX - 32, 1)], &[First, Stale]),
        ("a late arrival is remembered", &[(5, 1), (3, 2), (3, 2), (3, 3)], &[First, Late, Replay, Fork]),
    ];
    for (name, arrivals, expected) in cases {
        assert_eq!(verdicts(arrivals), *expected, "{name}");
    }
}

#[test]
fn fork_and_stale_verdicts_include_their_details() {
    let mut window = Some(Window::first(Sequence(100), digest(1)));
    let (fork, _undo) = observe(&mut window, Sequence(100), &digest(2));
    assert_eq!(fork, Verdict::Fork { accepted: digest(1), incoming: digest(2) });
    // The window covers 69..=100.
    let (stale, _undo) = observe(&mut window, Sequence(68), &digest(2));
    assert_eq!(stale, Verdict::Stale { retained_min: Sequence(69) });
}

#[test]
fn restore_accepts_only_valid_slots() {
    let with_slots_filled = |slots: &[usize]| {
        let mut all = [None; 32];
        for slot in slots {
            all[*slot] = Some(digest(7));
        }
        all
    };
    // Each case has the highest sequence, the filled slots, and whether that is valid. Slot `n` belongs to
    // sequence `high - 31 + n`. Slot 31 must be filled, and no filled slot may be below sequence zero.
    let cases: &[(u64, &[usize], bool)] = &[
        (0, &[31], true),
        (0, &[31, 30], false),
        (0, &[], false),
        (1, &[31, 30], true),
        (1, &[31, 29], false),
        (1, &[30], false),
        (30, &[31, 1], true),
        (30, &[31, 0], false),
        (31, &[31, 0], true),
        (u64::MAX, &[31, 0], true),
        (u64::MAX, &[0], false),
    ];
    for (high, slots, valid) in cases {
        let restored = Window::restore(Sequence(*high), &with_slots_filled(slots));
        assert_eq!(restored.is_ok(), *valid, "high {high}, slots {slots:?}: {restored:?}");
        if let Ok(window) = restored {
            assert_eq!(window.slots().map(|slot| slot.copied()), with_slots_filled(slots));
        }
    }
}

/// A stream's window, which is saved and restored at each restart.
struct RestartableWindow(Option<Window>);

impl Filter for RestartableWindow {
    fn accepts(&mut self, item: &Item) -> bool {
        // The item's nonce serves as its digest.
        let (verdict, _undo) = observe(&mut self.0, Sequence(item.number), &item.nonce());
        verdict.kind().dispatches()
    }

    fn restart(&mut self) {
        self.0 = self.0.take().map(|window| {
            let slots = window.slots().map(|slot| slot.copied());
            Window::restore(window.high(), &slots).expect("a window restores")
        });
    }
}

/// `groundhog_filter::check` feeds generated items to a filter, and panics if it breaks its promise.
#[test]
fn the_window_passes_the_filter_check_for_32_slots() {
    // The promise: a sliding window over all of `u64` that forgets nothing at a restart.
    let promise = Promise::window(WINDOW_SLOTS).numbers(0..=u64::MAX).restart_keeps(All);
    check(promise, || RestartableWindow(None));
}

/// Random arrivals: dense, near `u64::MAX`, or sparse. With three digest seeds, both replays and forks occur.
fn arrivals() -> impl Strategy<Value = Vec<(u64, u8)>> {
    // A reach of 40 exceeds the window, so stale arrivals occur too.
    let near = |high: u64| (high.saturating_sub(40)..=high.saturating_add(40), 0u8..3);
    prop_oneof![
        proptest::collection::vec((0u64..100, 0u8..3), 1..80),
        proptest::collection::vec(near(u64::MAX), 1..80),
        proptest::collection::vec((0u64..2_000, 0u8..3), 1..80),
    ]
}

proptest! {
    #[test]
    fn the_window_agrees_with_the_model(arrivals in arrivals()) {
        let (mut window, mut model) = (None, None);
        for (sequence, seed) in arrivals {
            let before = window.clone();
            let (verdict, undo) = observe(&mut window, Sequence(sequence), &digest(seed));
            let (expected, next) = model_observe(&model, sequence, digest(seed));
            prop_assert_eq!(verdict, expected);
            prop_assert_eq!(as_model(&window), next.clone());
            prop_assert_eq!(undo.is_some(), matches!(verdict, Verdict::Advance | Verdict::Late));
            if !verdict.kind().dispatches() {
                prop_assert_eq!(&before, &window);
            }
            model = next;
        }
    }

    #[test]
    fn acceptances_are_undone_in_reverse_order(arrivals in arrivals(), arrivals_kept in 0usize..80) {
        let mut window = None;
        // For each arrival, the state before it and its undo entry.
        let mut history = Vec::new();
        for (sequence, seed) in arrivals {
            let before = as_model(&window);
            let (_verdict, undo) = observe(&mut window, Sequence(sequence), &digest(seed));
            history.push((before, undo));
        }
        // The first arrival creates the window and has no undo, so it always stays.
        for (before, undo) in history.into_iter().skip(arrivals_kept.max(1)).rev() {
            if let Some(undo) = undo {
                window.as_mut().expect("a window").undo(&undo);
            }
            prop_assert_eq!(as_model(&window), before);
        }
    }

    #[test]
    fn a_stored_window_restores_to_itself(arrivals in arrivals()) {
        let mut window = None;
        for (sequence, seed) in arrivals {
            observe(&mut window, Sequence(sequence), &digest(seed));
        }
        let window = window.expect("at least one step");
        let slots = window.slots().map(|slot| slot.copied());
        prop_assert_eq!(Window::restore(window.high(), &slots), Ok(window));
    }
}
