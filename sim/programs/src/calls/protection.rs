//! The protection whose actions are random calls. Each node has one engine. Where no model predicts the results, a
//! comparison with an older build finds lost and delayed messages.

use super::answers::{self, Answer};
use super::call::{Call, Step, StepReader, Verb};
use super::caller::{Caller, Case, History, Rule, locked};
use super::engine::Engine;
use super::generate::Timeline;
use super::{guard, streams};
use crate::{receipts, registry};
use futures_util::future::{BoxFuture, poll_fn};
use groundhog_core::invariants::{Invariant, InvariantSelection, NoPanic, PerBoot};
use groundhog_core::ledger::{Readers, event::Event, mask::EventMask, names::Names};
use groundhog_core::plan::{
    Action, ClockFault, Draft, Entry, FaultKind, Plan, PlanError, When,
    check::ensure,
    keys::{MachineKeys, TIME, TimeKeys},
};
use groundhog_core::program::{Found, Judge, Peer, checkers::ProgramMonitor, event::MessageRoutes, judged};
use groundhog_core::protection::{Protected, Protection, Setup, Vocabulary};
use groundhog_core::protections::RANDOM_CALLS;
use groundhog_core::units::{ActionId, EPOCH_MS, Lane, NodeId};
use groundhog_core::world::{DATA_DIRECTORY, Node, World, network::Frame};
use groundhog_engine::{host::disk::DiskPath, units::WallMs};
use std::any::Any;
use std::collections::{BTreeMap, btree_map};
use std::sync::{Arc, Mutex};

/// The weights follow the number of things that can interact in each engine.
const ENGINES: [(&Engine, u32); 4] =
    [(&streams::ENGINE, 12), (&guard::ENGINE, 3), (&registry::CALLS, 2), (&receipts::CALLS, 4)];

/// A call that makes no progress for this long never ends.
const PATIENCE_US: u64 = 3_600_000_000;

/// The id and the statement of each [`Rule`].
const RULES: [(&str, &str); 6] = [
    ("calls/authentic", "No engine accepts a forged message."),
    (
        "calls/at-most-once",
        "No sequence is issued twice, and no message is acted on twice unless its engine may forget it: after a restart or an \
         eviction if it has no store.",
    ),
    ("calls/ends", "Every call returns and every frame is released, unless the node crashes."),
    (
        "calls/true-refusal",
        "Each refusal has a reason that the node's earlier calls, its clock or a failed disk call confirm.",
    ),
    (
        "calls/reassembly",
        "The result of each chunk, and the victims of each eviction, match a reference model.",
    ),
    (
        "calls/mail-order",
        "A drain pass makes waiting mail stale only in order to admit a larger number of valid mails that are due.",
    ),
];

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
        // An answer is no case of any rule, so one of them counts the coverage for all.
        if RULE == Rule::TrueRefusal as usize
            && let Some(answer) = value.downcast_ref::<Answer>()
        {
            found.reached(answer.point());
        }
    }
}

fn invariants() -> Vec<Box<dyn Invariant>> {
    let no_panic = Box::<PerBoot<NoPanic>>::default();
    vec![
        judged(RuleJudge::<0>),
        judged(RuleJudge::<1>),
        judged(RuleJudge::<2>),
        no_panic,
        judged(RuleJudge::<3>),
        judged(RuleJudge::<4>),
        judged(RuleJudge::<5>),
        registry::model(),
        receipts::model(),
    ]
}

/// Mail waits for a drain and a relayed message for nothing, so each route has a latency of its own.
const CLASSES: [&str; 3] = ["packet", "mail", "relay"];

fn lane_of(step: &Step) -> Lane {
    match (step.with.mail, step.with.for_other_node) {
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

fn engine_opened_by(verb: Verb) -> Option<&'static Engine> {
    ENGINES.into_iter().map(|(engine, _)| engine).find(|engine| engine.opening == verb)
}

/// Peers follow the steps of the node's clock. Otherwise the first step would make all later messages untimely.
fn wall_at(plan: &Plan, stepped_node: NodeId, at_us: u64) -> WallMs {
    let steps = plan.faults.iter().filter_map(|fault| match (&fault.at, &fault.kind) {
        (When::Time { us }, FaultKind::Clock { node, fault: ClockFault::Step { by_ms } }) => {
            (*node == stepped_node && *us <= at_us).then_some(*by_ms)
        }
        _ => None,
    });
    WallMs(steps.fold(EPOCH_MS + at_us / 1_000, u64::saturating_add_signed))
}

/// Validates the actions, and returns the step of each.
fn steps(plan: &Plan) -> Result<Vec<Arc<Step>>, PlanError> {
    ensure(plan.config.fields().is_empty(), "config", "the settings of a node belong in its first action")?;
    let mut readers = BTreeMap::new();
    let mut read = |action: &Action| {
        let Call { verb, .. } = action.act.read().map_err(|error| error.to_string())?;
        let reader = match (readers.entry(action.node), engine_opened_by(verb)) {
            (btree_map::Entry::Vacant(entry), Some(engine)) => entry.insert(StepReader::new(engine)),
            (btree_map::Entry::Occupied(entry), None) => entry.into_mut(),
            _ => return Err("a node opens its engine in its first action, and in no other".to_owned()),
        };
        reader.read(action, wall_at(plan, action.node, action.at_us))
    };
    let located = |action: &Action, problem| PlanError::wrong(format!("action {}", action.id.0), problem);
    plan.actions.iter().map(|action| read(action).map_err(|problem| located(action, problem))).collect()
}

async fn live(node: Node) {
    let (open, history) = node.shared().with(|world| {
        let Run { steps, histories } = world.protection_state();
        (steps.iter().find(|step| step.node == node.id()).cloned(), Arc::clone(&histories[node.id().index()]))
    });
    let Some(open) = open else { return node.ready(None) };
    let caller = Caller::new(Peer { node }, history, /* extra */ None);
    let engine = engine_opened_by(open.verb).expect("the plan is valid");
    let Some(target) = caller.open(engine, &open).await else {
        return caller.peer.exit_and_restart("open-failed");
    };
    caller.peer.ready();
    loop {
        let step = poll_fn(|context| locked(&caller.history).waiting.poll_pop(context.waker())).await;
        caller.start(&target, step);
    }
}

pub struct Calls(Vocabulary);

impl Calls {
    /// It takes the injected bugs of the protections whose engines it calls.
    pub fn new(built_in: &[Protected]) -> Self {
        let invariants = invariants().iter().map(|invariant| *invariant.about()).collect();
        let bugs = built_in.iter().flat_map(|protection| protection.vocabulary().bugs.clone()).collect();
        Self(Vocabulary {
            sections: vec![TimeKeys::SECTION, MachineKeys::SECTION],
            invariants,
            bugs,
            coverage: answers::COVERAGE.to_vec(),
            ..Vocabulary::default()
        })
    }
}

impl Protection for Calls {
    fn id(&self) -> &str {
        RANDOM_CALLS
    }

    fn vocabulary(&self) -> &Vocabulary {
        &self.0
    }

    fn draw(&self, draft: &mut Draft) {
        draft.report_unused(&[TIME.chaos_ms.path], "the random calls decide how long faults last");
        let settle_us = draft.end_us - draft.chaos_us;
        draft.chaos_us = 0;
        for node in (0..draft.scenario.nodes as u16).map(NodeId) {
            let mut dice = draft.dice("calls", node.0.into());
            let Timeline { calls, faults } = Timeline::generate(dice.weighted(&ENGINES), dice, Some(node));
            for (at_us, call) in calls {
                draft.actions.push(Action { id: ActionId(0), at_us, node, act: Entry::of(&call) });
                draft.chaos_us = draft.chaos_us.max(at_us + 1);
            }
            for (at_us, until_us, fault) in faults {
                draft.fault(When::Time { us: at_us }, until_us, fault);
                draft.chaos_us = draft.chaos_us.max(until_us.unwrap_or(at_us) + 1);
            }
        }
        draft.end_us = draft.chaos_us + settle_us;
    }

    fn at_rest_us(&self, plan: &Plan) -> u64 {
        plan.quiesce_us + PATIENCE_US
    }

    fn check(&self, plan: &Plan) -> Result<(), PlanError> {
        steps(plan).map(drop)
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
        let steps = steps(plan)?;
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
        Box::pin(live(node))
    }

    fn act(&self, world: &mut World, index: u32, _ordinal: u32) {
        let node = world.plan.actions[index as usize].node;
        let step = Arc::clone(&world.protection_state::<Run>().steps[index as usize]);
        if matches!(step.verb, Verb::Receive | Verb::Send) {
            for input in step.inputs() {
                world.record(&Event::Intended { message: input.id, node, to: node, lane: lane_of(&step) });
            }
        }
        if !step.verb.opens() {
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
