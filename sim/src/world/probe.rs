//! Lists the crash points of one incarnation and the disk states that each can leave. Probing changes no
//! event, and a plan can reproduce every listed point and state.

use super::World;
use super::completions::SlotKey;
use super::disk::{Ends, Images, Request, State, Unread};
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

/// What is looked at beside a run. The deaths that the plan decides always are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Probe {
    /// The life whose points are looked at.
    pub life: Option<ProbedLife>,
}

/// A life whose points are looked at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbedLife {
    /// Whose.
    pub node: NodeId,
    /// Which.
    pub life: Life,
    /// Until its engines are open; else as long as faults may begin.
    pub opening: bool,
    /// The points, by number, of which it is asked what would be left.
    pub images_of: Range<u64>,
    /// Each state is given once, at the first point that leaves it.
    pub once: bool,
    /// States of one death that are looked at most.
    pub most_images: usize,
}

/// What was seen.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Probed {
    /// The points, in their order; their places are their numbers.
    pub points: Vec<Point>,
    /// The deaths that the plan decides, in their order.
    pub deaths: Vec<DeathSeen>,
    /// The life was to be looked at until its engines were open, and quiescence came first: what it did from then on no
    /// fault may strike.
    pub late: bool,
}

/// A point at which the life could be ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Point {
    /// Where it is.
    pub at: When,
    /// True simulated time.
    pub time: SimTime,
    /// Names what the life has given out so far: 0 while that is nothing.
    pub given_out: u128,
    /// Deaths of the plan itself that strike at the very place.
    pub own: Vec<FaultId>,
    /// What a process crash would leave.
    pub process: Left,
    /// What a power failure would leave.
    pub power: Left,
}

/// What one death would leave.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Left {
    /// Distinct states.
    pub seen: u64,
    /// These, or those not seen at an earlier point.
    pub images: BTreeMap<State, Survivors>,
    /// The bound was hit: there are more.
    pub more: bool,
}

/// A death that the plan decides, as it came.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeathSeen {
    /// Which.
    pub fault: FaultId,
    /// How many changes it decided.
    pub of: u32,
    /// What it left.
    pub state: State,
}

/// The operations that a death would cut short and that it asks about, by number; the struck one first.
type Cut = Vec<u64>;

/// The probe of one run.
#[derive(Debug, Default)]
pub(super) struct Prober {
    life: Option<ProbedLife>,
    /// What a life gives out, which binds its node from then on.
    gives_out: EventMask,
    probed: Probed,
    /// Whether the life has booted.
    begun: bool,
    given_out: u128,
    steps: BTreeMap<Step, u32>,
    seen: BTreeSet<(Death, State)>,
    /// What was left at the last point, as long as the disk has not changed.
    last: Option<(Cut, Ends)>,
}

impl Prober {
    pub(super) fn new(probe: Probe, gives_out: EventMask) -> Self {
        Self { life: probe.life, gives_out, ..Self::default() }
    }

    /// Looks at one event.
    pub(super) fn event(&mut self, at: SimTime, event: &Event<'_>) {
        let Some(ProbedLife { node, life, opening, .. }) = self.life else { return };
        let is_of_life = event.place() == (Some(node), Some(life));
        match event {
            Event::Booted { .. } if is_of_life => {
                (self.begun, self.probed.late) = (true, opening);
            }
            Event::Ready { .. } if is_of_life => self.probed.late = false,
            Event::Died { .. } if is_of_life => {
                (self.begun, self.probed.late) = (false, false);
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

    fn left(&mut self, death: Death, Images { mut images, complete }: Images, once: bool) -> Left {
        let seen = images.len() as u64;
        images.retain(|state, _| !once || self.seen.insert((death, *state)));
        Left { seen, images, more: !complete }
    }
}

/// Names that `open` deletes unread: temporaries of the store.
pub(super) fn deleted_unread(root: &DiskPath, path: &DiskPath) -> bool {
    let text = path.as_str();
    let inside = text.rfind('/').is_some_and(|at| text[..at] == *root.as_str());
    inside && matches!(FileName::parse(path.name()), FileName::Temporary(_))
}

impl World {
    /// What the probe saw.
    pub fn probed(&mut self) -> Probed {
        self.prober.take().map(|prober| prober.probed).unwrap_or_default()
    }

    /// A disk operation is at one of its phases.
    #[inline]
    pub(super) fn look_at_operation(&mut self, key: SlotKey, phase: Phase) {
        let Some(prober) = self.prober.as_mut().filter(|prober| prober.life.is_some()) else { return };
        let call = self.disk_answers.meta(key).expect("the slot is open");
        let (node, life, operation) = (call.node, call.life, call.number);
        if phase == Phase::After && call.request.changes_the_disk() {
            prober.last = None;
        }
        let own = call.strike.map(|(index, _)| index);
        if self.is_looked_at(node, life) {
            self.look(When::Operation { node, life, operation, phase }, own.as_slice());
        }
    }

    /// An engine has reported a step; `own` are the plan's deaths that strike at it.
    pub(super) fn look_at_step(&mut self, node: NodeId, life: Life, step: Step, own: &[usize]) {
        if !self.is_looked_at(node, life) {
            return;
        }
        let prober = self.prober.as_mut().expect("somebody looks");
        let count = prober.steps.entry(step).or_default();
        *count += 1;
        let at = When::Step { node, life, step, table: None, count: *count };
        self.look(at, own);
    }

    /// A life has ended, and the disk with it.
    pub(super) fn look_at_death(&mut self, death: &Survival) {
        let (Some(prober), Some(fault), Some(asked)) = (&mut self.prober, death.fault, death.asked()) else {
            return;
        };
        let unread: Unread<'_> = &|path| deleted_unread(&self.store_root, path);
        let of = u32::try_from(asked).unwrap_or(u32::MAX);
        let state = self.disks[death.node.index()].state(unread);
        prober.probed.deaths.push(DeathSeen { fault, of, state });
    }

    /// The disk of a life has changed without an operation of it.
    pub(super) fn disk_changed_unasked(&mut self) {
        if let Some(prober) = &mut self.prober {
            prober.last = None;
        }
    }

    fn is_looked_at(&self, node: NodeId, life: Life) -> bool {
        let looked_at = self.prober.as_ref().and_then(|prober| prober.life.as_ref());
        looked_at.is_some_and(|looked_at| {
            let due = !looked_at.opening || self.nodes[node.index()].status == Status::Opening;
            looked_at.node == node && looked_at.life == life && due
        }) && !self.quiesced
            && self.is_alive(node, life)
    }

    fn look(&mut self, at: When, own: &[usize]) {
        let mut prober = self.prober.take().expect("somebody looks");
        let life = prober.life.clone().expect("a life is looked at");
        let own = own.iter().map(|index| &self.plan.faults[*index]);
        let own = own.filter(|fault| matches!(fault.kind, FaultKind::Crash { .. })).map(|fault| fault.id);
        let (own, time, given_out) = (own.collect(), self.now(), prober.given_out);
        let (mut process, mut power) = (Left::default(), Left::default());
        if life.images_of.contains(&(prober.probed.points.len() as u64)) {
            let ends = self.ends(&mut prober, &life, at);
            process = prober.left(Death::Process, ends.process, life.once);
            power = prober.left(Death::Power, ends.power, life.once);
        }
        prober.probed.points.push(Point { at, time, given_out, own, process, power });
        self.prober = Some(prober);
    }

    fn ends(&mut self, prober: &mut Prober, life: &ProbedLife, at: When) -> Ends {
        let mut cut: Vec<(u64, Request)> = Vec::new();
        for (number, key) in self.disk_calls_under_way(life.node, life.life) {
            let Some(call) = self.disk_answers.waiting(key) else { continue };
            let request = call.request.clone();
            match at {
                // An operation has not begun before it, and is done with after it.
                When::Operation { operation, phase, .. } if operation == number => {
                    if phase == Phase::Partly {
                        cut.insert(0, (number, request));
                    }
                }
                _ => cut.push((number, request)),
            }
        }
        cut.retain(|(_, request)| request.changes_the_disk());
        let (numbers, requests): (Cut, Vec<Request>) = cut.into_iter().unzip();
        if let Some((known, ends)) = &prober.last
            && *known == numbers
        {
            return ends.clone();
        }
        let unread: Unread<'_> = &|path| deleted_unread(&self.store_root, path);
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
