//! Presents the external program to the simulator as the protection `exec`.
//!
//! It has two layers. [`Proxy`] is a [`Program`], so it gets the workload, the attacks and the invariants
//! that every program has. [`Supervised`] wraps the result to add what real processes and a shared server
//! need.

mod cost;
mod crash_times;
mod disk_errors;
mod replays;
mod restrictions;
pub(super) mod service;

use crate::boot::sessions;
use crate::boot::sessions::Session;
use crate::boot::with_world;
use crate::command::request_file::{Acted, RequestFile};
use crate::command::{ExternalProgram, settings};
use crate::diagnosis::invariants::{NoExit, NumberOnce};
use crate::diagnosis::lost_retries::judge_lost_retries;
use crate::diagnosis::service_invariants::{Acknowledged, CommittedOnce, InTime, NotLost};
use crate::gate;
use crate::gate::{faults, generate, server};
use crate::node;
use crate::node::http;
use crate::protocol::{NUMBER_BITS, wire};
use crate::work;
use crate::work::WorkFault;
use bytes::Bytes;
use groundhog_core::invariants::InvariantSelection;
use groundhog_core::metrics::Instrument;
use groundhog_core::outcome::Violation;
use groundhog_core::plan::keys::program::{EXEC, ExecKeys, ServerKeys};
use groundhog_core::plan::script::EntryKind;
use groundhog_core::plan::{Draft, Fault, FaultDescription, FaultKind, NodePlan, PlanError, Scenario, When};
use groundhog_core::program::attacks::after_faults;
use groundhog_core::program::plan_fields::{LostReplies, PlanFields};
use groundhog_core::program::prelude::*;
use groundhog_core::program::{
    Abilities, Act, LostRetriesQuery, REFUSES_AFTER_DISK_ERROR, default_invariants, protected,
};
use groundhog_core::protection::{EXTERNAL_ID, Protected, Protection, Setup, Vocabulary};
use groundhog_core::run::LaterCheck;
use groundhog_core::words::round_time;
use groundhog_core::world::liveness::{FailedRetry, Reason};
use groundhog_core::world::network::Frame;
use groundhog_core::world::run_state::Part;
use groundhog_core::world::{Node, World};
use serde_json::{Map, Value};
use std::sync::Arc;

/// The protection `exec`, whose nodes run the [installed](crate::ExternalProgram::install) program.
pub fn protection() -> Protected {
    let inner = protected(Proxy);
    let mut vocabulary = inner.vocabulary().clone();
    vocabulary.sections.push(ServerKeys::SECTION);
    Supervised { inner, vocabulary }.into()
}

/// A [`Program`] that forwards its work to a real process.
struct Proxy;

impl Program for Proxy {
    const ID: &'static str = EXTERNAL_ID;
    const SECTIONS: &'static [Section] = &[ExecKeys::SECTION.before(&EXEC.cpu_us)];
    const OPTIONAL_SECTIONS: &'static [Section] = &[ExecKeys::SECTION.starting_at(&EXEC.cpu_us)];
    const DEVIATIONS: &'static [Deviation] = &[REFUSES_AFTER_DISK_ERROR];

    /// A plan does not depend on the program, so it has every attack. An attack has no effect unless the
    /// program declares the matching ability, such as `authenticates`.
    fn abilities(&self) -> Abilities {
        Abilities::new().authenticates(wire::forged).retries().number_bits(NUMBER_BITS)
    }

    /// Returns the packet with its unsigned field changed, for a replay.
    fn altered(&self, packet: &Bytes) -> Bytes {
        wire::altered(packet)
    }

    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        restrictions::conflict(scenario)
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        match with_world(&peer, |world| PlanFields::of(&world.plan).server) {
            Some(server) if server == peer.id() => Box::pin(server::run(peer)),
            server => Box::pin(node::run(peer, server.is_some())),
        }
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        let mut invariants = default_invariants();
        // The list is ordered by severity. Insert these after its first entry, `program/acted-once`. A reused
        // number also causes refusals, so it must outrank their invariants.
        let own = [
            judged(NumberOnce::default()),
            judged(NotLost),
            judged(Acknowledged::default()),
            judged(InTime::default()),
            judged(NoExit::default()),
        ];
        invariants.splice(1..1, own);
        if ExternalProgram::http().is_some_and(|file| matches!(file.acted, Acted::Command(_))) {
            invariants[0] = judged(CommittedOnce);
        }
        invariants
    }
}

/// Adds what a [`Program`] has no hooks for: replays that are timed to follow crashes, plan restrictions, a
/// server, and stopping processes.
struct Supervised {
    inner: Protected,
    vocabulary: Vocabulary,
}

impl Protection for Supervised {
    fn is_external(&self) -> bool {
        true
    }

    fn work_of(&self, event: &Event<'_>) -> u64 {
        cost::work_of(event)
    }

    fn entry_kinds(&self) -> Vec<&'static EntryKind> {
        self.inner.entry_kinds().into_iter().chain(faults::ENTRY_KINDS.iter()).collect()
    }

    fn draw(&self, draft: &mut Draft) {
        if settings::has_server() {
            generate::add_server(draft);
        }
        service::record_time_limits(draft);
        disk_errors::add_defaults(draft);
        self.inner.draw(draft);
        generate::add_attacks_and_faults(draft);
        let work_faults = service::sample_work_faults(draft);
        disk_errors::adapt(draft);
        replays::generate(draft);
        service::adapt_tampering(draft);
        service::delay_retries(draft);
        service::keep_losses_visible(draft);
        crash_times::spread(draft);
        after_faults::add_late_crashes(draft);
        let timeout = ExternalProgram::http().and_then(RequestFile::timeout);
        after_faults::add_drills(draft, settings::server_count(), timeout);
        if !work_faults.is_empty() {
            after_faults::add_jobs(draft, settings::sample(draft, &EXEC.recent_replays));
        }
        for fault in work_faults {
            draft.fault(When::Time { us: 0 }, None, FaultKind::Own(Entry::of(&fault)));
        }
        let timed_boots: u8 = settings::sample(draft, &EXEC.timed_boots);
        // Unless the scenario gives boots a duration, the load and the faults wait until a node is ready.
        draft.own.change(|fields: &mut PlanFields| fields.instant_boots = timed_boots == 0);
        if settings::sample::<u8>(draft, &EXEC.lost_replies) == 1 && ExternalProgram::http().is_none() {
            // A sender that needs its replies may exit, and only a scenario with crashes expects it to survive that.
            let has_crashes = settings::has_crashes(&draft.scenario);
            let lost_replies =
                if has_crashes { LostReplies::IfAcknowledging } else { LostReplies::IfDeclared };
            draft.own.change(|fields: &mut PlanFields| fields.lost_replies = lost_replies);
        }
        // These keys have become other parts of the plan. In the configuration, a report would name them as part of
        // a failure.
        for name in ["overlaps", "disk_errors", "lost_replies", "sender_ahead_ms"] {
            draft.config.change(|config: &mut Map<String, Value>| _ = config.shift_remove(name));
        }
    }

    fn check(&self, plan: &Plan) -> Result<(), PlanError> {
        // The inner protection knows neither the faults of work nor those of the gate, so it does not get them.
        let without_work_faults = restrictions::check_work_faults(plan)?;
        let without_gate_faults = restrictions::check_server(&without_work_faults)?;
        self.inner.check(without_gate_faults.as_ref().unwrap_or(&without_work_faults))?;
        restrictions::check(plan)
    }

    fn server(&self, plan: &Plan) -> Option<NodeId> {
        PlanFields::of(plan).server
    }

    fn fault_kind_of(&self, act: &Entry) -> Option<&'static str> {
        self.inner.fault_kind_of(act)
    }

    fn describe_fault(&self, plan: &Plan, fault: &Fault, json: &Entry) -> FaultDescription {
        if let Ok(fault) = json.read::<WorkFault>() {
            return fault.describe();
        }
        faults::describe(plan, json).unwrap_or_else(|| self.inner.describe_fault(plan, fault, json))
    }

    fn begin_fault(&self, world: &mut World, index: usize) -> bool {
        if let FaultKind::Own(entry) = &world.plan.faults[index].kind
            && let Ok(fault) = entry.read()
        {
            work::arm(world, index, fault);
            return false;
        }
        faults::begin(world, index);
        // Returning true asks the world to call `end_fault` at the fault's planned end.
        true
    }

    fn end_fault(&self, world: &mut World, index: usize) {
        faults::end(world, index);
    }

    fn act(&self, world: &mut World, action_index: u32, repetition: u32) {
        self.inner.act(world, action_index, repetition);
        if let Ok(Act::Jobs { to, replays }) = world.plan.actions[action_index as usize].act.read()
            && http::file_with_effects().is_some()
        {
            http::jobs::start(world, action_index, to, replays);
        }
        faults::update_stall(world);
    }

    fn due(&self, world: &mut World, timer_number: u32) {
        if !http::handle_timer(world, timer_number) {
            self.inner.due(world, timer_number);
            faults::update_stall(world);
        }
    }

    /// Breaks the connections of a crashed node, and kills its processes.
    fn died(&self, world: &mut World, node: NodeId) {
        self.inner.died(world, node);
        http::record_crash(world, node);
        work::record_crash(world, node);
        if settings::has_server() {
            gate::with_gate(world, |gate| gate.node_crashed(node));
        }
        if let Err(cause) = sessions::of(world, node).with(Session::stop) {
            world.abort(cause);
        }
    }

    /// Counts the effects of a service, and keeps the lost retries for their experiments.
    fn over(&self, world: &mut World) {
        self.inner.over(world);
        http::end_run(world);
        let query = LostRetriesQuery::default();
        world.observe(NodeId(0), &query);
        let retries = query.0.take();
        let check: LaterCheck =
            Box::new(move |plan, stop, outcome| judge_lost_retries(plan, &retries, stop, outcome));
        Part::of(world).with(|later| *later = Some(check));
    }

    fn stop_processes(&self, world: &mut World, violations: &[Violation]) {
        let stop = |node: &NodePlan| sessions::of(world, node.id).with(Session::stop);
        if let Err(cause) = world.plan.nodes.iter().try_for_each(stop) {
            world.abort(cause);
        }
        let refusal = |node: &NodePlan| sessions::of(world, node.id).with(|session| session.refusal());
        if let Some(Violation { invariant, .. }) = violations.first()
            && let Some(refusal) = world.plan.nodes.iter().find_map(refusal)
        {
            world.abort(format!("{refusal}. That may be why the run violated {invariant}"));
        }
    }

    fn unfinished(&self, world: &World) -> u64 {
        self.inner.unfinished(world) + http::unfinished_work(world) + node::replies::unfinished_work(world)
    }

    fn set_up(&self, plan: &Arc<Plan>, invariants: &InvariantSelection) -> Result<Setup, PlanError> {
        self.inner.set_up(plan, invariants)
    }

    fn id(&self) -> &str {
        self.inner.id()
    }

    fn vocabulary(&self) -> &Vocabulary {
        &self.vocabulary
    }

    /// Describes an action for reports. For an attack, adds the ability that the program must declare.
    fn describe_action(&self, node: NodeId, act: &Entry) -> String {
        let description = self.inner.describe_action(node, act);
        let declaration = match act.read::<Act>() {
            Ok(Act::Retry { to, after_us }) if service::is_acknowledged() => {
                let loss = format!("the next acknowledgement of a message from {node} to {to} is lost");
                if !http::provider::is_late(after_us) {
                    return loss;
                }
                return format!("{loss}, and the sender retries {} later", round_time(after_us));
            }
            // The request file has made these declarations.
            Ok(Act::Race { .. }) if ExternalProgram::http().is_some() => return description,
            Ok(Act::Forge { .. }) if ExternalProgram::http().is_some_and(RequestFile::is_signed) => {
                return description;
            }
            Ok(Act::Forge { .. }) => "authenticates",
            Ok(Act::Retry { .. }) => "retries",
            Ok(Act::Race { to, target, .. }) if to == target => "concurrent",
            Ok(Act::NumberGaps { .. }) => "number_bits",
            Ok(Act::Stall { server_index, .. }) => {
                let name = ExternalProgram::server_name(server_index);
                return description
                    + &name.map(|name| format!(" (the server is {name})")).unwrap_or_default();
            }
            _ => return description,
        };
        format!("only if the program declares {declaration}: {description}")
    }

    // The remaining methods only delegate.

    fn at_rest_us(&self, plan: &Plan) -> u64 {
        self.inner.at_rest_us(plan)
    }

    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        self.inner.conflict(scenario)
    }

    fn instrument(&self, plan: &Plan) -> Option<Box<dyn Instrument>> {
        self.inner.instrument(plan)
    }

    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        self.inner.live(node)
    }

    fn send_probe(&self, world: &mut World, message: MessageId, to: NodeId) {
        // A second run of real processes would not measure the same recovery, so they get only retries.
        if world.liveness.is_in_aftermath() {
            self.inner.send_probe(world, message, to);
        }
    }

    fn excuse(&self, world: &World, retry: &FailedRetry) -> Option<Reason> {
        self.inner.excuse(world, retry)
    }

    fn first_due_us(&self, world: &World, action_index: u32) -> u64 {
        self.inner.first_due_us(world, action_index)
    }

    fn has_instant_boots(&self, plan: &Plan) -> bool {
        self.inner.has_instant_boots(plan)
    }

    fn ready(&self, world: &mut World, node: NodeId) {
        self.inner.ready(world, node);
    }

    fn received(&self, world: &mut World, frame: Frame, duplicate: bool) {
        self.inner.received(world, frame, duplicate);
    }
}
