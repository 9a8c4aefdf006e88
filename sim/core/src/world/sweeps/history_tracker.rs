//! Lists what a sweep with disk errors can add to a run after the last fault that it has added so far: the
//! node's disk calls and crash points, in all its remaining incarnations.
//!
//! The sweep merges histories by their *context*, a digest of everything besides the node's disk and memory that
//! decides the future: the number of the node's boot, each frame's bytes, each result that any node has exposed,
//! and how far the plan's actions and faults have got. It omits the time, unless one of the plan's own faults may
//! be counting the node's operations.

use super::crash_points::CrashPointLister;
use super::probe::{Point, Probe, ProbedIncarnation};
use crate::ledger::event::Event;
use crate::ledger::mask::EventMask;
use crate::plan::{Death, DiskFault, DiskOperation, Fault, FaultKind, Phase, When};
use crate::sorted::SortedSet;
use crate::units::{FaultId, NodeId, SimTime};
use crate::world::World;
use crate::world::cluster::Cluster;
use crate::world::disk::State;
use crate::world::storage::DiskCall;
use sha2::{Digest, Sha256};
use std::ops::Range;
use std::sync::Arc;

/// Selects what to list.
#[derive(Clone)]
pub(crate) struct HistoryRequest {
    pub node: NodeId,
    /// Faults with a lower id are the plan's own.
    pub first_added: FaultId,
    /// Listing starts when this fault begins, or at once if there is none.
    pub last_added: Option<FaultId>,
    /// The time in which calls and crash points are listed.
    pub within: Range<SimTime>,
    /// The most disk images to list for one crash. `None` lists no crash points.
    pub most_images: Option<usize>,
    /// Whether another run has already passed a checkpoint with this digest. Listing then ends.
    pub is_explored: IsExplored,
    /// The same for a [`crash_digest`]. The images of that crash are then not listed.
    pub is_crash_explored: IsExplored,
}

pub(crate) type IsExplored = Arc<dyn Fn(u128) -> bool + Send + Sync>;

/// One entry of the list.
pub(crate) enum Moment {
    /// The node boots or becomes ready. Two runs with the same digest have the same future.
    Checkpoint(u128),
    /// A disk call, and the fault that would make it fail.
    Call { at: When, operation: DiskOperation, fault: DiskFault },
    /// A crash point. Its `given_out` is the context.
    Crash(Point),
}

/// The results of a [`HistoryRequest`].
#[derive(Default)]
pub(crate) struct Moments {
    pub list: Vec<Moment>,
    /// Whether the last added fault has begun.
    pub has_begun: bool,
    /// Whether the node was not ready at quiescence, after which no fault can be added.
    pub is_late: bool,
}

pub(super) struct HistoryTracker {
    request: HistoryRequest,
    exposing_events: EventMask,
    /// The plan's own faults that have not ended, and whose effect depends on what the node has done.
    counting_faults: SortedSet<FaultId>,
    /// A hash chain over the events of the context.
    events_digest: u128,
    /// A digest of what the current boot can have read, which decides its memory: the files that it found, and
    /// the calls that failed.
    boot_digest: u128,
    pub(super) moments: Moments,
}

/// Two crashes with the same digest have the same future.
pub(crate) fn crash_digest(context: u128, death: Death, State(disk): State) -> u128 {
    chain(context, &[death.id().as_bytes(), &disk.to_le_bytes()])
}

/// Extends a hash chain.
fn chain(digest: u128, parts: &[&[u8]]) -> u128 {
    let mut hash = Sha256::new_with_prefix(digest.to_le_bytes());
    for part in parts {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    u128::from_le_bytes(*hash.finalize().first_chunk().expect("a digest has 32 bytes"))
}

fn counts_operations_of(fault: &Fault, node: NodeId) -> bool {
    let counts =
        fault.at.life().is_some() || fault.can_have_trigger() || matches!(fault.kind, FaultKind::Disk { .. });
    counts && fault.kind.nodes().contains(&node)
}

impl HistoryTracker {
    pub(super) fn lists_crashes_at(&self, time: SimTime) -> bool {
        self.request.most_images.is_some() && self.request.within.contains(&time)
    }

    /// Whether another run has already listed a process crash that leaves this state.
    pub(super) fn is_crash_explored(&self, context: u128, state: State) -> bool {
        (self.request.is_crash_explored)(crash_digest(context, Death::Process, state))
    }

    fn add_to_context(&mut self, event: &Event<'_>) {
        let belongs_to_context = match *event {
            Event::Intended { .. } | Event::NotSent { .. } | Event::ReplayMissed { .. } => true,
            Event::FrameSent { .. } | Event::FrameLost { .. } | Event::FrameDelivered { .. } => true,
            Event::FaultBegan { fault } | Event::FaultEnded { fault } => fault < self.request.first_added,
            Event::Seen { .. } => self.exposing_events.holds(event.number()),
            _ => false,
        };
        if belongs_to_context {
            let mut bytes = Vec::new();
            event.encode(SimTime(0), &mut bytes);
            self.events_digest = chain(self.events_digest, &[&bytes]);
        }
        if let Event::FaultEnded { fault } = event {
            self.counting_faults.remove(fault);
        }
    }

    pub(super) fn context(&self, cluster: Cluster<'_>) -> u128 {
        let node = self.request.node;
        let depends_on_time = !self.counting_faults.is_empty() || cluster.storage.awaits_second_error(node);
        let time = if depends_on_time { cluster.now } else { SimTime(0) };
        chain(self.events_digest, &[&cluster.node(node).life.0.to_le_bytes(), &time.0.to_le_bytes()])
    }
}

// These methods do nothing unless a history is tracked.
impl CrashPointLister {
    fn list_current_incarnation(&mut self, cluster: Cluster<'_>) {
        let Some(HistoryTracker { request, .. }) = &self.history else { return };
        self.target = Some(ProbedIncarnation {
            node: request.node,
            life: cluster.node(request.node).life,
            opening: false,
            images_of: 0..u64::MAX,
            once: true,
            most_images: request.most_images.unwrap_or(0),
        });
        self.cached_states = None;
    }

    pub fn track_history(&mut self, event: &Event<'_>, cluster: Cluster<'_>) {
        let Some(tracker) = &mut self.history else { return };
        tracker.add_to_context(event);
        let HistoryRequest { node: swept, last_added, .. } = tracker.request;
        let is_listing = self.target.is_some();
        match *event {
            Event::FaultBegan { fault } if Some(fault) == last_added => {
                tracker.moments.has_begun = true;
                self.list_current_incarnation(cluster);
            }
            Event::Booted { node, .. } if node == swept => {
                let storage = cluster.storage;
                let State(files) = storage.disk(node).visible_state(&|path| storage.is_temporary_file(path));
                tracker.boot_digest = files;
                if is_listing {
                    self.list_current_incarnation(cluster);
                    self.add_checkpoint(b"booted", cluster);
                }
            }
            Event::Ready { node, .. } if node == swept && is_listing => {
                self.add_checkpoint(b"ready", cluster)
            }
            Event::Quiesced if is_listing => {
                tracker.moments.is_late = !cluster.node(swept).is_ready();
                self.target = None;
            }
            _ => {}
        }
    }

    /// Adds the content of a frame to the context.
    pub fn track_frame(&mut self, bytes: &[u8]) {
        if let Some(tracker) = &mut self.history {
            tracker.events_digest = chain(tracker.events_digest, &[bytes]);
        }
    }

    /// Lists a disk call that is being submitted, or notes that a fault makes it fail.
    pub fn track_disk_call(&mut self, call: &DiskCall, cluster: Cluster<'_>) {
        let DiskCall { node, life, .. } = *call;
        let is_listing = self.lists_points_of(node, life, cluster);
        let Some(tracker) = self.history.as_mut().filter(|tracker| tracker.request.node == node) else {
            return;
        };
        let operation = call.queue_class();
        if call.is_injected() {
            let files = cluster.storage.disk(node).files_of(&call.request);
            tracker.boot_digest = chain(tracker.boot_digest, &[operation.id().as_bytes(), files.as_bytes()]);
        } else if is_listing && tracker.request.within.contains(&cluster.now) {
            let at = When::Operation { node, life, operation: call.number, phase: Phase::Before };
            tracker.moments.list.push(Moment::Call { at, operation, fault: call.plain_error() });
        }
    }

    fn add_checkpoint(&mut self, stage: &[u8], cluster: Cluster<'_>) {
        let Some(tracker) = &mut self.history else { return };
        let storage = cluster.storage;
        let State(disk) = storage.disk(tracker.request.node).state(&|path| storage.is_temporary_file(path));
        let digest = chain(
            tracker.context(cluster),
            &[stage, &disk.to_le_bytes(), &tracker.boot_digest.to_le_bytes()],
        );
        tracker.moments.list.push(Moment::Checkpoint(digest));
        if (tracker.request.is_explored)(digest) {
            self.target = None;
        }
    }
}

impl World {
    /// Starts a [`HistoryRequest`]. Call this before the run, in a world that has begun with an empty [`Probe`].
    pub(crate) fn begin_history(&mut self, request: HistoryRequest) {
        let own_faults = self.plan.faults.iter().filter(|fault| fault.id < request.first_added);
        let counting = own_faults.filter(|fault| counts_operations_of(fault, request.node));
        let exposing_events = self.lister.as_ref().expect("the run lists crash points").visible_events;
        let has_begun = request.last_added.is_none();
        // No event is visible to the lister itself, because the context replaces its digest.
        let mut lister = CrashPointLister::new(Probe::default(), EventMask::of(&[]));
        lister.history = Some(HistoryTracker {
            counting_faults: counting.map(|fault| fault.id).collect(),
            request,
            exposing_events,
            events_digest: 0,
            boot_digest: 0,
            moments: Moments { has_begun, ..Moments::default() },
        });
        if has_begun {
            lister.list_current_incarnation(Cluster::new(
                &self.plan,
                &self.timeline,
                &self.nodes,
                &self.storage,
            ));
        }
        self.lister = Some(Box::new(lister));
    }

    /// Takes the results of the [`HistoryRequest`].
    pub(crate) fn take_moments(&mut self) -> Moments {
        let tracker = self.lister.as_mut().and_then(|lister| lister.history.as_mut());
        tracker.map(|tracker| std::mem::take(&mut tracker.moments)).unwrap_or_default()
    }
}
