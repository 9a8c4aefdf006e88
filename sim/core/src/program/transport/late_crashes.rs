//! Repeats the crashes that came too early to test a slow program.
//!
//! A plan times its crashes for a program that answers within milliseconds. A crash is *early* if its node had
//! taken a packet and accepted none, so that it had nothing to forget. If that was the node's last crash, it
//! crashes once more after the faults, when all nodes are idle, and then gets replays.

use super::{Transport, is_quiet, replays};
use crate::plan::{Death, FaultKind};
use crate::units::NodeId;
use crate::world::World;

/// The timer, which is just below those of the drills.
pub(in crate::program) const TIMER: u32 = super::drills::FIRST_TIMER - 1;

const CHECK_INTERVAL_NS: u64 = 50_000_000;

/// A replica may refuse the first replays, because only then does it find its connection to the server broken.
const REPLAY_ROUNDS: usize = 2;

/// How far a node has got. A shared server gets as far as the first of its replicas.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Progress {
    #[default]
    None,
    TookPacket,
    Accepted,
}

#[derive(Clone, Copy)]
enum Step {
    Crash(NodeId),
    Replay(NodeId),
}

pub(super) struct LateCrashes {
    progress: Vec<Progress>,
    was_last_crash_early: Vec<bool>,
    /// The steps that remain, last first.
    steps: Vec<Step>,
}

impl LateCrashes {
    pub fn new(node_count: usize) -> Self {
        Self {
            progress: vec![Progress::None; node_count],
            was_last_crash_early: vec![false; node_count],
            steps: Vec::new(),
        }
    }

    pub fn record_crash(&mut self, node: NodeId) {
        self.was_last_crash_early[node.index()] = self.progress[node.index()] == Progress::TookPacket;
    }

    pub fn unfinished_work(&self) -> u64 {
        self.steps.len() as u64
    }
}

impl Transport {
    pub(super) fn record_progress(&mut self, node: NodeId, progress: Progress) {
        for node in [node].into_iter().chain(self.server) {
            let reached = &mut self.late_crashes.progress[node.index()];
            *reached = progress.max(*reached);
        }
    }
}

pub(super) fn start(world: &mut World) {
    let state = &mut world.protection_state_mut::<Transport>().late_crashes;
    let was_running = !state.steps.is_empty();
    for (&was_early, node) in state.was_last_crash_early.iter().zip((0..).map(NodeId)) {
        if was_early {
            state.steps.extend([Step::Replay(node); REPLAY_ROUNDS]);
            state.steps.push(Step::Crash(node));
        }
    }
    if !was_running {
        advance(world);
    }
}

/// Takes the next step if all nodes are idle, and sets the timer for the rest.
pub(in crate::program) fn advance(world: &mut World) {
    let transport = world.protection_state::<Transport>();
    let Some(&step) = transport.late_crashes.steps.last() else { return };
    if is_quiet(world) && !transport.holds_replays {
        world.protection_state_mut::<Transport>().late_crashes.steps.pop();
        match step {
            Step::Crash(node) => crash(world, node),
            Step::Replay(node) => replays::replay_recently_accepted(world, node),
        }
    }
    world.due_at(world.now().plus_ns(CHECK_INTERVAL_NS), None, TIMER);
}

/// Repeats one of the node's planned crashes, if possible a power failure.
fn crash(world: &mut World, node: NodeId) {
    let crashes = world.plan.faults.iter().enumerate().filter_map(|(index, fault)| match fault.kind {
        FaultKind::Crash { node: target, death, .. } if target == node => {
            Some((death == Death::Power, index))
        }
        _ => None,
    });
    let progress = world.protection_state::<Transport>().late_crashes.progress[node.index()];
    if let Some((_, index)) = crashes.max()
        && progress == Progress::Accepted
    {
        world.repeat_crash(index, node);
    }
}
