//! Lists the crash points that a [`Probe`] requests.
//!
//! The world calls this module at each phase of a disk operation, at each step of the engine and after each crash.
//! These calls do nothing outside a sweep.

use super::history_tracker::{HistoryTracker, Moment};
use super::probe::{CrashImages, ObservedCrash, Point, Probe, Probed, ProbedIncarnation};
use crate::ledger::event::Event;
use crate::ledger::mask::EventMask;
use crate::plan::{Death, FaultKind, Phase, When};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{Life, NodeId, SimTime};
use crate::world::World;
use crate::world::cluster::Cluster;
use crate::world::disk::{CrashStates, Images, IsDeletedUnread, Request, State};
use crate::world::nodes::Status;
use crate::world::storage::{DiskCall, Storage, Survival};
use groundhog_engine::host::observe::Step;
use sha2::{Digest, Sha256};

/// The numbers of the operations that a crash would interrupt, starting with the one that it strikes.
type InterruptedOperations = Vec<u64>;

#[derive(Default)]
pub(in crate::world) struct CrashPointLister {
    /// The incarnation whose crash points are listed, if any.
    pub(super) target: Option<ProbedIncarnation>,
    /// Set in a sweep with disk errors, which gets the points instead of `results`.
    pub(super) history: Option<HistoryTracker>,
    /// The kinds of event that others can observe, such as passing a message to the application.
    pub(super) visible_events: EventMask,
    results: Probed,
    is_running: bool,
    /// A hash chain over the incarnation's externally visible events so far.
    visible_events_digest: u128,
    /// How often each incarnation has reached each step.
    step_counts: SortedMap<(NodeId, Life, Step), u32>,
    /// The states already reported for each kind of crash, if each is to be reported only once.
    reported_states: SortedSet<(Death, State)>,
    /// The states of the previous point. They are valid until the disk or the interrupted operations change.
    pub(super) cached_states: Option<(InterruptedOperations, CrashStates)>,
}

impl CrashPointLister {
    pub fn new(probe: Probe, visible_events: EventMask) -> Self {
        Self { target: probe.life, visible_events, ..Self::default() }
    }

    /// Tracks the listed incarnation's lifecycle and externally visible events.
    pub fn event(&mut self, at: SimTime, event: &Event<'_>) {
        let Some(ProbedIncarnation { node, life, opening: is_startup_only, .. }) = self.target else {
            return;
        };
        let (event_node, event_life) = event.place();
        let concerns_node = event_node == Some(node);
        let concerns_target = concerns_node && event_life == Some(life);
        match event {
            Event::Booted { .. } if concerns_target => {
                self.is_running = true;
                // `late` tells the sweep that the listed startup was still running at quiescence. No crash
                // may follow that, so some of its points are missing. The flag is set now, and cleared if the
                // node becomes ready or crashes first.
                self.results.late = is_startup_only;
            }
            Event::Ready { .. } if concerns_target => self.results.late = false,
            Event::Died { .. } if concerns_target => {
                self.is_running = false;
                self.results.late = false;
            }
            // Stop listing, so that no later event clears `late`.
            Event::Quiesced if self.results.late => self.target = None,
            _ if self.is_running && concerns_node && self.visible_events.holds(event.number()) => {
                self.hash_visible_event(at, event);
            }
            _ => {}
        }
    }

    /// Extends the hash chain of externally visible events.
    fn hash_visible_event(&mut self, at: SimTime, event: &Event<'_>) {
        let mut bytes = self.visible_events_digest.to_le_bytes().to_vec();
        event.encode(at, &mut bytes);
        let digest = Sha256::digest(&bytes);
        self.visible_events_digest =
            u128::from_le_bytes(*digest.first_chunk().expect("a digest has 32 bytes"));
    }

    /// Prepares the images of one kind of crash for the results. With `only_new`, omits those reported
    /// before.
    fn report_images(&mut self, crash_kind: Death, possible: Images, only_new: bool) -> CrashImages {
        let Images { mut images, complete } = possible;
        let state_count = images.len() as u64;
        if only_new {
            images.retain(|state, _| self.reported_states.insert((crash_kind, *state)));
        }
        let has_omitted_states = !complete;
        CrashImages { seen: state_count, images, more: has_omitted_states }
    }

    /// Lists a crash point at one phase of a disk call.
    pub fn list_operation(&mut self, call: &DiskCall, phase: Phase, cluster: Cluster<'_>) {
        if self.target.is_none() {
            return;
        }
        if phase == Phase::After && call.request.changes_the_disk() {
            self.cached_states = None;
        }
        let DiskCall { node, life, number: operation, .. } = *call;
        let crash_index = call.planned_crash.map(|crash| crash.fault_index);
        if self.lists_points_of(node, life, cluster) {
            self.record_point(
                When::Operation { node, life, operation, phase },
                crash_index.as_slice(),
                cluster,
            );
        }
    }

    /// Lists a crash point at a step of the engine.
    pub fn list_step(
        &mut self,
        node: NodeId,
        life: Life,
        step: Step,
        due_faults: &[usize],
        cluster: Cluster<'_>,
    ) {
        let count = self.step_counts.entry((node, life, step)).or_default();
        *count += 1;
        let at = When::Step { node, life, step, table: None, count: *count };
        if self.lists_points_of(node, life, cluster) {
            self.record_point(at, due_faults, cluster);
        }
    }

    /// Lists a crash point after the result with this number.
    pub fn list_result(
        &mut self,
        node: NodeId,
        life: Life,
        number: u64,
        due_faults: &[usize],
        cluster: Cluster<'_>,
    ) {
        if self.lists_points_of(node, life, cluster) {
            self.record_point(When::Result { node, life, number }, due_faults, cluster);
        }
    }

    /// Records the disk state that a crash left, and how many unflushed changes it kept or lost. Does nothing
    /// unless the plan lists the survivors of this crash.
    pub fn inspect_crash(&mut self, survival: &Survival, storage: &Storage) {
        let Some(fault) = survival.fault else { return };
        let Some(decided_changes) = survival.decided_count() else { return };
        let decided_changes = u32::try_from(decided_changes).unwrap_or(u32::MAX);
        let state = storage.disk(survival.node).state(&|path| storage.is_temporary_file(path));
        self.results.deaths.push(ObservedCrash { fault, of: decided_changes, state });
    }

    /// Whether this incarnation's crash points are being listed now.
    pub(super) fn lists_points_of(&self, node: NodeId, life: Life, cluster: Cluster<'_>) -> bool {
        let Some(target) = &self.target else { return false };
        let is_target = target.node == node && target.life == life;
        let is_startup_only = target.opening;
        let is_in_listed_stage = !is_startup_only || cluster.node(node).status == Status::Opening;
        // Quiescence cancels every crash before it releases the calls of a stuck disk.
        let may_crash = cluster.now.as_us() < cluster.plan.quiesce_us;
        is_target && is_in_listed_stage && may_crash && cluster.node(node).is_alive(life)
    }

    /// Adds a crash point to the results. `due_faults` holds the indices of the plan's faults that are due at
    /// it.
    fn record_point(&mut self, at: When, due_faults: &[usize], cluster: Cluster<'_>) {
        if self.history.as_ref().is_some_and(|tracker| !tracker.lists_crashes_at(cluster.now)) {
            return;
        }
        let target = self.target.clone().expect("an incarnation is being listed");
        if let Some(context) = self.history.as_ref().map(|tracker| tracker.context(cluster))
            && std::mem::replace(&mut self.visible_events_digest, context) != context
        {
            // The same disk image in another context is another state.
            self.reported_states.clear();
            self.cached_states = None;
        }
        let faults = due_faults.iter().map(|index| &cluster.plan.faults[*index]);
        let planned_crashes = faults.filter(|fault| matches!(fault.kind, FaultKind::Crash { .. }));
        let mut point = Point {
            at,
            time: cluster.now,
            given_out: self.visible_events_digest,
            // The plan's own crashes at this point.
            own: planned_crashes.map(|fault| fault.id).collect(),
            process: CrashImages::default(),
            power: CrashImages::default(),
        };
        let point_index = self.results.points.len() as u64;
        let are_images_requested = target.images_of.contains(&point_index);
        if are_images_requested {
            let states = self.crash_states(&target, at, cluster);
            let only_new = target.once;
            point.process = self.report_images(Death::Process, states.process, only_new);
            point.power = self.report_images(Death::Power, states.power, only_new);
        }
        match &mut self.history {
            Some(tracker) => tracker.moments.list.push(Moment::Crash(point)),
            None => self.results.points.push(point),
        }
    }

    /// The disk states that a crash at the current point, `at`, could leave.
    fn crash_states(&mut self, target: &ProbedIncarnation, at: When, cluster: Cluster<'_>) -> CrashStates {
        let interrupted = interrupted_operations(cluster.storage, target, at);
        let (numbers, requests): (InterruptedOperations, Vec<Request>) = interrupted.into_iter().unzip();
        if let Some((cached_numbers, states)) = &self.cached_states
            && *cached_numbers == numbers
        {
            return states.clone();
        }
        let is_deleted_unread: IsDeletedUnread<'_> = &|path| cluster.storage.is_temporary_file(path);
        let disk = cluster.storage.disk(target.node);
        // An external program leaves too many unflushed changes to enumerate, so its states are sampled.
        let states = if cluster.plan.protection.is_external() {
            disk.sampled_crash_states(&requests, is_deleted_unread, target.most_images)
        } else if let Some(tracker) = &self.history {
            let is_known = |state| {
                self.reported_states.contains(&(Death::Process, state))
                    || tracker.is_crash_explored(self.visible_events_digest, state)
            };
            disk.new_crash_states(&requests, is_deleted_unread, target.most_images, &is_known)
        } else {
            disk.crash_states(&requests, is_deleted_unread, target.most_images)
        };
        self.cached_states = Some((numbers, states.clone()));
        states
    }
}

/// The number and request of each operation that a crash at `at` would interrupt, in the order in which a real crash
/// decides them. Operations that do not change the disk are omitted.
fn interrupted_operations(storage: &Storage, target: &ProbedIncarnation, at: When) -> Vec<(u64, Request)> {
    let mut interrupted: Vec<(u64, Request)> = Vec::new();
    for key in storage.calls_of(target.node, target.life) {
        let Some(call) = storage.in_flight(key) else { continue };
        match at {
            // A crash before or after its own operation does not interrupt it. One during it does, and decides that
            // operation first.
            When::Operation { operation, phase, .. } if operation == call.number => {
                if phase == Phase::Partly {
                    interrupted.insert(0, (call.number, call.request.clone()));
                }
            }
            _ => interrupted.push((call.number, call.request.clone())),
        }
    }
    interrupted.retain(|(_, request)| request.changes_the_disk());
    interrupted
}

impl World {
    /// Takes the crash points that were listed.
    pub fn probed(&mut self) -> Probed {
        self.lister.take().map(|lister| lister.results).unwrap_or_default()
    }

    /// Invalidates the cached states. Call this when a disk changes other than by a node's operation.
    pub(in crate::world) fn invalidate_crash_states(&mut self) {
        if let Some(lister) = &mut self.lister {
            lister.cached_states = None;
        }
    }
}
