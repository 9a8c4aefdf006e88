//! Checks `store/restart`, by opening copies of a running node's store and comparing them with its memory.
//!
//! That happens when the work ends, and when the store is idle after the 1st, 2nd, 4th and so on *unusual* batch of a
//! boot: one that removes a record or meets a disk error, or the one after a failed batch. Each protection has its
//! own `restart.rs`, which compares the two sides.

use super::view::DiskView;
use crate::cases;
use crate::cases::CaseCounts;
use crate::invariants::of_world::RESTART;
use crate::invariants::{Effect, EffectCause, EffectKind, MOST_VIOLATIONS_PER_INVARIANT, View};
use crate::ledger::event::Event;
use crate::outcome::{Outcome, Violation};
use crate::plan::{Death, DiskOperation};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{Life, NodeId, SimTime};
use crate::world::Node;
use crate::world::cluster::Cluster;
use crate::world::disk::Disk;
use crate::world::nodes::panics::last_panic;
use futures_util::FutureExt;
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::identity::tally::TALLY;
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

/// A copy of a larger store would take seconds, and double the memory of the run.
const MAX_FILES: usize = 10_000;

/// The copy's disk answers at once, so an open only waits if it yields.
const MAX_POLLS_OF_OPEN: usize = 1_000_000;

/// A copy of a store on a machine of its own, and what is known of the running node.
pub struct StoreCopy {
    pub machine: Arc<MemoryMachine>,
    pub wall: WallMs,
    /// No earlier reading of the wall clock was higher.
    pub highest_wall: WallMs,
    pub monotonic: MonotonicNs,
    /// Whether the latest batch has failed, so that the copy may have any of its changes.
    pub may_be_ahead: bool,
    /// Whether nothing is left to write or remove: the copy has all changes, and the latest batch met no error.
    pub is_settled: bool,
    pub has_failed_batch_in_boot: bool,
    /// Whether the copy may have files whose removal a failed flush has lost.
    pub may_have_lost_removals: bool,
}

impl StoreCopy {
    /// Runs the open of an engine on the copy.
    pub fn open<T, E: Display>(&self, open: impl Future<Output = Result<T, E>>) -> Result<T, String> {
        let mut open = std::pin::pin!(open);
        for _ in 0..MAX_POLLS_OF_OPEN {
            if let Some(result) = open.as_mut().now_or_never() {
                return result.map_err(|error| format!("fail to open its store: {error}"));
            }
            self.machine.pass_to_next();
        }
        Err("never finish opening its store".to_owned())
    }
}

/// An error continues the sentence "the node would". It is called while the world is locked, so it must not use the
/// node's host.
type Compare = Box<dyn Fn(&StoreCopy) -> Result<(), String> + Send>;

/// The store of one boot.
struct WatchedStore {
    life: Life,
    compare: Compare,
    /// Whether a full disk may have kept the open from making what it read durable.
    is_open_postponed: bool,
    batch: Batch,
    has_failed_batch: bool,
    unusual_batches: u64,
    compared_at_batches: u64,
}

/// The latest batch.
#[derive(Default)]
struct Batch {
    is_in_flight: bool,
    is_unusual: bool,
    has_error: bool,
    has_failed: bool,
}

#[derive(Default)]
pub(in crate::world) struct RestartAudit {
    stores: SortedMap<NodeId, WatchedStore>,
    /// The nodes that are due, and may have become idle at this instant.
    candidates: Vec<NodeId>,
    /// The nodes on which a fault has struck a disk call that reported success, such as a lying flush.
    silently_struck: SortedSet<NodeId>,
    failed_flushes: SortedSet<NodeId>,
    counts: CaseCounts,
    violations: Vec<Violation>,
}

impl RestartAudit {
    /// Notes a disk call that a fault has struck. A crash may keep it from being answered.
    pub(crate) fn note_fault(&mut self, node: NodeId, operation: DiskOperation, has_failed: bool) {
        if !has_failed {
            self.silently_struck.insert(node);
        } else if operation == DiskOperation::FlushDirectory {
            self.failed_flushes.insert(node);
        }
    }

    #[inline]
    pub fn event(&mut self, event: &Event<'_>) {
        if let Event::Commit { node, life, .. } | Event::DiskAnswered { node, life, .. } = *event
            && let Some(store) = self.stores.get_mut(&node).filter(|store| store.life == life)
        {
            store.event(event);
            let is_due = store.unusual_batches >= (2 * store.compared_at_batches).max(1);
            if is_due && !store.batch.is_in_flight && self.candidates.last() != Some(&node) {
                self.candidates.push(node);
            }
        }
    }
}

impl WatchedStore {
    fn event(&mut self, event: &Event<'_>) {
        match *event {
            Event::DiskAnswered {
                operation: DiskOperation::Remove,
                error: Some(DiskErrorKind::NotFound),
                ..
            } => {}
            Event::DiskAnswered { error: Some(_), .. } => self.batch.has_error = true,
            Event::Commit { event: CommitEvent::BatchClosed { records, .. }, .. } => {
                let is_unusual = self.batch.has_failed || records.iter().any(|(_, length)| length.is_none());
                self.batch = Batch { is_in_flight: true, is_unusual, ..Batch::default() };
            }
            Event::Commit { event: CommitEvent::BatchDurable { .. }, .. } => {
                self.is_open_postponed = false;
                self.end_batch();
            }
            Event::Commit { event: CommitEvent::BatchFailed { .. }, .. } => {
                self.batch.has_failed = true;
                self.has_failed_batch = true;
                self.end_batch();
            }
            _ => {}
        }
    }

    fn end_batch(&mut self) {
        let Batch { is_unusual, has_error, has_failed, .. } = self.batch;
        self.batch.is_in_flight = false;
        self.unusual_batches += u64::from(is_unusual || has_error || has_failed);
    }
}

impl Node {
    /// Registers how to compare the memory of this boot with a copy of its store. It does not keep `state` alive.
    #[doc(hidden)]
    pub fn on_restart_check<S: Send + Sync + 'static>(
        &self,
        state: &Arc<S>,
        compare: impl Fn(&S, &StoreCopy) -> Result<(), String> + Send + 'static,
    ) {
        let state = Arc::downgrade(state);
        self.alive(|world| {
            let Some(audit) = &mut world.audits.restarts else { return };
            let store = WatchedStore {
                life: self.life(),
                compare: Box::new(move |copy| state.upgrade().map_or(Ok(()), |state| compare(&state, copy))),
                is_open_postponed: world.liveness.recovery.node(self.id()).lacked_space_in
                    == Some(self.life()),
                batch: Batch::default(),
                has_failed_batch: false,
                unusual_batches: 0,
                compared_at_batches: 0,
            };
            audit.stores.insert(self.id(), store);
        });
    }
}

impl RestartAudit {
    /// Call this between two instants.
    #[inline]
    pub(crate) fn compare_due_stores(&mut self, cluster: Cluster<'_>) {
        while let Some(node) = self.candidates.pop() {
            if !cluster.storage.is_busy(node) {
                self.compare_store(node, cluster);
            }
        }
    }

    /// The node must have no disk call in flight.
    pub(crate) fn compare_store(&mut self, node: NodeId, cluster: Cluster<'_>) {
        let state = cluster.node(node);
        let is_idle = |store: &WatchedStore| state.is_alive(store.life) && !store.batch.is_in_flight;
        if self.stores.get(&node).is_some_and(is_idle) && !state.is_gathering {
            let mut store = self.stores.remove(&node).expect("it is idle");
            store.compared_at_batches = store.unusual_batches;
            let crashes = [(Death::Power, "a power failure"), (Death::Process, "a process crash")];
            let difference = crashes.into_iter().find_map(|(death, crash)| {
                let copy = self.copy_store(node, &store, death, cluster);
                self.counts.count(copy.is_some());
                let difference = compare_unnoticed(&store.compare, &copy?).err()?;
                Some(format!("after {crash} now, {node} would {difference}"))
            });
            match difference {
                // This boot is no longer watched, because later comparisons would repeat the difference.
                Some(saw) => self.violations.push(Violation {
                    invariant: RESTART.id,
                    at: cluster.now,
                    node: Some(node),
                    saw,
                }),
                None => _ = self.stores.insert(node, store),
            }
        }
    }

    /// The store as a crash now would leave it, if a power failure loses every unflushed change. `None` if the
    /// case must be skipped.
    fn copy_store(
        &self,
        node: NodeId,
        store: &WatchedStore,
        death: Death,
        cluster: Cluster<'_>,
    ) -> Option<StoreCopy> {
        let is_power_failure = death == Death::Power;
        let disk = cluster.storage.disk(node);
        let root = cluster.storage.store_root();
        let view = DiskView::of_cluster(cluster);
        if self.silently_struck.contains(&node)
            || has_unknown_damage(&view, node, store.life)
            || (is_power_failure && store.is_open_postponed)
            || disk.visible_names(root).count() > MAX_FILES
        {
            return None;
        }
        let machine = if is_power_failure {
            let mut durable = disk.clone();
            durable.power_failure(&mut |_| false);
            // An open cannot write a damaged file again. If a failed flush has left its name volatile, the intact
            // version that it replaced returns, and the node has not seen that.
            let is_undone = |effect: &Effect| durable.readable(&effect.path) != disk.readable(&effect.path);
            if self.failed_flushes.contains(&node) && view.damage_read(node, store.life).iter().any(is_undone)
            {
                return None;
            }
            copy_files(&durable, root)?
        } else {
            copy_files(disk, root)?
        };
        let now = cluster.now;
        let clock = &cluster.node(node).clock;
        let wall = clock.wall_now(now);
        machine.set_wall(wall);
        let Batch { has_error, has_failed, .. } = store.batch;
        Some(StoreCopy {
            machine,
            wall,
            highest_wall: wall.plus_ms(view.clock_span(node, SimTime(0), now).lost_ms),
            monotonic: clock.monotonic_now(now),
            may_be_ahead: has_failed,
            is_settled: !is_power_failure && !has_error && !has_failed,
            has_failed_batch_in_boot: store.has_failed_batch,
            may_have_lost_removals: is_power_failure && self.failed_flushes.contains(&node),
        })
    }

    pub(super) fn report(self, outcome: &mut Outcome) {
        outcome.violations.extend(self.violations.into_iter().take(MOST_VIOLATIONS_PER_INVARIANT));
        cases::add_to_outcome(outcome, RESTART.id, self.counts);
    }
}

/// Whether a fault may have made the disk differ from what this boot has read and written.
fn has_unknown_damage(view: &DiskView<'_>, node: NodeId, life: Life) -> bool {
    // Other damage may be hidden by the page cache.
    let was_loaded = |effect: &Effect| {
        effect.life < life && matches!(effect.cause, EffectCause::Operator | EffectCause::ReadError)
    };
    // The end of the faults repairs an unreadable file.
    view.damage_read(node, life).iter().any(|effect| effect.kind == EffectKind::Unreadable)
        || view
            .effects(node, Life(0))
            .iter()
            .any(|effect| effect.cause.is_unavoidable() && !was_loaded(effect))
}

/// `None` if the directory holds anything but readable files, which an in-memory machine cannot imitate.
fn copy_files(disk: &Disk, directory: &DiskPath) -> Option<Arc<MemoryMachine>> {
    let machine = MemoryMachine::new();
    for (path, _) in disk.visible_names(directory) {
        machine.put(path, Some(disk.readable(path)??));
    }
    Some(machine)
}

/// Compares the two sides without leaving a trace in the run: no cost, no task and no panic.
fn compare_unnoticed(compare: &Compare, copy: &StoreCopy) -> Result<(), String> {
    let tally = TALLY.get();
    let result = catch_unwind(AssertUnwindSafe(|| compare(copy)));
    // The engine's task refers to the machine.
    copy.machine.crash();
    TALLY.set(tally);
    result.unwrap_or_else(|_| Err(format!("panic: {}", last_panic())))
}
