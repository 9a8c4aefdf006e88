//! Builds the plans of a survey. They have only ordinary actions, so `replay` can show any of them.

use super::ladder::SECOND_US;
use crate::plan::{
    Action, ClockFault, ClockPlan, Death, Entry, Fault, FaultKind, LinkPlan, NodePlan, Plan, When,
};
use crate::program::guarantee::{Guarantee, HorizonStart, Restarts};
use crate::program::plan_fields::PlanFields;
use crate::program::{Act, Burst, RecordedPacket, ReplayMode};
use crate::units::{ActionId, FaultId, NodeId};

const LINK_LATENCY_US: u64 = 100;
const PAYLOAD_BYTES: u32 = 16;
const DOWN_US: u64 = 1_000;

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
    /// When the program can take its first packet.
    pub start_us: u64,
    /// The time in which it can decide two packets.
    pub interval_us: u64,
    /// The challenges of the first message, and of each later one. Every challenge adds a packet to the route.
    pub first_challenges: u64,
    pub later_challenges: u64,
}

/// The replay of one original. No other probe uses that original, because a refusal may renew its entry.
#[derive(Clone, Copy)]
pub(super) struct Probe {
    /// The age or the number of newer packets that it tests.
    pub rung: u64,
    pub original: u32,
    pub at_us: u64,
}

/// A burst of originals from one sender, and what follows them.
#[derive(Clone, Default)]
pub(super) struct Experiment {
    pub start_us: u64,
    pub interval_us: u64,
    pub originals: u32,
    /// In order of time.
    pub probes: Vec<Probe>,
    /// Whether a new message precedes each probe.
    pub is_busy: bool,
    /// From each of these times on, the sender's clock is ahead by this many milliseconds.
    pub leads_ms: Vec<(u64, i64)>,
    pub restart_us: Option<u64>,
}

impl Experiment {
    pub fn sent_us(&self, original: u32) -> u64 {
        self.start_us + u64::from(original) * self.interval_us
    }

    /// The same experiment without the packets after `end_us`.
    pub fn until(&self, end_us: u64) -> Self {
        let mut shorter = self.clone();
        shorter.probes.retain(|probe| probe.at_us <= end_us);
        shorter.originals =
            ((end_us - self.start_us) / self.interval_us + 1).min(self.originals.into()) as u32;
        shorter
    }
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
            // Every second acceptance is then a violation, which `replay` explains.
            fields.guarantee = Guarantee {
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

    pub fn burst(&self, originals: u32) -> Experiment {
        Experiment {
            start_us: self.start_us,
            interval_us: self.interval_us,
            originals,
            ..Experiment::default()
        }
    }

    /// Replays a packet after each of these ascending numbers of newer ones.
    pub fn at_distances(&self, distances: &[u64]) -> Experiment {
        let mut experiment = self.burst(0);
        for (original, &rung) in (0..).zip(distances) {
            let newest = original + rung as u32;
            experiment.originals = newest + 1;
            let at_us = experiment.sent_us(newest) + self.interval_us / 2;
            experiment.probes.push(Probe { rung, original, at_us });
        }
        experiment
    }

    /// The least age at which the first of this many originals can be replayed after the last.
    pub const fn least_age_us(&self, originals: usize) -> u64 {
        (originals as u64 + 3) * self.interval_us
    }

    /// Replays a packet just before each of these ascending ages, so that a TTL of that length covers it.
    pub fn at_ages(&self, ages_us: &[u64], lead_ms: i64) -> Experiment {
        let mut experiment = self.burst(ages_us.len() as u32);
        for (original, &rung) in (0..).zip(ages_us) {
            let at_us = experiment.sent_us(original) + rung - 2 * self.interval_us;
            experiment.probes.push(Probe { rung, original, at_us });
        }
        if lead_ms != 0 {
            experiment.leads_ms.push((self.start_us - 1, lead_ms));
            // The sender is a replica too, and must not expire shared entries by its wrong clock.
            if self.server.is_some() {
                experiment.leads_ms.push((experiment.sent_us(experiment.originals), 0));
            }
        }
        experiment
    }

    pub fn plan(&self, experiment: &Experiment) -> Plan {
        let mut plan = self.empty.clone();
        let mut add = |at_us, act: Act| {
            let id = ActionId(plan.actions.len() as u32);
            plan.actions.push(Action { id, at_us, node: self.sender, act: Entry::of(&act) });
        };
        let every_us = experiment.interval_us;
        let send = |count| Act::Send(Burst { to: self.receiver, count, every_us, bytes: PAYLOAD_BYTES });
        add(experiment.start_us, send(experiment.originals));
        let mut end_us = experiment.sent_us(experiment.originals);
        for probe in &experiment.probes {
            if experiment.is_busy {
                add(probe.at_us - every_us / 2, send(1));
            }
            let number = self.first_challenges + u64::from(probe.original) * (1 + self.later_challenges);
            let manner = ReplayMode::Plain;
            add(
                probe.at_us,
                Act::Replay(RecordedPacket { from: self.sender, to: self.receiver, number, manner }),
            );
            end_us = end_us.max(probe.at_us + every_us);
        }
        // A run waits for the effect of a new message, and thereby for the replays that are queued before it.
        add(end_us, send(1));
        plan.faults = self.faults(experiment);
        // The effects of a service are first counted then.
        plan.quiesce_us = end_us;
        plan.end_us = end_us + every_us;
        plan.own.change(|fields: &mut PlanFields| fields.coarse_timers_from_us = Some(experiment.start_us));
        plan
    }

    fn faults(&self, experiment: &Experiment) -> Vec<Fault> {
        let mut faults = Vec::new();
        let mut add = |us, kind| {
            faults.push(Fault {
                id: FaultId(faults.len() as u32),
                at: When::Time { us },
                kind,
                until_us: None,
            });
        };
        let mut previous_ms = 0;
        for &(at_us, lead_ms) in &experiment.leads_ms {
            let fault = ClockFault::Step { by_ms: lead_ms - previous_ms };
            add(at_us, FaultKind::Clock { node: self.sender, fault });
            previous_ms = lead_ms;
        }
        if let Some(at_us) = experiment.restart_us {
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
    plan.change_extensions(|extensions| {
        extensions.adjustments.clear();
        extensions.script.clear();
        extensions.ending = None;
        if let Some(crashes) = &mut extensions.crash_model {
            crashes.triggers.clear();
            crashes.recent_replays = 0;
        }
    });
}
