//! Adapts a [`Program`] to the [`Protection`] trait, through which the simulator calls it.
//!
//! [`protected`] collects the program's keys, invariants and bugs in a `Vocabulary`. `plans` handles what precedes a
//! run, and `transport` what happens in it.

mod invariants;
mod own_keys;
mod plans;
mod sections;

use super::WITHHELD;
use super::attacks;
use super::checkers::ProgramMonitor;
use super::checks::ActedOnce;
use super::event::MessageRoutes;
use super::guarantee::Guarantee;
use super::metrics::ProgramInstrument;
use super::peer::NUMBERS_USED_UP;
use super::plan_fields::PlanFields;
use super::tested_topics::TestedTopics;
use super::transport::{self, Transport};
use super::{Abilities, Judge, Peer, Program, drills, record_damage, settle_time, workload};
use crate::accounts::account;
use crate::invariants::InvariantSelection;
use crate::ledger::names::{AccountOf, Names};
use crate::ledger::{Readers, mask::EventMask};
use crate::metrics::Instrument;
use crate::plan::cycles::{Cycle, Load};
use crate::plan::scenario::{Scenario, merge_sections};
use crate::plan::script::EntryKind;
use crate::plan::{Draft, Entry, Fault, FaultDescription, Plan, PlanError, Section};
use crate::protection::{Detectors, Limit, Protected, Protection, Setup, Vocabulary};
use crate::units::{MessageId, NodeId};
use crate::world::liveness::{FailedRetry, Reason, Symptom};
use crate::world::network::Frame;
use crate::world::{DATA_DIRECTORY, Node, World};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use groundhog_engine::bugs::Bug;
use groundhog_engine::host::disk::DiskPath;
use own_keys::{build_config, named_keys};
use sections::{ScenarioSections, remove_keys_without_effect};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Wraps a [`Program`] as a [`Protection`].
///
/// # Panics
/// If the key of one of its limits is in none of its sections.
pub fn protected<P: Program>(program: P) -> Protected {
    let invariants = invariants::describe_all(&program);
    let ScenarioSections { all: sections, guarantee_keys, has_attacks } =
        ScenarioSections::new(&program, &invariants);
    let counts_topics = has_attacks && invariants.iter().any(|about| about.id == ActedOnce::ID);
    let vocabulary = Vocabulary {
        sections: merge_sections(sections.iter().map(remove_keys_without_effect)),
        // The shrinker edits a plan as JSON, so it must know which fields hold a node or a point in time.
        nodes: &["to", "from", "target", "server", "peer"],
        instants: &["taken_us"],
        usual: &[("count", 1)],
        config: build_config::<P>(|key| key.default),
        // The shrinker may reset the program's own keys to their defaults, but must not reduce them.
        settings: named_keys::<P>().map(|(name, _)| name).collect(),
        bugs: P::BUGS.iter().map(|(bug, _)| *bug).collect(),
        detected_by: Some(detected_by::<P>),
        invariants,
        deviations: P::DEVIATIONS.to_vec(),
        coverage: P::COVERAGE.to_vec(),
    };
    for key in program.limits().iter().filter_map(|limit| limit.key) {
        let is_listed = vocabulary.keys().any(|listed| listed.path == key.path);
        assert!(is_listed, "the limit {} of {} is not a key of its sections", key.path, P::ID);
    }
    ProgramProtection { program: Arc::new(program), vocabulary, guarantee_keys, has_attacks, counts_topics }
        .into()
}

/// Returns a function that maps an account's identifier (its DID) to its node.
fn account_of(plan: &Plan) -> AccountOf {
    let accounts = (0..plan.nodes.len()).map(|node| NodeId(node as u16));
    let accounts: BTreeMap<_, _> = accounts.map(|node| (account(plan.seed, node), node)).collect();
    Box::new(move |did| accounts.get(did).copied())
}

/// The id of the invariant that must detect an injected bug.
fn detected_by<P: Program>(bug: Bug) -> Detectors {
    let known = P::BUGS.iter().find(|(known, _)| *known == bug);
    (known.expect("the bug is in Program::BUGS").1, None)
}

/// Adapts a [`Program`] to the simulator's callbacks. The state of a run is a [`Transport`].
struct ProgramProtection<P> {
    program: Arc<P>,
    /// The keys of `[guarantee]` that the program's invariants read. There may be none.
    guarantee_keys: Section,
    /// Whether its scenarios have the common `[attacks]` section.
    has_attacks: bool,
    /// Whether runs count the topics that reached the program. A pass lists the others as `not tested`, with
    /// advice that needs the keys of `[attacks]` and `[guarantee]`.
    counts_topics: bool,
    vocabulary: Vocabulary,
}

impl<P: Program> Protection for ProgramProtection<P> {
    fn id(&self) -> &str {
        P::ID
    }

    fn vocabulary(&self) -> &Vocabulary {
        &self.vocabulary
    }

    fn entry_kinds(&self) -> Vec<&'static EntryKind> {
        let mut kinds = Vec::from_iter(workload::ENTRY_KINDS.iter());
        if P::PEER_KEY.is_some() {
            kinds.extend(record_damage::ENTRY_KINDS.iter());
        }
        kinds
    }

    fn draw(&self, draft: &mut Draft) {
        self.generate_plan(draft);
    }

    fn at_rest_us(&self, plan: &Plan) -> u64 {
        settle_time::estimate_idle_us(plan, |messages| self.program.work_ms(plan, messages))
    }

    fn longest_lifetime_ms(&self, plan: &Plan) -> Option<u64> {
        self.program.longest_lifetime_ms(plan)
    }

    fn check(&self, plan: &Plan) -> Result<(), PlanError> {
        self.validate_plan(plan)
    }

    fn describe_action(&self, node: NodeId, act: &Entry) -> String {
        plans::describe_action(node, act)
    }

    fn fault_kind_of(&self, act: &Entry) -> Option<&'static str> {
        act.read_cached::<workload::Act>().ok()?.fault_kind()
    }

    fn describe_fault(&self, _plan: &Plan, _fault: &Fault, fields: &Entry) -> FaultDescription {
        record_damage::describe(fields)
    }

    fn begin_fault(&self, world: &mut World, index: usize) -> bool {
        let (lease_key, peer_key) = P::LEASE_KEY.zip(P::PEER_KEY).expect("the plan was validated");
        record_damage::begin(world, index, lease_key, peer_key);
        false
    }

    fn set_up(&self, plan: &Arc<Plan>, selection: &InvariantSelection) -> Result<Setup, PlanError> {
        let invariants = invariants::all(&*self.program, Guarantee::of(plan))
            .into_iter()
            .filter(|invariant| selection.takes(invariant.about().id, invariant.about().kind));
        // An external program starts with no abilities, and declares them at each boot.
        let abilities =
            if plan.protection.is_external() { Abilities::new() } else { self.program.abilities() };
        let program = Arc::clone(&self.program);
        let alter = Box::new(move |packet: &Bytes| program.altered(packet));
        let actions = workload::parse_actions(plan)?;
        let transport = Transport::new(plan, actions, &abilities, alter, self.counts_topics);
        let topics = self.counts_topics.then(|| TestedTopics::new(plan));
        let readers = Readers {
            monitor: Box::new(ProgramMonitor::new(plan, invariants.collect(), topics)),
            // A program has one lane, which reports call "packet".
            names: Names::new(account_of(plan), &["packet"], plan),
            subjects: Box::new(MessageRoutes::default()),
        };
        // Crash sweeps treat every event as a result that the node must still honour after a crash.
        let exposing_events = EventMask::ALL;
        Ok(Setup::new(transport, DiskPath::new(DATA_DIRECTORY), exposing_events, readers))
    }

    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        self.program.conflict(scenario)
    }

    fn limits(&self) -> Vec<Limit> {
        self.program.limits()
    }

    fn cycles(&self, load: &Load<'_>) -> Vec<Cycle> {
        self.program.cycles(load)
    }

    fn retry_time_s(&self, load: &Load<'_>) -> Option<f64> {
        self.program.retry_time_s(load)
    }

    fn excuse(&self, world: &World, retry: &FailedRetry) -> Option<Reason> {
        let refusal = match retry.symptom {
            Symptom::Refused(refusal) => refusal,
            Symptom::Lost(cause) => return (cause == NUMBERS_USED_UP).then_some(Reason::Declared),
        };
        let abilities = &world.protection_state::<Transport>().abilities[retry.node.index()];
        let is_expected = P::EXPECTED_REFUSALS.contains(&refusal) || abilities.expects_refusal(refusal);
        if P::CHECKS_REST {
            // What a built-in program expects must end when something expires.
            self.program.excuse(world, retry, refusal).or(is_expected.then_some(Reason::Temporary))
        } else if is_expected {
            Some(Reason::Declared)
        } else {
            // With a server, a drill checks how soon a replica recovers.
            PlanFields::of(&world.plan).server.map(|_| Reason::Temporary)
        }
    }

    fn refusal_reasons(&self) -> Vec<&'static str> {
        let all = P::EXPECTED_REFUSALS.iter().chain(P::OTHER_REFUSALS).copied();
        all.filter(|reason| *reason != WITHHELD).collect()
    }

    fn instrument(&self, plan: &Plan) -> Option<Box<dyn Instrument>> {
        Some(Box::new(ProgramInstrument { custom: self.program.instrument(plan) }))
    }

    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        // Call `Program::live` only when the future is polled. The world is locked now, so a program that
        // used its `Peer` at once would deadlock.
        let program = Arc::clone(&self.program);
        Box::pin(async move { program.live(Peer { node }).await })
    }

    fn first_due_us(&self, world: &World, index: u32) -> u64 {
        transport::first_due_us(world, index)
    }

    fn act(&self, world: &mut World, index: u32, ordinal: u32) {
        transport::execute_action(world, index, ordinal);
    }

    fn send_probe(&self, world: &mut World, message: MessageId, to: NodeId) {
        transport::send_probe(world, message, to);
    }

    fn due(&self, world: &mut World, timer: u32) {
        if timer >= drills::FIRST_TIMER {
            drills::check(world, timer);
        } else if timer == transport::late_crashes::TIMER {
            transport::late_crashes::advance(world);
        } else if timer == attacks::holds::TIMER {
            attacks::holds::advance(world);
        } else {
            attacks::retries::timer_fired(world, timer);
        }
    }

    fn unfinished(&self, world: &World) -> u64 {
        transport::unfinished_work(world)
    }

    fn has_instant_boots(&self, plan: &Plan) -> bool {
        PlanFields::of(plan).instant_boots
    }

    fn received(&self, world: &mut World, frame: Frame, duplicate: bool) {
        transport::frame_arrived(world, frame, duplicate);
    }

    fn ready(&self, world: &mut World, node: NodeId) {
        transport::node_became_ready(world, node);
    }

    fn died(&self, world: &mut World, node: NodeId) {
        transport::node_crashed(world, node);
    }
}
