//! Lists the crash points of one incarnation and the disk states that each can leave. Probing changes no
//! event, and a plan can reproduce every listed point and state.

#[doc(hidden)]
pub use crate::compat::renamed::probe::*;

use super::World;
use super::completions::SlotKey;
use super::disk::{CrashStates, Images, IsDeletedUnread, Request, State};
use super::lifecycle::Status;
use super::survival::Survival;
use crate::ledger::event::Event;
use crate::ledger::mask::EventMask;
use crate::plan::{Death, FaultKind, Phase, Survivors, When};
use crate::units::{FaultId, Life, NodeId, SimTime};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::observe::Step;
use groundhog_engine::store::name::FileName;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Selects extra crash points to inspect during a run. Crashes whose survivors the plan lists are always
/// inspected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Probe {
    /// The incarnation whose crash points are listed.
    pub life: Option<ProbedIncarnation>,
}

/// An incarnation whose crash points are listed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbedIncarnation {
    /// The node.
    pub node: NodeId,
    /// The incarnation.
    pub life: Life,
    /// Whether to stop once its engines are open. Otherwise probing continues until quiescence.
    pub opening: bool,
    /// The indices of the points at which to compute the possible disk states.
    pub images_of: Range<u64>,
    /// Whether to report each state only at the first point that can leave it.
    pub once: bool,
    /// The maximum number of states to enumerate for one crash.
    pub most_images: usize,
}

/// The results of a probe.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Probed {
    /// The crash points, in order of occurrence.
    pub points: Vec<Point>,
    /// The crashes whose survivors the plan lists, in order of occurrence.
    pub deaths: Vec<ObservedCrash>,
    /// Whether quiescence came before the engines were open, with [`ProbedIncarnation::opening`] set. The rest of
    /// the startup then has no crash points, because no fault may follow quiescence.
    pub late: bool,
}

/// A point at which the incarnation could crash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Point {
    /// The trigger that makes a crash strike here.
    pub at: When,
    /// True simulated time.
    pub time: SimTime,
    /// A digest of the incarnation's externally visible events so far, or 0 if there were none.
    pub given_out: u128,
    /// The plan's own crashes that strike at this point.
    pub own: Vec<FaultId>,
    /// What a process crash would leave.
    pub process: CrashImages,
    /// What a power failure would leave.
    pub power: CrashImages,
}

/// The disk states that one crash could leave.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CrashImages {
    /// The number of distinct states.
    pub seen: u64,
    /// The states. With [`ProbedIncarnation::once`], only those that no earlier point could leave.
    pub images: BTreeMap<State, Survivors>,
    /// Whether states were omitted because of a limit.
    pub more: bool,
}

/// The result of a crash whose survivors the plan lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObservedCrash {
    /// The crash's id.
    pub fault: FaultId,
    /// The number of changes that it decided.
    pub of: u32,
    /// The disk state that it left.
    pub state: State,
}

/// The numbers of the operations that a crash would interrupt, starting with the one that it strikes.
type InterruptedOperations = Vec<u64>;

/// The probe of one run.
#[derive(Debug, Default)]
pub(super) struct Prober {
    life: Option<ProbedIncarnation>,
    /// The kinds of event that are externally visible, and so commit the node to something.
    gives_out: EventMask,
    probed: Probed,
    /// Whether the incarnation is running.
    begun: bool,
    given_out: u128,
    steps: BTreeMap<Step, u32>,
    seen: BTreeSet<(Death, State)>,
    /// Caches the states of the previous point until the disk changes.
    last: Option<(InterruptedOperations, CrashStates)>,
}

impl Prober {
    pub(super) fn new(probe: Probe, gives_out: EventMask) -> Self {
        Self { life: probe.life, gives_out, ..Self::default() }
    }

    /// Tracks the probed incarnation's lifecycle and externally visible events.
    pub(super) fn event(&mut self, at: SimTime, event: &Event<'_>) {
        let Some(ProbedIncarnation { node, life, opening, .. }) = self.life else { return };
        let is_of_life = event.place() == (Some(node), Some(life));
        match event {
            Event::Booted { .. } if is_of_life => {
                self.begun = true;
                self.probed.late = opening;
            }
            Event::Ready { .. } if is_of_life => self.probed.late = false,
            Event::Died { .. } if is_of_life => {
                self.begun = false;
                self.probed.late = false;
            }
            Event::Quiesced if self.probed.late => self.life = None,
            _ if self.begun && event.place().0 == Some(node) && self.gives_out.holds(event.number()) => {
                let mut bytes = self.given_out.to_le_bytes().to_vec();
                event.encode(at, &mut bytes);
                let digest = Sha256::digest(&bytes);
                self.given_out = u128::from_le_bytes(*digest.first_chunk().expect("a digest has 32 bytes"));
            }
            _ => {}
        }
    }

    fn left(&mut self, death: Death, Images { mut images, complete }: Images, once: bool) -> CrashImages {
        let seen = images.len() as u64;
        images.retain(|state, _| !once || self.seen.insert((death, *state)));
        CrashImages { seen, images, more: !complete }
    }
}

/// Whether a path is one of the store's temporary files, which `open` deletes without reading.
pub(super) fn deleted_unread(root: &DiskPath, path: &DiskPath) -> bool {
    let text = path.as_str();
    let inside = text.rfind('/').is_some_and(|at| text[..at] == *root.as_str());
    inside && matches!(FileName::parse(path.name()), FileName::Temporary(_))
}

impl World {
    /// Takes the results of the probe.
    pub fn probed(&mut self) -> Probed {
        self.prober.take().map(|prober| prober.probed).unwrap_or_default()
    }

    /// Records a crash point at one phase of a disk operation.
    #[inline]
    pub(super) fn probe_operation(&mut self, key: SlotKey, phase: Phase) {
        let Some(prober) = self.prober.as_mut().filter(|prober| prober.life.is_some()) else { return };
        let call = self.disk_answers.meta(key).expect("the slot is open");
        let (node, life, operation) = (call.node, call.life, call.number);
        if phase == Phase::After && call.request.changes_the_disk() {
            prober.last = None;
        }
        let own = call.strike.map(|(index, _)| index);
        if self.is_probed(node, life) {
            self.record_point(When::Operation { node, life, operation, phase }, own.as_slice());
        }
    }

    /// Records a crash point at a step of the engine. `own` holds the indices of the plan's faults that are
    /// due at it.
    pub(super) fn probe_step(&mut self, node: NodeId, life: Life, step: Step, own: &[usize]) {
        if !self.is_probed(node, life) {
            return;
        }
        let prober = self.prober.as_mut().expect("a probe is active");
        let count = prober.steps.entry(step).or_default();
        *count += 1;
        let at = When::Step { node, life, step, table: None, count: *count };
        self.record_point(at, own);
    }

    /// Records the disk state after a crash, if the plan lists its survivors.
    pub(super) fn probe_crash(&mut self, death: &Survival) {
        let (Some(prober), Some(fault), Some(decided)) = (&mut self.prober, death.fault, death.decided())
        else {
            return;
        };
        let unread: IsDeletedUnread<'_> = &|path| deleted_unread(&self.store_root, path);
        let of = u32::try_from(decided).unwrap_or(u32::MAX);
        let state = self.disks[death.node.index()].state(unread);
        prober.probed.deaths.push(ObservedCrash { fault, of, state });
    }

    /// Invalidates the cached states. Call this when a disk changes other than by a node's operation.
    pub(super) fn invalidate_probe_cache(&mut self) {
        if let Some(prober) = &mut self.prober {
            prober.last = None;
        }
    }

    fn is_probed(&self, node: NodeId, life: Life) -> bool {
        let probed = self.prober.as_ref().and_then(|prober| prober.life.as_ref());
        probed.is_some_and(|probed| {
            let due = !probed.opening || self.nodes[node.index()].status == Status::Opening;
            probed.node == node && probed.life == life && due
        }) && !self.quiesced
            && self.is_alive(node, life)
    }

    fn record_point(&mut self, at: When, own: &[usize]) {
        let mut prober = self.prober.take().expect("a probe is active");
        let life = prober.life.clone().expect("an incarnation is being probed");
        let own = own.iter().map(|index| &self.plan.faults[*index]);
        let own = own.filter(|fault| matches!(fault.kind, FaultKind::Crash { .. })).map(|fault| fault.id);
        let own = own.collect();
        let time = self.now();
        let given_out = prober.given_out;
        let (mut process, mut power) = (CrashImages::default(), CrashImages::default());
        if life.images_of.contains(&(prober.probed.points.len() as u64)) {
            let ends = self.crash_states(&mut prober, &life, at);
            process = prober.left(Death::Process, ends.process, life.once);
            power = prober.left(Death::Power, ends.power, life.once);
        }
        prober.probed.points.push(Point { at, time, given_out, own, process, power });
        self.prober = Some(prober);
    }

    fn crash_states(&mut self, prober: &mut Prober, life: &ProbedIncarnation, at: When) -> CrashStates {
        let mut interrupted: Vec<(u64, Request)> = Vec::new();
        for (number, key) in self.outstanding_disk_calls(life.node, life.life) {
            let Some(call) = self.disk_answers.waiting(key) else { continue };
            let request = call.request.clone();
            match at {
                // The struck operation is in flight only in the `Partly` phase.
                When::Operation { operation, phase, .. } if operation == number => {
                    if phase == Phase::Partly {
                        interrupted.insert(0, (number, request));
                    }
                }
                _ => interrupted.push((number, request)),
            }
        }
        interrupted.retain(|(_, request)| request.changes_the_disk());
        let (numbers, requests): (InterruptedOperations, Vec<Request>) = interrupted.into_iter().unzip();
        if let Some((known, ends)) = &prober.last
            && *known == numbers
        {
            return ends.clone();
        }
        let unread: IsDeletedUnread<'_> = &|path| deleted_unread(&self.store_root, path);
        let disk = &self.disks[life.node.index()];
        let ends = if self.protection().is_external() {
            disk.sampled_crash_states(&requests, unread, life.most_images)
        } else {
            disk.crash_states(&requests, unread, life.most_images)
        };
        prober.last = Some((numbers, ends.clone()));
        ends
    }
}
