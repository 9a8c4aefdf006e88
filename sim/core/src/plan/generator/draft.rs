//! The plan under construction, and the methods with which generators sample counts, times and nodes for it.
//!
//! Every random choice comes from a `Dice`: a stream of random numbers that is determined by the seed, a
//! *purpose* string and an index. In this file, *stream* always means such a random stream. Each fault has
//! its own, so adding one kind of fault does not change the others.
//!
//! The *fault period* is the first `chaos_us` of the run. The rest is the *settling time*, in which the nodes
//! must recover. A *burst* is an action that sends a series of messages.
//!
//! In a scenario with steady traffic, each fault and burst is *aimed*: its time and target are chosen in
//! advance, so that it affects the measured traffic, and are stored in its stream as `dice.aim`.

use super::adjust::Effect;
use super::stalls::LaneBurst;
use super::work_limit::WorkLimit;
use crate::plan::keys::TIME;
use crate::plan::script::DraftScript;
use crate::plan::series::{Series, Steady};
use crate::plan::swarm::{Intensity, Levels};
use crate::plan::traffic;
use crate::plan::{Action, Adjustment, Dice, Entry, Fault, FaultKind, Key, LinkPlan, Scenario, When};
use crate::units::{FaultId, NodeId};
use std::sync::Mutex;

/// The share of node faults that strike the shared server, if there is one.
const AT_SERVER_PER_MILLE: u64 = 750;

/// The share of the other node faults that strike a hub.
const AT_HUB_PER_MILLE: u64 = 700;

/// The index of the random stream from which a count is sampled. The counted items have the same purpose and
/// use the indices from 0, so this one cannot collide with them.
const COUNT_STREAM_INDEX: u64 = u64::MAX;

/// A plan under construction, with the state that its generators share.
#[derive(Debug)]
#[doc(hidden)]
pub struct Draft {
    /// The scenario to sample.
    pub scenario: Scenario,
    /// The seed of all random streams.
    pub seed: u64,
    /// The end of the fault period.
    pub chaos_us: u64,
    /// The earliest end of the run.
    pub end_us: u64,
    /// The protection's limits, as a JSON object that only the protection interprets.
    pub config: Entry,
    /// Any further fields that the protection adds to the plan, also as a JSON object.
    pub own: Entry,
    /// The links, sorted by their ends.
    pub links: Vec<LinkPlan>,
    /// The nodes that many others talk to.
    pub hubs: Vec<Hub>,
    /// Pairs of nodes that connect on demand, as in a ring. Link faults choose among these pairs if the plan
    /// lists no links.
    pub near: Vec<(NodeId, NodeId)>,
    /// The sender of each burst. Faults affect these nodes more often than others.
    pub busy: Vec<NodeId>,
    /// The bursts that stalls can be aimed at, besides those in `actions`.
    #[doc(hidden)]
    pub lane_bursts: Vec<LaneBurst>,
    /// The nodes that are added beyond the scenario's number, such as a shared server or a second process
    /// under one account. Entry `i` describes node `scenario.nodes + i`. If that node copies the cores and
    /// clock of another, the entry is the other's id. Otherwise it is the node's own id.
    pub more: Vec<NodeId>,
    /// The actions. They get their ids at the end, in order of time.
    pub actions: Vec<Action>,
    #[doc(hidden)]
    pub faults: Vec<Fault>,
    /// The swarm level of each kind of fault. Empty without swarm testing.
    pub(super) levels: Levels,
    /// Whether `crashes.down_us` has been applied to anything. If not, the key may be reported as unused.
    #[doc(hidden)]
    pub uses_down_time: bool,
    /// The settings that were changed or left unused. Behind a lock because values are sampled through shared
    /// references.
    pub(super) adjustments: Mutex<Vec<Adjustment>>,
    /// The steady traffic, if the scenario has any. Faults and bursts are aimed at it.
    #[doc(hidden)]
    pub steady: Option<Steady>,
    /// The messages of `traffic.log`.
    pub(crate) log: Vec<traffic::LoggedFlow>,
    /// The nodes that become hubs only if no other is left.
    pub(super) avoided_hubs: Vec<NodeId>,
    /// The node that runs a database server for all others, if there is one.
    #[doc(hidden)]
    pub server: Option<NodeId>,
    /// The sender whose packets test a horizon. Its clock is set ahead or behind, within the tolerance.
    pub(crate) skewed_sender: Option<NodeId>,
    /// The time at the end of the fault period that is reserved for the last crashed node to restart. It is
    /// set only with `time.fit_faults`, which lengthens the fault period so that no fault is cut short.
    pub(in crate::plan) restart_margin_us: Option<u64>,
    #[doc(hidden)]
    pub work_limit: WorkLimit,
    #[doc(hidden)]
    pub script: DraftScript,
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
#[doc(hidden)]
pub struct Span {
    /// Its start.
    pub from_us: u64,
    /// Its end.
    pub until_us: u64,
}

impl Draft {
    /// The random stream for one purpose. `index` distinguishes streams of the same purpose.
    pub fn dice(&self, purpose: &str, index: u64) -> Dice {
        self.work_limit.spend(1);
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
        let count = self.count_per_run(key, scaled_to_nodes);
        self.work_limit.spend(count);
        count
    }

    /// Returns `count` random streams for one purpose.
    #[doc(hidden)]
    pub fn random_streams(&self, count: u64, purpose: &str) -> Vec<Dice> {
        self.work_limit.check_occurrences(count);
        (0..count).map(|index| self.dice(purpose, index)).collect()
    }

    /// The swarm intensity, in this seed, of the kind of fault that a key controls.
    #[doc(hidden)]
    pub fn intensity(&self, key: &Key) -> Intensity {
        Intensity::for_key(&self.levels, key)
    }

    /// The number of faults of one kind in this seed, after swarm scaling.
    #[doc(hidden)]
    pub fn fault_count(&self, key: &Key, purpose: &str) -> u64 {
        self.intensity(key).count(self.count(key, purpose))
    }

    /// One random stream for each of this seed's faults of one kind. Unlike those of `random_streams`, the
    /// streams are aimed if the scenario has steady traffic, and a fault that strikes several places gets one
    /// for each.
    pub fn each_fault(&self, key: &Key, purpose: &str) -> Vec<Dice> {
        self.occurrence_streams(key, self.fault_count(key, purpose), purpose)
    }

    /// Adds a fault. Faults get their final ids at the end, in order of start.
    pub fn fault(&mut self, at: When, until_us: Option<u64>, kind: FaultKind) {
        let id = FaultId(u32::try_from(self.faults.len()).expect("a plan holds fewer than 2^32 faults"));
        self.faults.push(Fault::new(id, at, kind, until_us));
        self.work_limit.check_faults(self.faults.len());
    }

    /// Adds a fault that lasts for `span`.
    #[doc(hidden)]
    pub fn fault_within(&mut self, span: Span, kind: FaultKind) {
        self.fault(When::Time { us: span.from_us }, Some(span.until_us), kind);
    }

    /// A span that starts at a random or aimed time. It lasts `duration_ms`, unless the fault period ends
    /// first.
    pub fn span(&self, dice: &mut Dice, duration_ms: u64) -> Span {
        let from_us = self.start_us(dice, self.fault_start_bound_us(), duration_ms.saturating_mul(1_000));
        self.span_from(from_us, duration_ms)
    }

    /// The exclusive bound on a random start, which is at most 90 % into the fault period. Every fault ends
    /// with that period, so a later start would leave it almost no time to act.
    pub(super) fn fault_start_bound_us(&self) -> u64 {
        self.chaos_us * 9 / 10 + 1
    }

    /// The start of a fault or burst: the time that it is aimed at under steady traffic, or else a random
    /// time before `bound_us`. With `time.fit_faults`, a random start also leaves room for `duration_us`
    /// before the *horizon*: the end of the fault period, less the restart margin.
    #[doc(hidden)]
    pub fn start_us(&self, dice: &mut Dice, bound_us: u64, duration_us: u64) -> u64 {
        if let Some(aim) = dice.aim {
            return aim.at_us;
        }
        if !self.fits_faults() {
            return dice.below(bound_us);
        }
        let fitting_bound_us = self.fault_horizon_us().saturating_sub(duration_us).max(1);
        dice.below(bound_us.min(fitting_bound_us))
    }

    /// Whether `time.fit_faults` is in effect, so that a fault must start early enough to last its full
    /// duration.
    pub(super) fn fits_faults(&self) -> bool {
        self.restart_margin_us.is_some()
    }

    /// The span of `duration_ms` from `from_us`, moved or shortened to fit into the fault period.
    #[doc(hidden)]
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

    /// Picks a node that has traffic. For an aimed fault, this is its target. Otherwise the choices are, from
    /// most to least preferred: the server, a hub, the sender of a burst, and any node.
    #[doc(hidden)]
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

    /// Makes the fault period last until at least `until_us`, and keeps the settling time after it.
    #[doc(hidden)]
    pub fn extend_chaos(&mut self, until_us: u64) {
        let added_us = until_us.saturating_sub(self.chaos_us);
        let remedy = "it was lengthened to cover traffic.duration_ms or mail.lost_for_days";
        if self.scenario.draws.contains_key(TIME.chaos_ms.path) {
            // Faults that are counted per run, and not aimed at steady traffic, spread over the added time.
            let is_aimed = |series: &Series<'_>| series.is_placed() && traffic::is_used(&self.scenario);
            let spreads = |series: &Series<'_>| series.period_ms().is_none() && !is_aimed(series);
            let effect = Effect::lighter_if(Series::all(&self.scenario).iter().any(spreads));
            let applied_ms = (self.chaos_us + added_us) / 1_000;
            self.report_effect(TIME.chaos_ms.path, self.chaos_us / 1_000, applied_ms, remedy, effect);
        }
        self.chaos_us += added_us;
        self.end_us += added_us;
    }

    /// Adds a node to those of the scenario. It has its own cores and clock.
    #[doc(hidden)]
    pub fn add_node(&mut self) -> NodeId {
        let index = self.scenario.nodes as usize + self.more.len();
        let node = NodeId(index as u16);
        // This node copies no other, so its entry is its own id.
        self.more.push(node);
        node
    }

    /// Links a node to the receiver of the steady traffic, which is the first hub. Link faults prefer a hub's
    /// spokes, so the node becomes one of them.
    #[doc(hidden)]
    pub fn add_spoke(&mut self, node: NodeId, receiver: NodeId) {
        self.link(node, receiver);
        if let Some(hub) = self.hubs.first_mut() {
            hub.spokes.push(node);
        }
    }
}
