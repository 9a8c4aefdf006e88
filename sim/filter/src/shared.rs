//! Tests filters that several threads share.

use crate::promise::{Full, Memory};
use crate::{Item, Promise};
use std::panic::{catch_unwind, resume_unwind, AssertUnwindSafe};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// The number of items to offer, unless the time limit is reached first.
const ITEMS: u64 = 20_000;
const TIME_LIMIT: Duration = Duration::from_millis(500);
/// The number of items per filter instance.
const ITEMS_PER_FILTER: u64 = 500;

/// Checks that no item is accepted twice when two threads offer it at once.
///
/// The result depends on thread scheduling, so a race can be missed. Use [`check`](crate::check) for the rest of the
/// promise.
///
/// # Panics
/// If any item was accepted twice.
#[track_caller]
pub fn check_shared<F: Fn(&Item) -> bool + Sync>(promise: Promise, make: impl Fn() -> F) {
    promise.assert_sound();
    let room = match promise.memory {
        Memory::Capacity(1, Full::Forgets) => {
            panic!("check_shared needs a capacity of at least 2: a log of one item may accept duplicates")
        }
        Memory::Capacity(n, Full::Refuses) => n.clamp(2, ITEMS_PER_FILTER),
        _ => ITEMS_PER_FILTER,
    };
    let room = room.min((promise.last - promise.first).saturating_add(1));
    let begin = Instant::now();
    let mut offered = 0;
    let mut twice = 0;
    while offered < ITEMS && begin.elapsed() < TIME_LIMIT {
        let items: Vec<Item> = (0..room).map(|above| promise.item(promise.first + above)).collect();
        twice += accepted_twice(&make(), &items);
        offered += room;
    }
    assert!(
        twice == 0,
        "accepted twice: {twice} of {offered} items that two threads offered at once\n\n\
         The count depends on thread scheduling. Any count above 0 indicates a race."
    );
    println!("none of {offered} items was accepted twice when two threads offered it at once");
}

/// Two threads offer each pair of items in opposite orders, so they race on the same item or on adjacent ones.
fn accepted_twice<F: Fn(&Item) -> bool + Sync>(filter: &F, items: &[Item]) -> usize {
    let arrived = AtomicUsize::new(0);
    let offer = |swaps: bool| {
        let offered = catch_unwind(AssertUnwindSafe(|| {
            let mut accepted = Vec::with_capacity(items.len());
            for (round, pair) in items.chunks(2).enumerate() {
                spin_barrier(&arrived, round);
                match pair {
                    [one, other] if swaps => {
                        let other = filter(other);
                        accepted.extend([filter(one), other]);
                    }
                    pair => accepted.extend(pair.iter().map(filter)),
                }
            }
            accepted
        }));
        // Release the other thread, which would otherwise wait forever.
        offered.unwrap_or_else(|panic| {
            arrived.store(usize::MAX / 2, Ordering::SeqCst);
            resume_unwind(panic)
        })
    };
    thread::scope(|scope| {
        let other = scope.spawn(|| offer(true));
        let one = offer(false);
        let other = other.join().unwrap_or_else(|panic| resume_unwind(panic));
        one.iter().zip(&other).filter(|(one, other)| **one && **other).count()
    })
}

/// Waits until both threads are in this round.
fn spin_barrier(arrived: &AtomicUsize, round: usize) {
    arrived.fetch_add(1, Ordering::SeqCst);
    let mut spins = 0u32;
    while arrived.load(Ordering::SeqCst) < 2 * (round + 1) {
        spins += 1;
        if spins % 64 == 0 {
            thread::yield_now();
        } else {
            std::hint::spin_loop();
        }
    }
}
