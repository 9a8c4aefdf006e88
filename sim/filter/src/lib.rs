//! Tests a replay filter, such as a sliding window, a nonce cache or a Bloom filter.
//!
//! Describe the filter's guarantees as a [`Promise`] and call [`check`] in a `#[test]`. It runs hundreds of
//! sequences, and panics with a minimal one if the filter violates the promise.
//!
//! ```
//! use groundhog_filter::{check, Item, Promise};
//! use std::collections::BTreeSet;
//!
//! check(Promise::window(64), || {
//!     let mut seen = BTreeSet::new();
//!     move |item: &Item| seen.insert(item.number)
//! });
//! ```
//!
//! The sequences come from fixed seeds. Real time is used only to skip long jumps in the item number if the
//! filter is slow to process them.

#![forbid(unsafe_code)]
#![deny(missing_docs)]

mod failure_message;
mod item;
mod promise;
mod reference;
mod run;
mod sequences;
mod shared;
mod shrink;
mod soundness;
mod untested;
mod verdict;

pub use item::Item;
pub use promise::Full::{self, Forgets, Refuses};
pub use promise::Kept::{self, All, Highest};
pub use promise::Promise;
pub use shared::check_shared;

/// The replay protection under test. Any `FnMut(&Item) -> bool` implements it.
///
/// ```
/// use groundhog_filter::{check, All, Filter, Item, Promise};
///
/// /// Accepts only increasing numbers and persists the highest.
/// struct Counter { next: u64, disk: u64 }
///
/// impl Filter for Counter {
///     fn accepts(&mut self, item: &Item) -> bool {
///         let new = item.number >= self.next;
///         if new {
///             self.next = item.number + 1;
///             self.disk = self.next;
///         }
///         new
///     }
///
///     fn restart(&mut self) {
///         self.next = self.disk;
///     }
/// }
///
/// check(Promise::window(1).restart_keeps(All), || Counter { next: 0, disk: 0 });
/// ```
pub trait Filter {
    /// Returns whether the item is accepted, and remembers it if so.
    fn accepts(&mut self, item: &Item) -> bool;

    /// Like [`accepts`](Self::accepts), with the sender's index. Implement this to use [`Promise::senders`].
    fn accepts_from(&mut self, sender: u32, item: &Item) -> bool {
        assert!(
            sender == 0,
            "the promise has several senders: use with_sender or implement Filter::accepts_from"
        );
        self.accepts(item)
    }

    /// Simulates a process restart: discards volatile state and reloads what was saved.
    fn restart(&mut self) {
        panic!("the promise includes restarts: implement Filter::restart")
    }
}

impl<F: FnMut(&Item) -> bool> Filter for F {
    fn accepts(&mut self, item: &Item) -> bool {
        self(item)
    }
}

/// Wraps a closure that also takes the sender's index as a [`Filter`].
///
/// ```
/// use groundhog_filter::{check, with_sender, Promise};
/// use std::collections::BTreeSet;
///
/// check(Promise::window(8).senders(3), || {
///     let mut seen = BTreeSet::new();
///     with_sender(move |sender, item| seen.insert((sender, item.number)))
/// });
/// ```
pub fn with_sender(accepts: impl FnMut(u32, &Item) -> bool) -> impl Filter {
    WithSender(accepts)
}

/// The closure that was passed to [`with_sender`].
struct WithSender<F>(F);

impl<F: FnMut(u32, &Item) -> bool> Filter for WithSender<F> {
    fn accepts(&mut self, item: &Item) -> bool {
        self.accepts_from(0, item)
    }

    fn accepts_from(&mut self, sender: u32, item: &Item) -> bool {
        (self.0)(sender, item)
    }
}

/// Checks a filter against a promise. `make` creates a fresh filter for each sequence.
///
/// On success it prints what was not tested; `cargo test -- --nocapture` shows that line.
///
/// # Panics
/// With a minimal sequence if the filter violates the promise, or if the promise is contradictory.
#[track_caller]
pub fn check<'f, F: Filter + 'f>(promise: Promise, make: impl Fn() -> F) {
    promise.assert_sound();
    let make = || -> Box<dyn Filter + 'f> { Box::new(make()) };
    match verdict::run_checks(&promise, &make) {
        Ok(summary) => println!("{summary}"),
        Err(violation) => panic!("{violation}"),
    }
}
