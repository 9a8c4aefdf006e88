//! Generates a plan from a scenario and a seed. It uses only integers, and each part has its own random
//! stream.
//!
//! The same scenario and seed give the same plan in any process. Everything that a plan refers to exists,
//! every fault ends by `quiesce_us`, and no two clocks differ by more than a declared tolerance. If a
//! setting cannot be applied as the scenario requests, the plan records the adjustment.
//!
//! [`generate`] creates a [`Draft`], lets the protection add its configuration, workload and faults, and then
//! adds the clocks and machines. The *fault period* is the first `time.chaos_ms` of the run. A [`Dice`] is a
//! random stream, named by a *purpose* string and an index.
//!
//! A *burst* is an action that sends a series of messages. In a scenario with steady traffic, each fault and
//! burst is *aimed*: its time and target are chosen in advance, so that it affects the measured traffic.
//!
//! *Swarm testing* varies the mix of faults between seeds. It gives each kind of fault a random *level*: off,
//! light or heavy.

pub(crate) mod adjust;
pub mod clocks;
pub(crate) mod crash_replays;
mod crash_times;
pub mod crashes;
pub(crate) mod dependencies;
pub(crate) mod disk_model;
pub mod disks;
pub mod links;
pub mod machines;

use super::check::MAX_RUN_US;
use super::crash_model::{CrashModel, Trigger};
use super::series::Steady;
use super::swarm::{self, Intensity, Levels};
use super::{Action, Adjustment, Dice, Entry, Fault, FaultKind, Key, LinkPlan, Plan, Scenario, When};
use crate::units::{ActionId, FaultId, NodeId};
use std::sync::{Mutex, PoisonError};

crate::section! {
    /// The length of a run in simulated time.
    TIME Time time {
        /// Length of the period with faults, in milliseconds.
        chaos_ms = 2_000, 1..=604_800_000;
        /// Length of the fault-free period at the end of the run, in milliseconds.
        settle_ms = 5_000, 100..=604_800_000;
    }
}

/// The share of node faults that strike the shared server, if there is one.
const AT_SERVER_PER_MILLE: u64 = 750;

/// The share of the other node faults that strike a hub.
const AT_HUB_PER_MILLE: u64 = 700;

/// The index of the random stream from which a count is sampled. The counted items have the same purpose and
/// use the indices from 0, so this one cannot collide with them.
const COUNT_STREAM_INDEX: u64 = u64::MAX;

/// A plan under construction, with the state that its generators share.
#[derive(Debug)]
pub struct Draft {
    /// The scenario to sample.
    pub scenario: Scenario,
    /// The seed of all random streams.
    pub seed: u64,
    /// The end of the fault period.
    pub chaos_us: u64,
    /// The earliest end of the run.
    pub end_us: u64,
    /// The protection's limits.
    pub config: Entry,
    /// The protection's other fields of the plan.
    pub own: Entry,
    /// The links, sorted by their ends.
    pub links: Vec<LinkPlan>,
    /// The nodes that many others talk to.
    pub hubs: Vec<Hub>,
    /// Pairs of nodes that can connect without a listed link.
    pub near: Vec<(NodeId, NodeId)>,
    /// The sender of each burst. Faults affect these nodes more often than others.
    pub busy: Vec<NodeId>,
    /// The nodes that are added beyond the scenario's number, such as a shared server or a second runtime of
    /// one account. Each entry names the node whose cores and clock the added node copies. An added node that
    /// copies nothing has its own id here.
    pub more: Vec<NodeId>,
    /// The actions. They get their ids at the end, in order of time.
    pub actions: Vec<Action>,
    pub(crate) faults: Vec<Fault>,
    /// The swarm level of each kind of fault. Empty without swarm testing.
    levels: Levels,
    /// Whether `crashes.down_us` has been applied to anything.
    pub(crate) uses_down_time: bool,
    /// The settings that were changed or left unused. Behind a lock because values are sampled through shared
    /// references.
    adjustments: Mutex<Vec<Adjustment>>,
    /// The triggers of the crashes in `faults`.
    pub(crate) triggers: Vec<Trigger>,
    /// The steady traffic, if the scenario has any. Faults and bursts are aimed at it.
    pub(crate) steady: Option<Steady>,
    /// The node that runs a database server for all others, if there is one.
    pub(crate) server: Option<NodeId>,
    /// The time at the end of the fault period that is reserved for the last crashed node to restart. It is
    /// set only with `time.fit_faults`, which lengthens the fault period so that no fault is cut short.
    pub(super) restart_margin_us: Option<u64>,
}

/// A node that many others talk to.
#[derive(Debug)]
pub struct Hub {
    /// The hub's node.
    pub node: NodeId,
    /// The nodes that it talks to, all linked to it.
    pub spokes: Vec<NodeId>,
    /// The times at which many of its bursts start together, in order.
    pub waves_us: Vec<u64>,
    /// The random stream for further choices about this hub.
    pub dice: Dice,
}

/// The period of a fault.
#[derive(Clone, Copy, Debug)]
pub struct Span {
    /// Its start.
    pub from_us: u64,
    /// Its end.
    pub until_us: u64,
}

impl Draft {
    /// The random stream for one purpose. `index` distinguishes streams of the same purpose.
    pub fn dice(&self, purpose: &str, index: u64) -> Dice {
        Dice::new(self.seed, purpose, index)
    }

    /// Samples a key.
    pub fn roll<T: TryFrom<i64>>(&self, key: &Key, dice: &mut Dice) -> T {
        self.scenario.roll(key, dice)
    }

    /// Returns `true` with the probability that the key specifies, per 1,000.
    pub fn chance(&self, key: &Key, dice: &mut Dice) -> bool {
        let per_mille = self.roll(key, dice);
        dice.per_mille(per_mille)
    }

    /// Samples a count, scaled to the number of nodes and, for a rate, to the length of the run.
    pub fn count(&self, key: &Key, purpose: &str) -> u64 {
        let sampled = self.roll(key, &mut self.dice(purpose, COUNT_STREAM_INDEX));
        let scaled_to_nodes = self.scale_to_nodes(key, sampled);
        self.count_per_run(key, scaled_to_nodes)
    }

    /// Returns `count` random streams for one purpose.
    pub fn each(&self, count: u64, purpose: &str) -> Vec<Dice> {
        (0..count).map(|index| self.dice(purpose, index)).collect()
    }

    /// The swarm intensity, in this seed, of the kind of fault that a key controls.
    pub fn intensity(&self, key: &Key) -> Intensity {
        Intensity::for_key(&self.levels, key)
    }

    /// The number of faults of one kind in this seed, after swarm scaling.
    pub fn faults_of(&self, key: &Key, purpose: &str) -> u64 {
        self.intensity(key).count(self.count(key, purpose))
    }

    /// One random stream for each of this seed's faults of one kind. Unlike those of `each`, the streams are
    /// aimed if the scenario has steady traffic, and a fault that strikes several places gets one for each.
    pub fn each_fault(&self, key: &Key, purpose: &str) -> Vec<Dice> {
        self.occurrence_streams(key, self.faults_of(key, purpose), purpose)
    }

    /// Adds a fault. Faults get their final ids at the end, in order of start.
    pub fn fault(&mut self, at: When, until_us: Option<u64>, kind: FaultKind) {
        let id = FaultId(u32::try_from(self.faults.len()).expect("a plan holds fewer than 2^32 faults"));
        self.faults.push(Fault { id, at, until_us, kind });
    }

    /// Adds a fault that lasts for `span`.
    pub fn fault_within(&mut self, span: Span, kind: FaultKind) {
        self.fault(When::Time { us: span.from_us }, Some(span.until_us), kind);
    }

    /// A span of about `duration_ms` that starts at a random or aimed time within the fault period.
    pub fn span(&self, dice: &mut Dice, duration_ms: u64) -> Span {
        let from_us = self.start_us(dice, self.fault_start_bound_us(), duration_ms.saturating_mul(1_000));
        self.span_from(from_us, duration_ms)
    }

    /// A fault with a random start begins before this time, which is 90 % into the fault period.
    fn fault_start_bound_us(&self) -> u64 {
        self.chaos_us * 9 / 10 + 1
    }

    /// The start of a fault or burst: the time that it is aimed at under steady traffic, or else a random
    /// time before `bound_us`.
    pub(crate) fn start_us(&self, dice: &mut Dice, bound_us: u64, duration_us: u64) -> u64 {
        if let Some(aim) = dice.aim {
            return aim.at_us;
        }
        if !self.fits_faults() {
            return dice.below(bound_us);
        }
        // The horizon is the end of the fault period, less the margin for the last restart.
        let fitting_bound_us = self.fault_horizon_us().saturating_sub(duration_us).max(1);
        dice.below(bound_us.min(fitting_bound_us))
    }

    /// Whether `time.fit_faults` is in effect, so that a fault must start early enough to last its full
    /// duration.
    fn fits_faults(&self) -> bool {
        self.restart_margin_us.is_some()
    }

    /// A span of about `duration_ms` from `from_us`, moved or shortened to fit into the fault period.
    pub fn span_from(&self, from_us: u64, duration_ms: u64) -> Span {
        let duration_us = duration_ms.saturating_mul(1_000);
        let mut from_us = from_us.min(self.chaos_us - 1);
        if self.fits_faults() {
            let latest_start_us = self.fault_horizon_us().saturating_sub(duration_us.max(1));
            from_us = from_us.min(latest_start_us);
        }
        let until_us = from_us.saturating_add(duration_us).clamp(from_us + 1, self.chaos_us);
        Span { from_us, until_us }
    }

    /// Picks a node that has traffic. An aimed fault gets its target. Any other usually gets the server if
    /// there is one, and otherwise a hub.
    pub fn busy_node(&self, dice: &mut Dice) -> NodeId {
        if let Some(node) = dice.aim.and_then(|aim| aim.node) {
            return node;
        }
        if let Some(server) = self.server
            && dice.per_mille(AT_SERVER_PER_MILLE)
        {
            return server;
        }
        if dice.per_mille(AT_HUB_PER_MILLE)
            && let Some(hub) = dice.pick(&self.hubs)
        {
            return hub.node;
        }
        let busy = dice.pick(&self.busy).copied();
        busy.unwrap_or_else(|| NodeId(dice.below(u64::from(self.scenario.nodes)) as u16))
    }

    /// Adds crashes, disk faults and link faults. They target existing links and traffic, so generate those
    /// first.
    pub fn draw_faults(&mut self) {
        if self.hubs.is_empty() {
            // The keys in `AT_HUBS` have no effect without a hub. `ADD_HUBS` is the advice for the user.
            self.report_unused(dependencies::AT_HUBS, dependencies::ADD_HUBS);
        }
        crashes::add_faults(self);
        disks::add_faults(self);
        links::add_faults(self);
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

/// Generates a plan with the given swarm levels. `levels` receives the scenario after the protection has
/// adapted it to the seed.
pub(crate) fn generate_with_levels(
    scenario: &Scenario,
    seed: u64,
    levels: impl FnOnce(&Scenario) -> Levels,
) -> Plan {
    assert!((2..=super::MAX_NODES as u32).contains(&scenario.nodes), "{} nodes", scenario.nodes);
    let protection = scenario.protection;
    // The protection may replace some keys for this seed. Keep the original to report the differences.
    let requested = scenario;
    let scenario = protection.scenario(scenario, seed);
    let mut dice = Dice::new(seed, "time", 0);
    let chaos_us = scenario.roll::<u64>(&TIME.chaos_ms, &mut dice) * 1_000;
    let mut draft = Draft {
        seed,
        chaos_us,
        end_us: chaos_us + scenario.roll::<u64>(&TIME.settle_ms, &mut dice) * 1_000,
        levels: levels(&scenario),
        scenario,
        config: Entry::default(),
        own: Entry::default(),
        links: Vec::new(),
        hubs: Vec::new(),
        near: Vec::new(),
        busy: Vec::new(),
        more: Vec::new(),
        actions: Vec::new(),
        faults: Vec::new(),
        uses_down_time: false,
        adjustments: Mutex::default(),
        triggers: Vec::new(),
        steady: None,
        server: None,
        restart_margin_us: None,
    };
    draft.report_replaced_keys(requested);
    // With `time.fit_faults`, this lengthens the fault period to hold the longest fault.
    draft.fit_faults();
    // The protection adds its configuration, links, actions and faults.
    protection.draw(&mut draft);
    finish(draft)
}

/// Generates the parts that are the same for every protection, and turns the draft into a plan.
fn finish(mut draft: Draft) -> Plan {
    let nodes = clocks::generate_nodes(&mut draft);
    let profile = machines::sample_profile(&draft);
    // The released `Plan` cannot gain fields, so the disk model, the crash rules and the adjustments are
    // stored in `own`.
    draft.own.disk_model = disk_model::sample(&draft).map(Into::into);
    crash_times::sample(&mut draft);
    let triggers = std::mem::take(&mut draft.triggers);
    draft.own.crash_model = Some(CrashModel::current(crashes::recent_replays(&draft), triggers).into());

    // Report the keys that had no effect.
    draft.check_kind_dependencies();
    draft.check_series_keys();
    draft.check_dependencies(dependencies::DEPENDENCIES);
    crashes::check_down_time(&draft);
    draft.own.adjustments = draft.adjustments.into_inner().unwrap_or_else(PoisonError::into_inner).into();

    // Number the actions and sort the faults in order of time. A fault that waits for something other than
    // a time sorts as if it began at 0.
    let Draft { scenario, seed, levels, mut actions, mut faults, .. } = draft;
    actions.sort_by_key(|action| (action.at_us, action.node));
    for (action, index) in actions.iter_mut().zip(0..) {
        action.id = ActionId(index);
    }
    faults.sort_by_key(|fault| if let When::Time { us } = fault.at { us } else { 0 });
    // Swarm testing can multiply the faults, so the limits on tolerated deviations scale with it.
    let scale_ceiling =
        |(id, ceiling): (&String, &u64)| (id.clone(), swarm::scale_ceiling(&scenario, &levels, *ceiling));
    let mut plan = Plan {
        format: super::FORMAT,
        groundhog: env!("CARGO_PKG_VERSION").to_owned(),
        scenario: scenario.name.clone(),
        seed,
        schedule_seed: Dice::new(seed, "schedule", 0).bits(),
        bugs: Vec::new(),
        crypto: Dice::new(seed, "crypto", 0).weighted(&scenario.crypto),
        profile,
        protection: scenario.protection,
        shows: None,
        regression: None,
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
    };
    plan.renumber_faults();
    // Lengthen the run if the nodes may still be working at its end.
    let work_finished_us = plan.protection.at_rest_us(&plan);
    plan.end_us = plan.end_us.max(work_finished_us).min(MAX_RUN_US);
    plan
}
