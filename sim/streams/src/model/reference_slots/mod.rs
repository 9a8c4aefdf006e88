//! Upper and lower bounds on the number of streams that are charged to each introducer. Invariants use them
//! to check that a node neither refuses a new stream within its introducer's share, nor admits one beyond it.
//!
//! A spent stream may be retired, and a later transaction then *restarts* it, possibly under another
//! introducer.
//!
//! The model reads arrivals, answers and connection changes, but not the engine's reports, so it cannot see
//! when a spent stream is retired. It therefore tracks two sets:
//!
//! - A stream is *certainly* charged from the answer to its first admission, until the clock at some
//!   admission is past its spent time. This set gives the lower bounds.
//! - A stream is *possibly* charged from the arrival that may have started it, until `MAY_LINGER_MS` after
//!   its spent time. This set gives the upper bounds.
//!
//! Each arrival raises the upper bounds while it is pending, and its answer then updates the two sets.
//!
//! A possibly charged stream is listed under the introducer that the answers show. That is its *main entry*.
//! But an admission may have failed and still reached the disk, or two introducers may have delivered
//! identical copies. The real introducer or spent time is then unknown, so the stream also gets an *extra
//! entry* for each alternative, and every upper bound still holds.
//!
//! This file holds the state. `arrivals` interprets admissions, `sets` maintains the two sets, and
//! `connections` checks the choice of a slot. Their methods identify a stream by its index in
//! `ReferenceSlots::streams`.

mod arrivals;
mod connections;
mod sets;

pub use sets::MAY_LINGER_MS;

use super::fair_claim::OverClaim;
use super::interning::Interner;
use super::prelude::*;
use arrivals::PendingArrival;
use connections::ConnectionChange;

/// Pairs of a *key* and a stream index, so that the streams that are spent first come first.
///
/// The key is the stream's spent time when it was inserted. Later admissions can extend the spent time, but
/// to save work the key is corrected only once the clock has passed it.
type SpentSet = SortedSet<(WallMs, usize)>;

#[derive(Default)]
struct StreamCharge {
    /// Its introducer and spent time, according to the answers so far.
    charge: Option<(Introducer, WallMs)>,
    /// The key of its main entry in the introducer's set of possibly charged streams.
    possible_key: Option<WallMs>,
    /// Its key in the set of certainly charged streams.
    certain_key: Option<WallMs>,
    /// Its arrivals that have no answer yet.
    pending: SmallVec<PendingArrival, 1>,
    /// The latest spent time among admissions that were answered while others were pending. Within a batch,
    /// the stream's first admission can be answered after later ones, and must then include their spent time.
    spent_answered_early: Option<WallMs>,
    /// Other introducers that it may be charged to, because it may have restarted without an answer that
    /// shows it.
    possible_introducers: SortedSet<Introducer>,
}

/// A refusal of a new stream for lack of room, with upper bounds on its introducer's charges at that time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefusedNew {
    /// The introducer of the refused stream.
    pub introducer: Introducer,
    /// An upper bound on the streams charged to the introducer, including spent ones.
    pub most: u64,
    /// The same bound without the streams that were spent at the admission. `None` if the clock had been set
    /// back.
    pub most_unspent: Option<u64>,
    /// The number of streams that the slot's current connection has started. It can be far below `most`,
    /// because the streams of earlier connections stay charged. `u64::MAX` if the introducer is not a slot.
    pub own: u64,
    /// The number of streams that changed introducer between the arrival and the answer. Both bounds include
    /// them, whichever introducers were involved.
    pub moved: u64,
}

/// What an arrival or an answer reveals about slot charges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlotFinding {
    /// A new stream was refused.
    Refused(RefusedNew),
    /// A new stream was admitted, although its slot had already used up its fair share when it arrived.
    BegunBeyond(OverClaim),
    /// A connection was given a slot, although another free slot certainly had fewer streams.
    OnDirtySlot {
        /// The slot that the connection was given.
        slot: SlotIndex,
        /// The number of streams certainly charged to that slot, capped at the floor.
        charged: u64,
        /// The better slot, and an upper bound on its streams. The index is `None` for a slot that was never
        /// used.
        cleaner: (Option<SlotIndex>, u64),
    },
}

/// Bounds on the slot charges of one node.
#[derive(Default)]
pub struct ReferenceSlots {
    streams: IndexMap<RecordNumber, StreamCharge, FxBuildHasher>,
    /// The number of pending arrivals that may add to each introducer's charges.
    pending_counts: FxHashMap<Introducer, u64>,
    /// The streams that are possibly charged to each introducer.
    possible: FxHashMap<Introducer, SpentSet>,
    /// The streams that are certainly charged.
    certain: SpentSet,
    /// The number of streams in `certain` for each introducer.
    certain_counts: BTreeMap<Introducer, u64>,
    /// The highest wall clock reading at any admission.
    pub(crate) highest_clock: WallMs,
    /// The number of streams that have restarted under a different introducer. Such a stream leaves its old
    /// introducer's set, but may still have counted there when a pending arrival was refused.
    /// `bounds_at_refusal` therefore adds the moves since that arrival to its bounds.
    introducer_moves: u64,
    /// The node's clock when it admitted its latest connection.
    pub(crate) clock_at_connection: WallMs,
    /// The slots that have a connection.
    occupied_slots: SortedSet<SlotIndex>,
    /// The changes since the last arrival. They are applied at the next arrival, because its clock reading
    /// determines which streams still count.
    connection_changes: Vec<ConnectionChange>,
    /// The number of streams that each slot's current connection has started.
    started_by_connection: FxHashMap<Introducer, u64>,
}

impl ReferenceSlots {
    /// Reads one event of the node, and returns what it reveals about charges. `numbers.record()` is the id
    /// of the record that this event is about.
    pub fn event(
        &mut self,
        event: &Event<'_>,
        limits: &SlotLimits,
        numbers: &Interner,
    ) -> Option<SlotFinding> {
        match event {
            Event::World(World::Booted { .. }) => self.note_boot(),
            Event::Seen(Observed::Arrived { wall, transaction, passage, introducer, .. }) => {
                return self.note_arrival(
                    numbers.record(),
                    transaction,
                    *passage,
                    *introducer,
                    *wall,
                    limits,
                );
            }
            Event::Seen(Observed::Answered { transaction, passage, answer, .. }) => {
                return self.note_answer(numbers.record(), transaction, *passage, *answer);
            }
            Event::Seen(Observed::ConnectionAdmitted { slot, .. }) => {
                self.connection_changes.push(ConnectionChange::Opened(*slot, self.clock_at_connection))
            }
            Event::Seen(Observed::ConnectionRetired { freed, .. }) => {
                self.connection_changes.push(ConnectionChange::Closed(freed.slot))
            }
            _ => {}
        }
        None
    }

    /// The index of the record's stream, which is added if it is new.
    fn stream_index(&mut self, record: RecordNumber) -> usize {
        let entry = self.streams.entry(record);
        let index = entry.index();
        entry.or_default();
        index
    }

    /// Records an admission's clock reading. The shared model calls this for every arrival, including
    /// link-local ones, because any admission can retire the streams that are spent by then.
    pub(crate) fn saw_clock(&mut self, wall: WallMs) {
        self.highest_clock = self.highest_clock.max(wall);
    }

    /// Resets a stream to the record that the node has restored after a fault changed it. `charge` is the
    /// record's introducer and spent time.
    ///
    /// The stream becomes possibly charged, but not certainly. A booting node restores a record even if its
    /// introducer has filled its share since, so the lower bounds must not count it against that share.
    pub(super) fn restore(&mut self, record: RecordNumber, charge: Option<(Introducer, WallMs)>) {
        let stream = self.stream_index(record);
        self.mark_uncertain(stream);
        let state = std::mem::take(&mut self.streams[stream]);
        if let (Some(key), Some((introducer, _))) = (state.possible_key, state.charge) {
            self.possible.entry(introducer).or_default().remove(&(key, stream));
        }
        self.streams[stream].charge = charge;
        if let Some((introducer, _)) = charge {
            self.streams[stream].possible_introducers.insert(introducer);
        }
        self.list_as_possible(stream);
    }
}
