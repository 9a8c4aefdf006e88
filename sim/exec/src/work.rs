//! Aims crashes and lost replies at *background work*: what a service does for an event after its answer.
//!
//! A plan cannot know when a worker runs, so these faults count its *steps* instead of time. They strike one
//! after another while effects are still to be counted. In a plan with [`Act::Jobs`], each waits until that action
//! *releases* it.
//!
//! A step is a file operation, or a server call that names a message or writes, made by a node that has no
//! request in progress. Idle polls are therefore no steps. To leave out logs and the start of a worker too, the
//! steps of a boot count only from the first that flushes a file or names a message.

use crate::boot::event::{ProgramEvent, Step};
use crate::files::operation::Operation;
use groundhog_core::ledger::event::Event;
use groundhog_core::plan::{Death, Entry, FaultDescription};
use groundhog_core::program::tested_topics::TopicReport;
use groundhog_core::program::{Act, drills};
use groundhog_core::sorted::SortedSet;
use groundhog_core::units::{NodeId, SimTime};
use groundhog_core::untested::Topic;
use groundhog_core::words::{nth, time};
use groundhog_core::world::World;
use groundhog_core::world::run_state::Part;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// A fault that lets `skip` steps pass once the previous one has struck. A plan stores it in a `FaultKind::Own`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", deny_unknown_fields)]
pub enum WorkFault {
    /// Crashes the worker's node before a file operation, or after the server has run a call.
    #[serde(rename = "work-crash")]
    Crash { skip: u32, death: Death, down_us: u64 },
    /// Counts only calls.
    #[serde(rename = "work-lost-reply")]
    LostReply { skip: u32 },
}

impl WorkFault {
    /// Whether the `kind` of a plan's fault is one of these, even if its other fields are invalid.
    pub fn is_named_by(fault: &Entry) -> bool {
        matches!(fault.common().kind.as_str(), "work-crash" | "work-lost-reply")
    }

    pub const fn skip_mut(&mut self) -> &mut u32 {
        let (Self::Crash { skip, .. } | Self::LostReply { skip }) = self;
        skip
    }

    pub fn describe(mut self) -> FaultDescription {
        let step = nth(u64::from(*self.skip_mut()) + 1);
        let (kind, noun, downtime) = match self {
            Self::Crash { death, down_us, .. } => {
                let noun = if death == Death::Power { "power failure" } else { "process crash" };
                (death.id(), noun, format!(", down {}", time(down_us)))
            }
            Self::LostReply { .. } => ("lost-reply", "lost reply", String::new()),
        };
        FaultDescription {
            kind,
            detail: String::new(),
            whom: "background work".to_owned(),
            what: format!("a {noun} is armed"),
            more: format!(", and strikes the {step} step of background work{downtime}"),
            lasts: false,
        }
    }
}

/// What a node does while it has no request in progress.
#[derive(Clone, Copy)]
pub enum Activity<'a> {
    /// It is about to begin this operation.
    File(&'a Operation),
    /// The server has run its call, and is about to reply.
    Call { names_message: bool, has_written: bool },
}

/// What has been observed of the background work of a run.
#[derive(Clone, Copy, Default)]
pub struct Observed {
    pub has_worker: bool,
    /// When the latest of these faults struck.
    pub struck_at: Option<SimTime>,
    /// The steps that have counted towards a fault.
    pub steps: u64,
}

#[derive(Default)]
struct Work {
    /// The faults that have not struck, each with its index in the plan.
    armed: VecDeque<(usize, WorkFault)>,
    /// The faults that wait to be released.
    withheld: VecDeque<(usize, WorkFault)>,
    is_expected: bool,
    /// The nodes whose steps count.
    working: SortedSet<NodeId>,
    observed: Observed,
}

fn state(world: &World) -> Part<Work> {
    Part::of(world)
}

pub fn arm(world: &mut World, index: usize, fault: WorkFault) {
    world.faults.detach(index);
    let has_jobs = world.plan.actions.iter().any(|action| matches!(action.act.read(), Ok(Act::Jobs { .. })));
    state(world).with(|work| {
        let queue = if has_jobs { &mut work.withheld } else { &mut work.armed };
        queue.push_back((index, fault));
    });
}

/// Whether a released fault has yet to strike.
pub fn is_armed(world: &World) -> bool {
    state(world).with(|work| !work.armed.is_empty())
}

/// Releases the next fault in place of any that has not struck. Returns false if none is left.
pub fn release_next(world: &World) -> bool {
    state(world).with(|work| work.armed = work.withheld.pop_front().into_iter().collect());
    is_armed(world)
}

/// Sets whether effects are still to be counted.
pub fn set_expected(world: &World, is_expected: bool) {
    state(world).with(|work| work.is_expected = is_expected);
}

pub fn is_expected(world: &World) -> bool {
    state(world).with(|work| work.is_expected)
}

pub fn observed(world: &World) -> Observed {
    state(world).with(|work| work.observed)
}

/// Records that effects can follow their answers, so that `not tested` names them unless a fault strikes.
pub fn record_worker(world: &mut World, node: NodeId) {
    state(world).with(|work| work.observed.has_worker = true);
    world.observe(node, &TopicReport::Applies(Topic::Workers));
}

pub fn record_crash(world: &World, node: NodeId) {
    state(world).with(|work| work.working.remove(&node));
}

/// Makes the steps of `node` count if `activity` shows that it works on an event.
pub fn notice(world: &mut World, node: NodeId, activity: Activity<'_>) {
    let is_evidence = match activity {
        Activity::File(operation) => operation.is_durable(),
        Activity::Call { names_message, .. } => names_message,
    };
    let is_new = |work: &mut Work| work.is_expected && work.working.insert(node);
    if is_evidence && world.is_ready(node) && state(world).with(is_new) {
        record_worker(world, node);
    }
}

/// Counts `activity` if it is a step, and returns the fault that strikes it. A crash has then happened, and the
/// caller must lose a reply.
pub fn count_step(world: &mut World, node: NodeId, activity: Activity<'_>) -> Option<WorkFault> {
    let is_step = match activity {
        Activity::File(operation) => !matches!(operation, Operation::Write { is_mapped: true, .. }),
        Activity::Call { names_message, has_written } => names_message || has_written,
    };
    // A stall tests what a replica does when it gives up, which a crash would prevent.
    if !is_step || drills::current_stall(world).is_some() {
        return None;
    }
    let (index, fault) = state(world).with(|work| work.take_due(node, activity, world.now()))?;
    world.record(&Event::FaultBegan { fault: world.plan.faults[index].id });
    world.record_event(&ProgramEvent { node, life: world.life(node), step: Step::WorkStruck });
    world.observe(node, &TopicReport::Tried(Topic::Workers));
    drills::restart_probes(world);
    if let WorkFault::Crash { death, down_us, .. } = fault {
        world.crash_for_fault(index, node, death, down_us);
    }
    Some(fault)
}

impl Work {
    fn take_due(&mut self, node: NodeId, activity: Activity<'_>, now: SimTime) -> Option<(usize, WorkFault)> {
        if !self.is_expected || !self.working.contains(&node) {
            return None;
        }
        let is_call = matches!(activity, Activity::Call { .. });
        let next =
            self.armed.iter().position(|(_, fault)| is_call || matches!(fault, WorkFault::Crash { .. }))?;
        self.observed.steps += 1;
        let skip = self.armed[next].1.skip_mut();
        if *skip > 0 {
            *skip -= 1;
            return None;
        }
        self.observed.struck_at = Some(now);
        self.armed.remove(next)
    }
}
