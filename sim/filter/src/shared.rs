//! [`check_shared`], which looks for races in a filter that several threads share.
//!
//! Two threads offer the same items. They meet at a barrier before each pair of items, so that their calls
//! overlap as often as possible.

use crate::promise::{Full, Memory};
use crate::{Item, Promise};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// The number of items to offer, unless the time limit is reached first.
const TOTAL_ITEMS: u64 = 20_000;
const TIME_LIMIT: Duration = Duration::from_millis(500);
/// The number of items per filter instance.
const ITEMS_PER_FILTER: u64 = 500;

/// Checks that no item is accepted twice when two threads offer it at once. `make` creates an empty
/// filter, which returns `true` for an item that it accepts.
///
/// The result depends on thread scheduling, so a race can be missed. Use [`check`](crate::check) for the rest
/// of the promise.
///
/// # Panics
/// If any item was accepted twice.
#[track_caller]
pub fn check_shared<F: Fn(&Item) -> bool + Sync>(promise: Promise, make: impl Fn() -> F) {
    // Reject a promise that is contradictory, or that a filter could keep by refusing everything.
    promise.assert_sound();
    // Each batch goes to a fresh filter. A log, which is a filter that holds a limited number of items, could
    // otherwise be full and refuse everything, which would hide a race.
    let batch_size = match promise.memory {
        Memory::Capacity(1, Full::Forgets) => {
            panic!("check_shared needs a capacity of at least 2: a log of one item may accept duplicates")
        }
        Memory::Capacity(n, Full::Refuses) => n.clamp(2, ITEMS_PER_FILTER),
        _ => ITEMS_PER_FILTER,
    };
    // A batch also cannot be larger than the range of valid sequence numbers, `first..=last`.
    let batch_size = batch_size.min((promise.last - promise.first).saturating_add(1));
    let start = Instant::now();
    let mut offered = 0;
    let mut duplicates = 0;
    while offered < TOTAL_ITEMS && start.elapsed() < TIME_LIMIT {
        let items: Vec<Item> = (0..batch_size).map(|offset| promise.item(promise.first + offset)).collect();
        duplicates += count_accepted_twice(&make(), &items);
        offered += batch_size;
    }
    assert!(
        duplicates == 0,
        "accepted twice: {duplicates} of {offered} items that two threads offered at once\n\n\
         The count depends on thread scheduling. Any count above 0 indicates a race."
    );
    println!("none of {offered} items was accepted twice when two threads offered it at once");
}

/// Counts the items that the filter accepts from both threads. The threads offer each pair of items in
/// opposite orders, so they race on the same item or on adjacent ones.
fn count_accepted_twice<F: Fn(&Item) -> bool + Sync>(filter: &F, items: &[Item]) -> usize {
    let barrier_arrivals = AtomicUsize::new(0);
    thread::scope(|scope| {
        let second_thread = scope.spawn(|| offer_all(filter, items, PairOrder::Swapped, &barrier_arrivals));
        let first_answers = offer_all(filter, items, PairOrder::Forward, &barrier_arrivals);
        let second_answers = second_thread.join().unwrap_or_else(|panic| resume_unwind(panic));
        first_answers.into_iter().zip(second_answers).filter(|&(first, second)| first && second).count()
    })
}

/// The order in which a thread offers the two items of a pair.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PairOrder {
    Forward,
    Swapped,
}

/// Offers all items from this thread, one pair per round. Returns the filter's answers in the order of
/// `items`.
fn offer_all<F: Fn(&Item) -> bool>(
    filter: &F,
    items: &[Item],
    order: PairOrder,
    barrier_arrivals: &AtomicUsize,
) -> Vec<bool> {
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        let mut answers = Vec::with_capacity(items.len());
        for (round, pair) in items.chunks(2).enumerate() {
            spin_barrier(barrier_arrivals, round);
            match pair {
                [first, second] if order == PairOrder::Swapped => {
                    let second_answer = filter(second);
                    answers.extend([filter(first), second_answer]);
                }
                pair => answers.extend(pair.iter().map(filter)),
            }
        }
        answers
    }));
    outcome.unwrap_or_else(|panic| {
        // Open the barrier for all later rounds, because the other thread would otherwise wait forever. Half
        // of the maximum leaves room for its increments.
        barrier_arrivals.store(usize::MAX / 2, Ordering::SeqCst);
        resume_unwind(panic)
    })
}

/// Waits until both threads are in this round. It spins so that both leave at almost the same instant, and
/// yields now and then in case they share a core.
fn spin_barrier(barrier_arrivals: &AtomicUsize, round: usize) {
    barrier_arrivals.fetch_add(1, Ordering::SeqCst);
    let mut spins = 0u32;
    while barrier_arrivals.load(Ordering::SeqCst) < 2 * (round + 1) {
        spins += 1;
        if spins.is_multiple_of(64) {
            thread::yield_now();
        } else {
            std::hint::spin_loop();
        }
    }
}
