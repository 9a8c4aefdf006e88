//! Generates a plan from a scenario and a seed.
//!
//! [`generate`] creates a [`Draft`]. The protection adds its configuration, workload and faults, and then the
//! clocks and machines are added. Generation uses only integers, so that rounding cannot differ between
//! platforms. Each part samples from its own random stream (a [`Dice`]), so that adding a part does not
//! change the others.
//!
//! A run has a period with faults, followed by one without. The draft calls the end of the first `chaos_us`,
//! and the plan calls it `quiesce_us`.
//!
//! The same scenario and seed give the same plan in any process. Everything that a plan refers to exists,
//! every fault ends by `quiesce_us`, and no two clocks differ by more than a tolerance that it sets. If a setting
//! cannot be applied as the scenario requests, the plan records the adjustment.

pub mod adjust;
pub mod clocks;
mod crash_times;
pub mod crashes;
mod disk_model;
pub mod disks;
mod draft;
pub mod links;
pub mod machines;
mod network;
mod stalls;
mod work_limit;

pub use draft::{Draft, Hub, Span};
pub use stalls::LaneBurst;

use super::check::MAX_RUN_US;
use super::crash_model::CrashModel;
use super::ending::Ending;
use super::script::DraftScript;
use super::swarm::{self, Levels};
use super::{Action, Dice, Entry, Fault, Plan, PlanError, Scenario, When};
use crate::plan::{keys, traffic};
use crate::sorted::SharedSort;
use crate::units::{ActionId, NodeId};
use std::sync::{Mutex, PoisonError};
use work_limit::WorkLimit;

impl Draft {
    /// Adds crashes, disk faults and link faults. They target existing links, traffic and hubs, so generate
    /// those first.
    #[doc(hidden)]
    pub fn draw_faults(&mut self) {
        self.check_hubs(keys::SHARED);
        crashes::add_faults(self);
        disks::add_faults(self);
        network::add_faults(self);
        stalls::add_faults(self);
    }
}

/// Generates the plan for one seed.
///
/// # Panics
/// If a key is out of range, or the scenario has fewer than 2 or more than 10,000 nodes.
pub fn generate(scenario: &Scenario, seed: u64) -> Plan {
    generate_with_levels(scenario, seed, |_| Levels::default())
}

/// Like [`generate`], but first sets each kind of fault to off, light or heavy at random.
///
/// # Panics
/// As [`generate`].
pub fn generate_swarm(scenario: &Scenario, seed: u64) -> Plan {
    generate_with_levels(scenario, seed, |scenario| swarm::levels(scenario, seed))
}

/// Like [`generate`], but returns `None` as soon as that has taken more than `max_steps`. Each action or fault
/// takes a few steps.
///
/// # Panics
/// As [`generate`].
pub fn generate_within(scenario: &Scenario, seed: u64, max_steps: u64) -> Option<Plan> {
    WorkLimit::enforce(max_steps, |limit| generate_with_limit(scenario, seed, |_| Levels::default(), limit))
        .ok()
}

/// Generates and validates a plan, with or without swarm testing. A plan with too many actions or faults is
/// rejected as soon as it reaches the limit, before it can use up the memory.
///
/// # Errors
/// As [`Plan::check`].
///
/// # Panics
/// As [`generate`].
pub fn generate_checked(scenario: &Scenario, seed: u64, with_swarm: bool) -> Result<Plan, PlanError> {
    let levels =
        |scenario: &Scenario| if with_swarm { swarm::levels(scenario, seed) } else { Levels::default() };
    let plan = WorkLimit::enforce(u64::MAX, |limit| generate_with_limit(scenario, seed, levels, limit))?;
    plan.check().map(|()| plan)
}

/// Generates a plan with the given swarm levels, which set each kind of fault to off, light or heavy.
/// `levels` receives the scenario after the protection has adapted it to the seed.
pub fn generate_with_levels(
    scenario: &Scenario,
    seed: u64,
    levels: impl FnOnce(&Scenario) -> Levels,
) -> Plan {
    generate_with_limit(scenario, seed, levels, WorkLimit::none())
}

fn generate_with_limit(
    scenario: &Scenario,
    seed: u64,
    levels: impl FnOnce(&Scenario) -> Levels,
    work_limit: WorkLimit,
) -> Plan {
    assert!((2..=super::MAX_NODES as u32).contains(&scenario.nodes), "{} nodes", scenario.nodes);
    let plan = generate_avoiding(scenario, seed, levels, work_limit, Vec::new());
    // The seed picks the receiver, and may pick a node that the script sets against it. Only a seed for which
    // that is invalid picks again, so that the others keep their plans.
    let opponents = scenario.script.numbered_beside_receiver();
    let is_receiver = |node: &NodeId| traffic::receiver(&plan) == Some(*node);
    if opponents.iter().any(is_receiver) && plan.invalid_entry().is_some() {
        return generate_avoiding(scenario, seed, |_| plan.swarm, WorkLimit::none(), opponents);
    }
    plan
}

fn generate_avoiding(
    scenario: &Scenario,
    seed: u64,
    levels: impl FnOnce(&Scenario) -> Levels,
    work_limit: WorkLimit,
    avoided_hubs: Vec<NodeId>,
) -> Plan {
    let protection = scenario.protection;
    // The protection may replace some keys for this seed.
    let adapted = protection.scenario(scenario, seed);
    let mut draft = empty_draft(adapted, seed, levels);
    draft.work_limit = work_limit;
    draft.avoided_hubs = avoided_hubs;
    draft.report_replaced_keys(scenario);
    draft.fit_script();
    // If `time.fit_faults` is set, lengthen the run for faults that would otherwise be cut short.
    draft.apply_fit_faults_key();
    // The protection adds its configuration, links, actions and faults.
    protection.draw(&mut draft);
    finish(draft)
}

/// A draft that has only its length and its swarm levels.
fn empty_draft(scenario: Scenario, seed: u64, levels: impl FnOnce(&Scenario) -> Levels) -> Draft {
    let mut dice = Dice::new(seed, "time", 0);
    let chaos_us = scenario.roll::<u64>(&keys::TIME.chaos_ms, &mut dice) * 1_000;
    Draft {
        seed,
        chaos_us,
        end_us: chaos_us + scenario.roll::<u64>(&keys::TIME.settle_ms, &mut dice) * 1_000,
        levels: levels(&scenario),
        script: DraftScript::new(&scenario),
        scenario,
        config: Entry::default(),
        own: Entry::default(),
        links: Vec::new(),
        hubs: Vec::new(),
        near: Vec::new(),
        busy: Vec::new(),
        lane_bursts: Vec::new(),
        more: Vec::new(),
        actions: Vec::new(),
        faults: Vec::new(),
        uses_down_time: false,
        adjustments: Mutex::default(),
        steady: None,
        log: Vec::new(),
        avoided_hubs: Vec::new(),
        server: None,
        skewed_sender: None,
        restart_margin_us: None,
        work_limit: WorkLimit::none(),
    }
}

/// Generates the parts that are the same for every protection, and turns the draft into a plan.
fn finish(mut draft: Draft) -> Plan {
    draft.finish_script();
    let mut nodes = clocks::generate_nodes(&mut draft);
    draft.set_scripted_clocks(&mut nodes);
    if draft.scenario.records_roles {
        nodes.iter_mut().zip(draft.role_of_each_node()).for_each(|(node, role)| node.role = role);
    }
    let profile = machines::sample_profile(&draft, &draft.scenario);
    let disk_model = disk_model::sample(&draft, &draft.scenario);
    let processor_model = disk_model::sample_processor(&draft, &draft.scenario);
    let group_machines = machines::sample_groups(&draft);
    crash_times::sample(&mut draft);
    let crashes = CrashModel { recent_replays: crashes::recent_replays(&draft), ..CrashModel::default() };
    let ending = Ending::sample(&draft);
    report_unused_keys(&draft);
    let adjustments = draft.adjustments.into_inner().unwrap_or_else(PoisonError::into_inner);

    let Draft { scenario, seed, levels, mut actions, mut faults, .. } = draft;
    actions.order_by_key(|action| (action.at_us, action.node));
    let script = draft.script.into_traces(&actions);
    number_actions(&mut actions);
    sort_faults(&mut faults);
    // Swarm testing can multiply the faults, so the ceilings of tolerated deviations scale with it.
    let scale_ceiling =
        |(id, ceiling): (&String, &u64)| (id.clone(), swarm::scale_ceiling(&scenario, &levels, *ceiling));
    let mut plan = Plan {
        seed,
        schedule_seed: Dice::new(seed, "schedule", 0).bits(),
        crypto: Dice::new(seed, "crypto", 0).weighted(&scenario.crypto),
        config: draft.config,
        nodes,
        links: draft.links,
        actions,
        faults,
        quiesce_us: draft.chaos_us,
        end_us: draft.end_us,
        deviations: scenario.deviations.iter().map(scale_ceiling).collect(),
        swarm: levels,
        own: draft.own,
        disk_model,
        processor_model,
        group_machines,
        crashes,
        ending,
        adjusted: adjustments,
        script,
        flows: scenario.flows.iter().map(|flow| flow.name.to_owned()).collect(),
        log: draft.log,
        ..Plan::new(&scenario.name, scenario.protection, profile)
    };
    plan.renumber_faults();
    // Lengthen the run if the nodes may still be working at its end.
    let work_finished_us = plan.protection.at_rest_us(&plan);
    plan.end_us = plan.end_us.max(work_finished_us).min(MAX_RUN_US);
    plan
}

fn report_unused_keys(draft: &Draft) {
    draft.check_kind_dependencies();
    draft.report_unused_series_keys();
    draft.check_dependencies(keys::SHARED);
    crashes::report_unused_keys(draft);
}

fn number_actions(actions: &mut [Action]) {
    for (action, index) in actions.iter_mut().zip(0..) {
        action.id = ActionId(index);
    }
}

/// Sorts faults by their start. A fault that waits for something other than a time sorts as if it began at 0.
fn sort_faults(faults: &mut [Fault]) {
    faults.order_by_key(|fault| if let When::Time { us } = fault.at { us } else { 0 });
}
