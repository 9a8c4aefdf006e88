//! Builds the plans of a survey. They have only ordinary actions, so `replay` can show any of them.

use super::experiment::{Experiment, PlannedReplay, Traffic};
use super::ladder::SECOND_US;
use crate::plan::ending::Ending;
use crate::plan::{
    Action, ClockFault, ClockPlan, Death, Entry, Fault, FaultKind, LinkPlan, NodePlan, Plan, When,
};
use crate::program::guarantee::{Guarantee, HorizonStart, Restarts, Scope};
use crate::program::plan_fields::{LostReplies, PlanFields};
use crate::program::{Act, Burst, RecordedPacket, ReplayMode};
use crate::units::{ActionId, FaultId, NodeId};

const LINK_LATENCY_US: u64 = 100;
const PAYLOAD_BYTES: u32 = 16;
const DOWN_US: u64 = 1_000;

/// The number of nodes in an experiment with many senders. An external program cannot have more.
const MANY_NODES: u16 = 32;

/// The shortest interval between packets. Each then has its own timestamp.
pub(super) const SHORTEST_INTERVAL_US: u64 = 1_000;

/// The nodes on which all experiments run, and the pace that suits the program.
pub(super) struct Bench {
    /// A plan without actions and faults.
    empty: Plan,
    sender: NodeId,
    receiver: NodeId,
    server: Option<NodeId>,
    /// Whether the program is a service whose effects can follow its answers.
    pub has_late_effects: bool,
    /// The time of tick 0, when the program can take its first packet.
    pub start_us: u64,
    /// The time in which it can decide two packets.
    pub interval_us: u64,
    /// The challenges of the first message, and of each later one. Every challenge adds a packet to the route.
    pub first_challenges: u64,
    pub later_challenges: u64,
}

impl Bench {
    /// Takes the configuration and the hardware from `base`. Returns `None` if it links no two nodes.
    pub fn new(base: &Plan) -> Option<Self> {
        let mut link = base.links.iter().find(|link| link.a != link.b)?.clone();
        let mut empty =
            Plan { actions: Vec::new(), faults: Vec::new(), shows: None, regression: None, ..base.clone() };
        let mut server = PlanFields::of(base).server;
        // Real processes are expensive. The nodes of a Rust program stay, because they may depend on each other.
        if base.protection.is_external() {
            link = LinkPlan { a: NodeId(0), b: NodeId(1), ..link };
            server = server.and(Some(NodeId(2)));
            let ids = [link.a, link.b].into_iter().chain(server);
            empty.nodes = ids.map(|id| NodePlan { id, ..base.nodes[0].clone() }).collect();
            empty.links = vec![link.clone()];
        }
        remove_disturbances(&mut empty);
        empty.own.change(|fields: &mut PlanFields| {
            fields.server = server;
            fields.overtime_ms = 0;
            fields.lost_replies = LostReplies::Never;
            fields.runs_only_receiver = base.protection.is_external();
            // Every second acceptance is then a violation, which `replay` explains.
            fields.guarantee = Guarantee {
                scope: Scope::Node,
                horizon_ms: 0,
                horizon_from: HorizonStart::Accept,
                restarts: Restarts::Remember,
                ..fields.guarantee
            };
        });
        Some(Self {
            empty,
            sender: link.b,
            receiver: link.a,
            server,
            has_late_effects: PlanFields::of(base).settle_ms > 0,
            start_us: SECOND_US,
            interval_us: SHORTEST_INTERVAL_US,
            first_challenges: 0,
            later_challenges: 0,
        })
    }

    pub const fn time_us(&self, tick: u64) -> u64 {
        self.start_us + tick * self.interval_us
    }

    /// The ticks after which a replay arrives just before this age, so that a TTL of that length covers it.
    pub const fn ticks_within(&self, age_us: u64) -> u64 {
        (age_us / self.interval_us).saturating_sub(2)
    }

    /// The least age at which the first of this many originals can be replayed after the last.
    pub const fn least_age_us(&self, originals: usize) -> u64 {
        (originals as u64 + 3) * self.interval_us
    }

    /// Replays a packet just before each of these ascending ages.
    pub fn at_ages(&self, ages_us: &[u64], lead_ms: i64, traffic: Traffic) -> Experiment {
        let mut experiment = Experiment { burst: ages_us.len() as u64, lead_ms, ..Experiment::new(traffic) };
        for (original, &rung) in (0..).zip(ages_us) {
            experiment.add(PlannedReplay { rung, original, at: original + self.ticks_within(rung) });
        }
        experiment
    }

    /// The nodes that take turns to send.
    pub fn senders(&self, traffic: Traffic) -> Vec<NodeId> {
        if traffic != Traffic::ManySenders {
            return vec![self.sender];
        }
        let nodes = (0..MANY_NODES).map(NodeId);
        nodes.filter(|node| *node != self.receiver && Some(*node) != self.server).collect()
    }

    /// The actions that send come first, in the order of their ticks.
    pub fn plan(&self, experiment: &Experiment) -> Plan {
        let mut plan = self.empty.clone();
        let senders = self.senders(experiment.traffic);
        for sender in &senders {
            self.connect(&mut plan, *sender);
        }
        let mut add = |at_us, node, act: Act| {
            let id = ActionId(plan.actions.len() as u32);
            plan.actions.push(Action { id, at_us, node, act: Entry::of(&act) });
        };
        let every_us = self.interval_us;
        let send = |count| Act::Send(Burst::new(self.receiver, count, every_us, PAYLOAD_BYTES));
        add(self.start_us, senders[0], send(experiment.burst as u32));
        // A run waits for the effect of a new message, and thereby for the replays that are queued before it.
        let closing_tick = experiment.end();
        for &tick in experiment.singles.iter().chain([&closing_tick]) {
            add(self.time_us(tick), senders[experiment.originals_before(tick) % senders.len()], send(1));
        }
        for replay in &experiment.replays {
            let index = experiment.originals_before(replay.original);
            let from = senders[index % senders.len()];
            let earlier_messages = (index / senders.len()) as u64;
            let number = self.first_challenges + earlier_messages * (1 + self.later_challenges);
            let packet = RecordedPacket { from, to: self.receiver, number, manner: ReplayMode::Plain };
            add(self.time_us(replay.at) + every_us / 2, from, Act::Replay(packet));
        }
        plan.faults = self.faults(experiment);
        // The effects of a service are first counted then.
        plan.quiesce_us = self.time_us(closing_tick);
        plan.end_us = plan.quiesce_us + every_us;
        plan.own.change(|fields: &mut PlanFields| fields.coarse_timers_from_us = Some(self.start_us));
        plan
    }

    /// Adds the node and its link to the receiver, unless the plan has them.
    fn connect(&self, plan: &mut Plan, sender: NodeId) {
        if sender.index() == plan.nodes.len() {
            plan.nodes.push(NodePlan { id: sender, ..plan.nodes[0].clone() });
        }
        let a = sender.min(self.receiver);
        let b = sender.max(self.receiver);
        if !plan.links.iter().any(|link| (link.a, link.b) == (a, b)) {
            plan.links.push(LinkPlan { a, b, ..plan.links[0].clone() });
        }
    }

    /// From each of these times on, the sender's clock is ahead by this many milliseconds.
    fn leads_ms(&self, experiment: &Experiment) -> Vec<(u64, i64)> {
        let just_before = |tick| self.time_us(tick) - 1;
        let Experiment { lead_ms, burst, .. } = *experiment;
        if lead_ms == 0 {
            let ticks = (0..burst).chain(experiment.singles.iter().copied());
            return ticks.map(just_before).zip(experiment.first_leads_ms.iter().copied()).collect();
        }
        if self.server.is_none() {
            return vec![(just_before(0), lead_ms)];
        }
        // The sender may be a replica too, and must not expire shared entries by its wrong clock.
        let while_sending =
            |tick| [(just_before(tick), lead_ms), (self.time_us(tick) + self.interval_us / 2, 0)];
        (0..burst).chain(experiment.singles.iter().copied()).flat_map(while_sending).collect()
    }

    fn faults(&self, experiment: &Experiment) -> Vec<Fault> {
        let mut faults = Vec::new();
        let mut add = |us, kind| {
            faults.push(Fault::new(FaultId(faults.len() as u32), When::Time { us }, kind, None));
        };
        let mut previous_ms = 0;
        for (at_us, lead_ms) in self.leads_ms(experiment) {
            let fault = ClockFault::Step { by_ms: lead_ms - previous_ms };
            add(at_us, FaultKind::Clock { node: self.sender, fault });
            previous_ms = lead_ms;
        }
        if let Some(at_us) = experiment.restart_at.map(|tick| self.time_us(tick)) {
            let crash =
                |node, down_us| FaultKind::Crash { node, death: Death::Process, down_us, survivors: None };
            // The server is back first, so that no refusal is due to a broken connection.
            add(at_us, crash(self.receiver, 2 * DOWN_US));
            if let Some(server) = self.server {
                add(at_us, crash(server, DOWN_US));
            }
        }
        faults
    }
}

/// Removes what disturbs a run although it is no entry in the plan's faults.
fn remove_disturbances(plan: &mut Plan) {
    plan.swarm.clear();
    plan.nodes.iter_mut().for_each(|node| node.clock = ClockPlan::default());
    for link in &mut plan.links {
        link.latency_us = LINK_LATENCY_US;
        link.jitter_us = 0;
        link.bandwidth_bytes_per_s = 0;
        link.ordered = true;
        link.loss_per_mille = 0;
        link.duplicate_per_mille = 0;
    }
    plan.adjusted.clear();
    plan.script.clear();
    plan.ending = Ending::default();
    plan.crashes.recent_replays = 0;
}
