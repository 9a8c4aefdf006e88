//! The properties of the original plan that every candidate must keep. Without them, the shrinker could reach
//! a violation that is no bug: one that comes from clocks beyond the protection's tolerance, or from ending
//! the run before the nodes have finished their work.

use crate::plan::Plan;
use crate::units::SimTime;
use crate::world::clock;

const NS_PER_MS: u128 = 1_000_000;

/// What a candidate must have in common with the original plan.
pub(super) struct Assumptions {
    /// Whether the original's clocks always differ by at most the tolerance.
    clocks_within_tolerance: bool,
    /// The margins that a candidate must leave at least. `None` if it may end at any time.
    min_margins: Option<EndMargins>,
}

impl Assumptions {
    /// Requires clocks within the tolerance if the original has them, and nothing else.
    pub(super) fn new(original: &Plan) -> Self {
        Self { clocks_within_tolerance: clocks_within_tolerance(original), min_margins: None }
    }

    /// Also requires that a candidate leaves the nodes as much time to finish as the original does.
    pub(super) fn require_end_margins(&mut self, original: &Plan) {
        self.min_margins = Some(EndMargins::of(original));
    }

    pub(super) fn hold_for(&self, candidate: &Plan) -> bool {
        self.min_margins.is_none_or(|minimum| EndMargins::of(candidate).are_at_least(minimum))
            && (!self.clocks_within_tolerance || clocks_within_tolerance(candidate))
    }
}

/// How much time a plan leaves for the nodes to finish their work.
#[derive(Clone, Copy)]
struct EndMargins {
    after_faults_us: u64,
    after_last_message_us: u64,
}

impl EndMargins {
    fn of(plan: &Plan) -> Self {
        let action_ends_us = plan.actions.iter().map(|action| {
            // An action sends `count` messages, `every_us` apart. Each protection has its own action type, so
            // the fields are read by name.
            let intervals = action.act.common().count.saturating_sub(1);
            action.at_us.saturating_add(action.act.common().every_us.saturating_mul(intervals))
        });
        let last_message_us = action_ends_us.max().unwrap_or(0);
        Self {
            after_faults_us: plan.end_us - plan.quiesce_us,
            after_last_message_us: plan.end_us.saturating_sub(last_message_us),
        }
    }

    fn are_at_least(self, minimum: Self) -> bool {
        self.after_faults_us >= minimum.after_faults_us
            && self.after_last_message_us >= minimum.after_last_message_us
    }
}

/// Whether no two wall clocks ever differ by more than the protection tolerates.
fn clocks_within_tolerance(plan: &Plan) -> bool {
    let spread_ns = clock::spread(&plan.nodes, &plan.faults, SimTime::from_us(plan.quiesce_us));
    spread_ns <= u128::from(plan.config.common().clock_tolerance_ms.unwrap_or(0)) * NS_PER_MS
}
