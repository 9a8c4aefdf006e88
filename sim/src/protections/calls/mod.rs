//! Random calls of the public API of the four engines, as the actions of a plan.
//!
//! The nodes of the other protections each call their engine as one polite embedder does. Here a node has one engine
//! with random settings and no network, and every call has its own arguments. No model predicts the results: `caller`
//! checks three rules, and a comparison with an older build finds lost and delayed messages.

mod call;
mod caller;
mod engine;
mod generate;
mod guard;
mod receipts;
mod registry;
mod streams;

use super::built_in;
use crate::invariants::{Invariant, InvariantSelection, NoPanic, PerBoot};
use crate::ledger::{Readers, event::Event, mask::EventMask, names::Names};
use crate::plan::{
    Draft, Entry, Plan, PlanError,
    keys::{MachineKeys, TimeKeys},
};
use crate::program::{Found, Judge, checkers::ProgramMonitor, event::MessageRoutes, judged};
use crate::protection::{Protection, Setup, Vocabulary};
use crate::units::{Lane, NodeId};
use crate::world::{DATA_DIRECTORY, Node, World, network::Frame};
use call::{Call, Step, Verb};
use caller::{History, locked};
use futures_util::future::BoxFuture;
use groundhog_engine::host::disk::DiskPath;
use std::any::Any;
use std::sync::{Arc, Mutex};

/// A call that makes no progress for this long never ends.
const PATIENCE_US: u64 = 3_600_000_000;

#[derive(Clone, Copy)]
enum Rule {
    Authentic,
    AtMostOnce,
    Ends,
}

/// The id and the statement of each [`Rule`].
const RULES: [(&str, &str); 3] = [
    ("calls/authentic", "No engine accepts a forged message."),
    (
        "calls/at-most-once",
        "No sequence is issued twice, and no message is acted on twice unless its engine may forget it: after a restart or an \
         eviction if it has no store.",
    ),
    ("calls/ends", "Every call returns and every frame is released, unless the node crashes."),
];

/// A case of a rule, and how the node has violated it, if it has.
struct Case(Rule, Option<String>);

struct RuleJudge<const RULE: usize>;

impl<const RULE: usize> Judge for RuleJudge<RULE> {
    const ID: &'static str = RULES[RULE].0;
    const STATES: &'static str = RULES[RULE].1;

    fn event(&mut self, _: &Event<'_>, _: &mut Found<'_>) {}

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        match value.downcast_ref() {
            Some(Case(rule, violation)) if *rule as usize == RULE => {
                found.checked();
                violation.iter().for_each(|text| found.did_wrong(node, text.clone()));
            }
            _ => {}
        }
    }
}

fn invariants() -> Vec<Box<dyn Invariant>> {
    let no_panic = Box::<PerBoot<NoPanic>>::default();
    vec![judged(RuleJudge::<0>), judged(RuleJudge::<1>), judged(RuleJudge::<2>), no_panic]
}

/// Mail waits for a drain and a relayed message for nothing, so each route has a latency of its own.
const CLASSES: [&str; 3] = ["packet", "mail", "relay"];

fn lane_of(step: &Step) -> Lane {
    match (step.has("mail"), step.has("for_other_node")) {
        (false, false) => Lane(0),
        (true, _) => Lane(1),
        (false, true) => Lane(2),
    }
}

struct Run {
    /// By the index of the action.
    steps: Vec<Arc<Step>>,
    /// By node.
    histories: Vec<Arc<Mutex<History>>>,
}

pub(super) struct Calls(Vocabulary);

impl Default for Calls {
    fn default() -> Self {
        let invariants = invariants().iter().map(|invariant| *invariant.about()).collect();
        let bugs = built_in().iter().flat_map(|protection| protection.vocabulary().bugs.clone()).collect();
        Self(Vocabulary {
            sections: vec![TimeKeys::SECTION, MachineKeys::SECTION],
            invariants,
            bugs,
            ..Vocabulary::default()
        })
    }
}

impl Protection for Calls {
    fn id(&self) -> &str {
        super::RANDOM_CALLS
    }

    fn vocabulary(&self) -> &Vocabulary {
        &self.0
    }

    fn draw(&self, draft: &mut Draft) {
        generate::add_calls_and_faults(draft);
    }

    fn at_rest_us(&self, plan: &Plan) -> u64 {
        plan.quiesce_us + PATIENCE_US
    }

    fn check(&self, plan: &Plan) -> Result<(), PlanError> {
        call::steps(plan).map(drop)
    }

    fn describe_action(&self, node: NodeId, action: &Entry) -> String {
        match action.read::<Call>() {
            Ok(call) => format!("{node} {call}"),
            Err(_) => format!("{node}: {}", action.describe_fields()),
        }
    }

    fn set_up(&self, plan: &Arc<Plan>, selection: &InvariantSelection) -> Result<Setup, PlanError> {
        let mut invariants = invariants();
        invariants.retain(|invariant| selection.takes(invariant.about().id, invariant.about().kind));
        let steps = call::steps(plan)?;
        let mut monitor = Box::new(ProgramMonitor::new(plan, invariants, None));
        monitor.classes.extend(steps.iter().map(|step| (step.action, CLASSES[usize::from(lane_of(step).0)])));
        let readers = Readers {
            monitor,
            names: Names::new(Box::new(|_| None), &CLASSES, plan),
            subjects: Box::new(MessageRoutes::default()),
        };
        let histories = plan.nodes.iter().map(|_| Arc::default()).collect();
        let run = Run { steps, histories };
        Ok(Setup::new(run, DiskPath::new(DATA_DIRECTORY), EventMask::ALL, readers))
    }

    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        Box::pin(caller::live(node))
    }

    fn act(&self, world: &mut World, index: u32, _ordinal: u32) {
        let node = world.plan.actions[index as usize].node;
        let step = Arc::clone(&world.protection_state::<Run>().steps[index as usize]);
        if matches!(step.verb, Verb::Receive | Verb::Send) {
            for input in step.inputs() {
                world.record(&Event::Intended { message: input.id, node, to: node, lane: lane_of(&step) });
            }
        }
        if step.verb.engine().is_none() {
            locked(&world.protection_state::<Run>().histories[node.index()]).waiting.push(step);
        }
    }

    fn unfinished(&self, world: &World) -> u64 {
        let histories = &world.protection_state::<Run>().histories;
        histories.iter().map(|history| locked(history).running.len() as u64).sum()
    }

    fn died(&self, world: &mut World, node: NodeId) {
        locked(&world.protection_state::<Run>().histories[node.index()]).running.clear();
    }

    fn received(&self, _: &mut World, _: Frame, _duplicate: bool) {}

    fn over(&self, world: &mut World) {
        // A run that was stopped early has not waited for its calls.
        if world.now().as_us() >= self.at_rest_us(&world.plan) {
            for (history, node) in world.protection_state::<Run>().histories.clone().iter().zip(0..) {
                let stuck = locked(history).running.first().map(|action| action.0);
                let violation = stuck.map(|action| format!("never finished the calls of action {action}"));
                world.observe(NodeId(node), &Case(Rule::Ends, violation));
            }
        }
    }
}
