//! Generates *second runtimes*. Each is an extra node that runs with the account of another node, the *first
//! runtime*, and a copy of its disk. The two compete on one stream, so they can sign different messages with
//! the same sequence, which the receiver must refuse as forks. They also share some other traffic.

use super::draft::{Draft, PlannedBurst};
use crate::keys::ADVERSARIES;
use crate::{Act, Action, Burst, Route};
use groundhog_core::plan::{Dice, MAX_NODES};
use groundhog_core::units::NodeId;
use std::ops::{Range, RangeInclusive};

/// Share of the first runtime's outgoing bursts that the second also sends, per 1,000.
const ALSO_SENT_PER_MILLE: u64 = 600;

/// Share of the first runtime's incoming bursts that the second also receives, per 1,000.
const ALSO_RECEIVED_PER_MILLE: u64 = 200;

/// The length of the bursts that both runtimes send on one stream. It exceeds one lease of 64 sequence
/// numbers, so that each runtime must write a new lease.
const COMPETING_MESSAGES: RangeInclusive<u64> = 66..=90;

/// The bound on the random delay of each of those bursts.
const COMPETING_JITTER_US: u64 = 20_000;

/// The bound on the random delay between a burst of the first runtime and its repetition.
const REPEAT_JITTER_US: u64 = 5_000;

pub(crate) fn generate(draft: &mut Draft<'_>) {
    let count = draft.fault_count(&ADVERSARIES.second_runtimes, "second-runtimes");
    if count == 0 {
        return;
    }
    // Second runtimes copy only what was planned before the first of them. If they also copied each other's
    // traffic, the plan would grow with the cube of their number.
    let bursts = copyable_bursts(draft);
    let is_rotation = |action: &&Action| matches!(action.act, Act::RotateDelegatee {});
    let rotations: Vec<Action> = draft.typed_actions.iter().filter(is_rotation).cloned().collect();
    let first_added_action = draft.typed_actions.len();
    for index in 0..count {
        let mut dice = draft.dice("second-runtime", index);
        if let Err(remedy) = add_second_runtime(draft, &mut dice, &bursts, &rotations) {
            draft.report_unused(&[ADVERSARIES.second_runtimes.path], remedy);
            break;
        }
    }
    let ends_of_burst = |action: &Action| match &action.act {
        Act::Send(burst) => Some((action.node, burst.to)),
        _ => None,
    };
    let pairs: Vec<_> = draft.typed_actions[first_added_action..].iter().filter_map(ends_of_burst).collect();
    draft.link_all(pairs);
}

/// Adds a second runtime and its traffic, without links. An error is the remedy for the user.
fn add_second_runtime(
    draft: &mut Draft<'_>,
    dice: &mut Dice,
    bursts: &[PlannedBurst],
    rotations: &[Action],
) -> Result<(), &'static str> {
    // The first runtime is the sender of a random burst.
    let shared = dice.pick(bursts).ok_or("it copies a direct sender; set load.bursts, without a ring")?;
    let second = add_copy_of_node(draft, shared.from).ok_or("lower nodes")?;
    let runtimes = Runtimes::start_second(draft, dice, shared.from, second);
    runtimes.copy_key_rotations(draft, rotations);
    runtimes.compete_on_stream(draft, dice, &shared.burst);
    runtimes.repeat_some_bursts(draft, dice, bursts);
    Ok(())
}

/// The bursts that go over one link, use no namespace, and are not sent by an extra node. The ids of extra
/// nodes follow those of the scenario's nodes.
fn copyable_bursts(draft: &Draft<'_>) -> Vec<PlannedBurst> {
    let scenario_nodes = draft.scenario.nodes as usize;
    let is_candidate = |PlannedBurst { from, burst, .. }: &PlannedBurst| {
        let is_direct = burst.via.is_none() && burst.route == Route::Links;
        let uses_namespace = burst.envelopes > 0;
        is_direct && !uses_namespace && from.index() < scenario_nodes
    };
    draft.bursts().filter(is_candidate).collect()
}

/// Adds an extra node that copies `original`. Returns `None` if the plan has no room for another node.
fn add_copy_of_node(draft: &mut Draft<'_>, original: NodeId) -> Option<NodeId> {
    let index = draft.scenario.nodes as usize + draft.more.len();
    if index >= MAX_NODES {
        return None;
    }
    draft.more.push(original);
    Some(NodeId(index as u16))
}

/// Two nodes that run with one account.
struct Runtimes {
    first: NodeId,
    second: NodeId,
    /// The time in which the second runtime runs.
    overlap_us: Range<u64>,
}

impl Runtimes {
    /// Adds the action that starts the second runtime. Half of the second runtimes stop within the fault
    /// period, and the others run to the end.
    fn start_second(draft: &mut Draft<'_>, dice: &mut Dice, first: NodeId, second: NodeId) -> Self {
        let chaos_us = draft.chaos_us;
        let begin_us = dice.between(chaos_us / 8, chaos_us / 2);
        let remaining_us = chaos_us - begin_us;
        let lasts_us = dice.per_mille(500).then(|| dice.between(remaining_us / 4, remaining_us - 1));
        let overlap_us = begin_us..lasts_us.map_or(draft.end_us, |lasts_us| begin_us + lasts_us);
        draft.add_action(begin_us, second, Act::SecondRuntime { of: first, lasts_us });
        Self { first, second, overlap_us }
    }

    /// Rotates the second runtime's key whenever the first runtime rotates its own.
    fn copy_key_rotations(&self, draft: &mut Draft<'_>, rotations: &[Action]) {
        for rotation in rotations {
            if rotation.node == self.first && self.overlap_us.contains(&rotation.at_us) {
                draft.add_key_rotation(rotation.at_us, self.second);
            }
        }
    }

    /// Makes both runtimes send on the stream of `shared_burst` at about the same time, each beyond its
    /// lease.
    fn compete_on_stream(&self, draft: &mut Draft<'_>, dice: &mut Dice, shared_burst: &Burst) {
        let begin_us = self.overlap_us.start;
        let available_us = self.overlap_us.end.min(draft.chaos_us) - begin_us;
        // The delay gives the second engine time to open.
        let compete_us = dice.between(begin_us + available_us / 8, begin_us + available_us / 4);
        for runtime in [self.first, self.second] {
            let count = dice.between(*COMPETING_MESSAGES.start(), *COMPETING_MESSAGES.end()) as u32;
            let every_us = dice.between(50, 1_000);
            let burst = Burst { count, every_us, cancel_reserve_every: 0, ..shared_burst.clone() };
            draft.add_action(compete_us + dice.below(COMPETING_JITTER_US), runtime, Act::Send(burst));
        }
    }

    /// Makes the second runtime also receive and send some of the first runtime's bursts.
    fn repeat_some_bursts(&self, draft: &mut Draft<'_>, dice: &mut Dice, bursts: &[PlannedBurst]) {
        let &Self { first, second, .. } = self;
        for &PlannedBurst { at_us, from, ref burst } in bursts {
            let at_us = at_us + dice.below(REPEAT_JITTER_US);
            if !self.overlap_us.contains(&at_us) {
                continue;
            }
            if burst.to == first && dice.per_mille(ALSO_RECEIVED_PER_MILLE) {
                draft.add_action(at_us, from, Act::Send(Burst { to: second, ..burst.clone() }));
            }
            if from == first && dice.per_mille(ALSO_SENT_PER_MILLE) {
                draft.add_action(at_us, second, Act::Send(burst.clone()));
            }
        }
    }
}
