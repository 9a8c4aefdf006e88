//! Nondeterminism that `groundhog run --plant` injects to test the determinism check. Plans cannot enable it.
//!
//! The madsim executor intercepts libc calls for time, entropy, hash keys, the core count and threads.
//! According to its source, it does not intercept files, the process id, the environment, raw system calls,
//! or threads that C code starts without attributes. Only a comparison of two runs reveals those. The
//! portable executor intercepts nothing.

use crate::outcome::Outcome;
use std::hash::{BuildHasher, RandomState};
use std::io::Read;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::{Instant, SystemTime};

/// Declares the enum `Nondeterminism` from a list of `Variant, "id", "description";`.
macro_rules! kinds {
    ($($variant:ident, $id:literal, $description:literal;)*) => {
        /// A kind of nondeterminism to inject.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Nondeterminism {
            $(#[doc = $description] $variant,)*
        }

        impl Nondeterminism {
            /// All kinds.
            pub const ALL: &'static [Nondeterminism] = &[$(Nondeterminism::$variant,)*];

            /// Its id.
            pub const fn id(self) -> &'static str {
                match self {
                    $(Self::$variant => $id,)*
                }
            }

            /// A description of what it does and of the expected result.
            pub const fn description(self) -> &'static str {
                match self {
                    $(Self::$variant => $description,)*
                }
            }
        }
    };
}

kinds! {
    MapBefore, "map-before",
        "The order of two sends comes from a std map built before the run. No random number is drawn; `--check` names the event.";
    CounterBefore, "counter-before",
        "The size of a message comes from a counter that a thread from before the run keeps increasing. `--check` names the event.";
    EntropyInside, "entropy-inside",
        "The size of a message is read from /dev/urandom inside the run, which nothing intercepts. `--check` names the event.";
    FigureOfProcess, "figure-of-process",
        "A metric depends on the process, but no event does. `--check` names the metric.";
    ThreadInside, "thread-inside",
        "A task starts a thread inside the run. madsim refuses it, and the invariant `engine/no-thread` names the node and the task.";
    TaskWithoutEnd, "task-without-end",
        "A task wakes itself for ever. The limit on polls at one instant ends the run and names the node and the task.";
    LoopWithoutEnd, "loop-without-end",
        "A task loops without ever yielding. The watchdog ends the process.";
    MapInside, "map-inside",
        "The order of two sends comes from a std map built inside the run. madsim seeds such maps: two runs are equal.";
    ClockInside, "clock-inside",
        "The size of a message comes from SystemTime and Instant read inside the run. madsim simulates both: two runs are equal.";
}

impl Nondeterminism {
    /// Looks up a kind by its id.
    pub fn from_id(id: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.id() == id)
    }
}

/// The number of keys in the map: enough that no two processes order all pairs in the same way.
const MAP_KEYS: u64 = 4_096;

/// The number of distinct message sizes that can be injected.
const MESSAGE_SIZES: u64 = 1_000;

/// The state of the injected nondeterminism in one run.
#[derive(Debug)]
pub struct InjectedNondeterminism {
    kind: Nondeterminism,
    /// The map's iteration order, once the map has been built.
    map_order: OnceLock<Vec<u64>>,
    /// A counter that a background thread increments until this is dropped.
    counter: Option<Arc<AtomicU64>>,
    has_started_thread: AtomicBool,
}

impl InjectedNondeterminism {
    /// Prepares the injection. Call this before the run begins, and not on the run's thread.
    pub(crate) fn before_the_run(kind: Nondeterminism) -> Self {
        let map_order =
            if kind == Nondeterminism::MapBefore { new_hash_map_order().into() } else { OnceLock::new() };
        let counter = (kind == Nondeterminism::CounterBefore).then(start_counting);
        Self { kind, map_order, counter, has_started_thread: AtomicBool::new(false) }
    }

    /// Whether a map's iteration order decides the order in which pairs of messages are sent.
    pub fn reorders(&self) -> bool {
        matches!(self.kind, Nondeterminism::MapBefore | Nondeterminism::MapInside)
    }

    /// Whether the map's order swaps a pair of messages. `pair` is any number that identifies the pair.
    pub fn swaps(&self, pair: u64) -> bool {
        let order = self.map_order.get_or_init(new_hash_map_order);
        let position = |key: u64| order.iter().position(|other| *other == key);
        // Each pair is assigned two consecutive keys, and is swapped if the map yields them in reverse.
        let first_key = 2 * (pair % (MAP_KEYS / 2));
        position(first_key) > position(first_key + 1)
    }

    /// The size of the next message in bytes, if this kind of injection controls it.
    pub fn bytes(&self) -> Option<u32> {
        let value = match self.kind {
            Nondeterminism::CounterBefore => self.counter.as_deref().map_or(0, next_count),
            Nondeterminism::EntropyInside => read_urandom(),
            Nondeterminism::ClockInside => value_from_std_clocks(),
            _ => return None,
        };
        Some(1 + u32::try_from(value % MESSAGE_SIZES).expect("below a thousand"))
    }

    /// Called by a sending task before it signs. Starts a thread or hangs, if that is the injection.
    pub async fn before_signing(&self) {
        match self.kind {
            Nondeterminism::ThreadInside if !self.has_started_thread.swap(true, Ordering::Relaxed) => {
                start_a_thread()
            }
            Nondeterminism::TaskWithoutEnd => {
                std::future::poll_fn(|context| {
                    context.waker().wake_by_ref();
                    Poll::<()>::Pending
                })
                .await;
            }
            Nondeterminism::LoopWithoutEnd => loop {
                std::hint::spin_loop();
            },
            _ => {}
        }
    }

    /// Adds the process id to the count of intended messages, if the injection is a process-dependent metric.
    pub(super) fn alter_outcome(&self, outcome: &mut Outcome) {
        if self.kind == Nondeterminism::FigureOfProcess {
            outcome.intended += u64::from(std::process::id());
        }
    }
}

/// The keys of a new standard `HashMap`, in iteration order.
#[expect(clippy::disallowed_types, reason = "its order is the injected nondeterminism")]
fn new_hash_map_order() -> Vec<u64> {
    let map: std::collections::HashMap<u64, ()> = (0..MAP_KEYS).map(|key| (key, ())).collect();
    map.into_keys().collect()
}

#[expect(clippy::disallowed_methods, reason = "a thread inside the run is the injected nondeterminism")]
fn start_a_thread() {
    drop(std::thread::spawn(|| ()));
}

fn read_urandom() -> u64 {
    let mut bytes = [0; 8];
    let read = std::fs::File::open("/dev/urandom").and_then(|mut file| file.read_exact(&mut bytes));
    read.expect("a Unix has /dev/urandom");
    u64::from_le_bytes(bytes)
}

/// A value derived from the time of day and the duration of some work. With real clocks it would differ in
/// every call.
fn value_from_std_clocks() -> u64 {
    let started_at = Instant::now();
    let since_epoch_ns =
        SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |time| time.as_nanos());
    let work_result = (0..1_000_u64).fold(0, |sum, step| sum ^ RandomState::new().hash_one(step));
    std::hint::black_box(work_result);
    u64::try_from((since_epoch_ns + started_at.elapsed().as_nanos()) % u128::from(u64::MAX))
        .expect("below 2^64")
}

/// Starts a thread that increments the returned counter until the counter is dropped.
#[expect(clippy::disallowed_methods, reason = "a thread beside the run is the injected nondeterminism")]
fn start_counting() -> Arc<AtomicU64> {
    let count = Arc::new(AtomicU64::new(0));
    let weak_count = Arc::downgrade(&count);
    std::thread::spawn(move || {
        while let Some(count) = weak_count.upgrade() {
            count.fetch_add(1, Ordering::Relaxed);
        }
    });
    count
}

/// Waits for the counter to change, so that the result is new however threads are scheduled.
fn next_count(counter: &AtomicU64) -> u64 {
    let before = counter.load(Ordering::Relaxed);
    loop {
        let count = counter.load(Ordering::Relaxed);
        if count != before {
            return count;
        }
        std::thread::yield_now();
    }
}
