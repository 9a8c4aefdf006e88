//! A simple model of slot accounting under `SMALL_LIMITS`, which `random_calls` compares with a node. The
//! model keeps no counters, and counts its streams again for each decision.

use super::{SMALL_LIMITS, with_lifetime};
use crate::streams::engine::tests::slot;
use crate::streams::fixtures::NOW;
use crate::streams::record::Introducer;
use crate::streams::transaction::Transaction;
use crate::streams::window::{Window, observe};
use crate::units::Sequence;
use std::collections::BTreeMap;

const CLOCK_TOLERANCE_MS: u64 = 3_000;

/// The arguments of one admission. Its transaction is issued at [`NOW`]. It has the class `control` even if
/// it comes from the inbox, so its spent time lacks the 7 days that are added for the `application` class.
#[derive(Clone, Copy, Debug)]
pub(super) struct Admission {
    pub(super) origin: u8,
    pub(super) sequence: u64,
    pub(super) lifetime_ms: u64,
    pub(super) introducer: Introducer,
}

impl Admission {
    pub(super) fn transaction(&self) -> Transaction {
        with_lifetime(self.origin, self.sequence, self.lifetime_ms)
    }
}

/// The model of one stream in the receiver table.
#[derive(Clone)]
pub(super) struct ModelStream {
    pub(super) introducer: Introducer,
    /// The latest spent time of its transactions.
    pub(super) spent_ms: u64,
    window: Option<Window>,
    /// Digests of the deliveries from the inbox, which are never taken.
    custody: Vec<[u8; 32]>,
}

/// The expected receiver table, and the slots that connections occupy.
#[derive(Clone, Default)]
pub(super) struct Model {
    /// By origin.
    pub(super) streams: BTreeMap<u8, ModelStream>,
    pub(super) slot_is_taken: [bool; 3],
}

/// The floor of an introducer that uses the pool. Peers without a slot have none.
fn floor_of(introducer: Introducer) -> u32 {
    if introducer == Introducer::Slotless { 0 } else { SMALL_LIMITS.floor }
}

impl Model {
    pub(super) fn charged(&self, introducer: Introducer) -> u32 {
        self.streams.values().filter(|stream| stream.introducer == introducer).count() as u32
    }

    /// Whether `introducer` may open a stream in a table that holds at most `capacity`.
    fn has_room(&self, introducer: Introducer, capacity: usize) -> bool {
        let charged = self.charged(introducer);
        let within_share = match introducer {
            Introducer::Inbox => charged < SMALL_LIMITS.inbox,
            Introducer::Own => charged < SMALL_LIMITS.self_share,
            Introducer::Slot(_) | Introducer::Slotless => {
                charged < floor_of(introducer) || self.pool_has_room(introducer)
            }
        };
        within_share && self.streams.len() < capacity
    }

    /// Whether an introducer that has filled its floor may add a stream from the pool.
    fn pool_has_room(&self, introducer: Introducer) -> bool {
        let pool_users = (0..SMALL_LIMITS.slots).map(slot).chain([Introducer::Slotless]);
        // The pool is divided among those that would be above their floor with the new stream.
        let charged_afterwards = |user| self.charged(user) + u32::from(user == introducer);
        let sharing_users =
            pool_users.clone().filter(|user| charged_afterwards(*user) > floor_of(*user)).count();
        let pool_share = SMALL_LIMITS.pool.div_ceil(sharing_users.max(1) as u32);
        let above_floor = |user| self.charged(user).saturating_sub(floor_of(user));
        let pooled: u32 = pool_users.map(above_floor).sum();
        above_floor(introducer) < pool_share && pooled < SMALL_LIMITS.pool
    }

    /// Applies an admission at `now_ms`, and returns the expected outcome id.
    pub(super) fn admit(&mut self, admission: Admission, now_ms: u64, capacity: usize) -> &'static str {
        let Admission { origin, sequence, lifetime_ms, introducer } = admission;
        // Every admission first retires the spent streams.
        self.streams.retain(|_, stream| now_ms <= stream.spent_ms);
        let spent_ms = NOW.0 + lifetime_ms + CLOCK_TOLERANCE_MS;
        if now_ms > spent_ms {
            return "spent";
        }
        if !self.streams.contains_key(&origin) && !self.has_room(introducer, capacity) {
            return "stream-capacity-exceeded";
        }
        let new_stream = ModelStream { introducer, spent_ms, window: None, custody: Vec::new() };
        let stream = self.streams.entry(origin).or_insert(new_stream);
        let digest = admission.transaction().digest();
        if introducer == Introducer::Inbox && stream.custody.contains(&digest) {
            return "redelivered";
        }
        let (verdict, _undo) = observe(&mut stream.window, Sequence(sequence), &digest);
        let verdict = verdict.kind();
        if verdict.admits() {
            stream.spent_ms = stream.spent_ms.max(spent_ms);
            if introducer == Introducer::Inbox {
                stream.custody.push(digest);
            }
        }
        verdict.id()
    }

    /// The free slot that uses least of its floor, not counting streams that are spent at `now_ms`.
    pub(super) fn least_used_free_slot(&self, now_ms: u64) -> Option<u16> {
        let unspent = || self.streams.values().filter(|stream| now_ms <= stream.spent_ms);
        let unspent_in = |index| unspent().filter(|stream| stream.introducer == slot(index)).count() as u32;
        let free = (0..SMALL_LIMITS.slots).filter(|index| !self.slot_is_taken[usize::from(*index)]);
        free.min_by_key(|index| (unspent_in(*index).min(SMALL_LIMITS.floor), *index))
    }
}
