//! Describes the slow processes of a protection, such as expiry and compaction, which a short run from a fresh
//! node would miss.
//!
//! Each protection lists its [`Cycle`]s for a scenario, and `groundhog size` derives the length of its trials
//! from them. The times are estimates, and no run reads them.

use super::groups::{HUBS, SPOKES};
use super::keys::{LINKS, TRAFFIC};
use super::script::{NodeName, Role};
use super::series::Series;
use super::traffic::{ACCOUNTS, FlowKeys, Shape};
use super::{Key, Notation, Scenario, traffic};
use groundhog_engine::streams::key::Class;

/// The requirements whose result a cycle can change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// All of them, because it can refuse or queue many messages.
    Everything,
    /// Those on latency.
    Latency,
    /// Those that tolerate less than one lost message in 100.
    RareLosses,
    /// Only those on its own [metrics](Cycle::metrics).
    OwnMetrics,
}

/// A process that takes time to reach its steady state, or that repeats in it.
#[derive(Clone, Copy, Debug)]
pub struct Cycle {
    /// A noun phrase, such as `the expiry of ids`.
    pub name: &'static str,
    /// The time from the start of the traffic until the steady state.
    pub fill_s: f64,
    /// How long the steady state must be measured to include every phase.
    pub period_s: f64,
    /// The requirements that depend on it.
    pub reach: Reach,
    /// The ids of the metrics that follow it. Requirements on these always depend on it.
    pub metrics: &'static [&'static str],
    /// Whether a run that is too short can only make other metrics look worse.
    pub is_pessimistic: bool,
    /// An upper bound on the fraction of the messages that it refuses or delays in the steady state.
    pub harmed_share: f64,
    /// Whether it starts again when the receiver crashes.
    pub restarts_at_crash: bool,
    /// Whether `size` computes the level that it leads to, and so need not run until then.
    pub is_computed: bool,
    /// If other keys than `[traffic]` drive it: the key for their length, and the lowest value that covers it.
    pub own_length: Option<(&'static Key, i64)>,
}

impl Cycle {
    /// A cycle that takes no time, and that every requirement depends on.
    pub const fn new(name: &'static str, metrics: &'static [&'static str]) -> Self {
        Self {
            name,
            fill_s: 0.0,
            period_s: 0.0,
            reach: Reach::Everything,
            metrics,
            is_pessimistic: false,
            harmed_share: 1.0,
            restarts_at_crash: false,
            is_computed: false,
            own_length: None,
        }
    }
}

/// Senders choose among the spokes at random, so one spoke can get this many times its even share of a flow.
const UNEVEN_SPOKES: f64 = 4.0;

/// The steady traffic of a scenario. A key that differs between seeds counts with its highest value.
#[derive(Clone, Copy, Debug)]
pub struct Load<'a> {
    scenario: &'a Scenario,
    /// The flow whose keys it reads.
    flow: FlowKeys<'a>,
    senders: u64,
    /// The messages per second of all senders together. It is 0 without steady traffic, and in a closed loop
    /// until that has been measured.
    pub rate_per_s: f64,
}

/// The accounts that one flow keeps adding to the tables of its busiest receiver.
#[derive(Clone, Copy, Debug)]
pub struct NewSenders {
    pub per_s: f64,
    /// Those behind its busiest connection.
    pub on_connection_per_s: f64,
    /// How long the receiver remembers an account after its last message.
    pub lifetime_s: f64,
}

impl<'a> Load<'a> {
    /// The traffic that a scenario specifies.
    pub fn of(scenario: &'a Scenario) -> Self {
        let flows = FlowKeys::all(scenario);
        let senders = flows.iter().map(|flow| flow.most_ends()[0] * flow.highest(&ACCOUNTS)).sum();
        let rate: f64 = flows.iter().map(|flow| flow.highest_rate() as f64).sum();
        let rate_per_s = if traffic::is_used(scenario) { rate / Notation::ONE as f64 } else { 0.0 };
        Self { scenario, flow: FlowKeys::shared(scenario), senders, rate_per_s }
    }

    /// What each flow brings to one of its receivers, because limits and cycles belong to a node.
    pub fn by_flow(&self) -> Vec<Self> {
        if self.scenario.flows.is_empty() {
            return vec![*self];
        }
        let at_one_receiver = |flow: FlowKeys<'a>| {
            let Shape { senders_at_receiver, routes, .. } = flow.shape();
            let receivers = routes as f64 / senders_at_receiver as f64;
            let rate_per_s = flow.highest_rate() as f64 / Notation::ONE as f64 / receivers;
            Self { flow, senders: senders_at_receiver * flow.highest(&ACCOUNTS), rate_per_s, ..*self }
        };
        FlowKeys::all(self.scenario).into_iter().map(at_one_receiver).collect()
    }

    /// The cycles of the scenario's protection, for each flow.
    pub fn cycles(&self) -> Vec<Cycle> {
        self.by_flow().iter().flat_map(|flow| self.scenario.protection.cycles(flow)).collect()
    }

    /// The highest value of any key of the scenario.
    pub fn value(&self, key: &Key) -> f64 {
        self.scenario.bounds_anywhere(self.flow.key(key)).1 as f64
    }

    /// The lowest value of any key of the scenario.
    pub fn lowest(&self, key: &Key) -> f64 {
        self.scenario.bounds_anywhere(self.flow.key(key)).0 as f64
    }

    /// The scenario that this is the traffic of.
    pub const fn scenario(&self) -> &'a Scenario {
        self.scenario
    }

    /// The number of senders. Each account counts.
    pub const fn senders(&self) -> f64 {
        self.senders as f64
    }

    /// The class of its flow, if that names one.
    pub fn class(&self) -> Option<Class> {
        self.flow.listed()?.class
    }

    /// The messages per second that all flows together bring to the busiest receiver.
    pub fn receiver_rate_per_s(&self) -> f64 {
        let of_sender = |flow: FlowKeys<'_>| {
            let Shape { senders, routes, .. } = flow.shape();
            let divisor = if self.scenario.network.links.is_empty() { senders } else { routes };
            flow.highest_rate() as f64 / Notation::ONE as f64 / divisor as f64
        };
        self.sum_at_receiver(of_sender).unwrap_or(self.rate_per_s)
    }

    /// The senders of the busiest receiver. An account counts once for each of its flows.
    pub fn receiver_senders(&self) -> f64 {
        self.remembered_senders(0.0)
    }

    /// Like [`Self::receiver_senders`], with the accounts that new ones have replaced within `idle_s`.
    pub fn remembered_senders(&self, idle_s: f64) -> f64 {
        self.sum_at_receiver(|flow| accounts_of_node(flow, idle_s)).unwrap_or_else(|| self.senders())
    }

    /// Like [`Self::remembered_senders`], for one connection of a receiver. `None` if the scenario lists no flows.
    pub fn connection_senders(&self, idle_s: f64) -> Option<f64> {
        self.sum_by_group(|flow| flow.shape().senders_on_connection as f64 * accounts_of_node(flow, idle_s))
    }

    /// How the new accounts of each flow that has any add up at a receiver.
    pub fn new_senders(&self) -> Vec<NewSenders> {
        let of_flow = |load: Self| {
            let cycles = load.scenario.protection.cycles(&load);
            let shape = load.flow.shape();
            // An account reaches a receiver only with a message.
            let messages_per_s = load.flow.highest_rate() as f64 / Notation::ONE as f64 / shape.routes as f64;
            let of_route = new_accounts_of_node_per_s(load.flow).min(messages_per_s);
            Some(NewSenders {
                per_s: shape.senders_at_receiver as f64 * of_route,
                on_connection_per_s: shape.senders_on_connection as f64 * of_route,
                lifetime_s: cycles.iter().find(|cycle| cycle.is_computed)?.fill_s,
            })
        };
        self.by_flow().into_iter().filter_map(of_flow).collect()
    }

    /// The highest sum of an `amount` over the flows that end in one group. `None` if the scenario lists no flows.
    fn sum_by_group(&self, amount: impl Fn(FlowKeys<'_>) -> f64) -> Option<f64> {
        if self.scenario.flows.is_empty() {
            return None;
        }
        let flows = FlowKeys::all(self.scenario).into_iter();
        let amounts = Vec::from_iter(flows.map(|flow| (flow.shape().receiver_groups, amount(flow))));
        let at_group = |group: &'static str| {
            let ending_there =
                amounts.iter().filter(|(groups, _)| groups.is_empty() || groups.contains(&group));
            ending_there.map(|(_, amount)| amount).sum()
        };
        self.scenario.network.group_names().into_iter().map(at_group).reduce(f64::max)
    }

    /// Adds up what the senders of the busiest receiver bring to it. `of_sender` is that amount for one sending node of
    /// a flow. `None` if the scenario lists no flows.
    fn sum_at_receiver(&self, of_sender: impl Fn(FlowKeys<'_>) -> f64) -> Option<f64> {
        const TO_HUBS: [NodeName; 1] = [NodeName::Group(HUBS)];
        const TO_SPOKES: [NodeName; 1] = [NodeName::Group(SPOKES)];
        if self.scenario.flows.is_empty() || !self.scenario.network.links.is_empty() {
            return self.sum_by_group(|flow| flow.shape().senders_at_receiver as f64 * of_sender(flow));
        }
        let mut at_hub = 0.0;
        let mut at_spoke = 0.0;
        for (flow, keys) in self.scenario.flows.iter().zip(FlowKeys::all(self.scenario)) {
            let [senders, receivers] = keys.most_ends().map(|nodes| nodes as f64);
            let senders_at_receiver = match (&flow.from[..], &flow.to[..]) {
                _ if !flow.via.is_empty() || self.scenario.network.has_sized_groups() => senders,
                ([NodeName::Group(SPOKES)], [NodeName::Group(HUBS)]) => (senders / receivers).ceil(),
                ([NodeName::Group(_)], [NodeName::Group(SPOKES)]) => {
                    senders * (UNEVEN_SPOKES / receivers).min(1.0)
                }
                _ => senders,
            };
            if flow.to != TO_SPOKES {
                at_hub += senders_at_receiver * of_sender(keys);
            }
            if flow.to != TO_HUBS {
                at_spoke += senders_at_receiver * of_sender(keys);
            }
        }
        Some(f64::max(at_hub, at_spoke))
    }

    /// The messages per second from one sender to one receiver, in all flows with the ends and the class of this one.
    pub fn stream_rate_per_s(&self) -> f64 {
        let mut flows = self.by_flow();
        flows.retain(|other| {
            let listed = other.flow.listed().zip(self.flow.listed());
            listed.is_none_or(|(other, own)| other.has_streams_of(own))
        });
        flows.iter().map(|flow| flow.rate_per_s / flow.senders()).sum()
    }

    /// Whether bursts, floods or a script add messages to the steady ones.
    pub fn has_other_messages(&self) -> bool {
        let is_action = |role: &Role| matches!(role, Role::Action);
        Series::all(self.scenario).iter().any(Series::sends_messages)
            || self.scenario.script.entries.iter().any(|entry| is_action(&entry.kind.role))
    }

    /// Whether an attacker opens streams beside the steady ones.
    pub fn is_flooded(&self) -> bool {
        let is_flood = |series: &Series<'_>| series.key().flooders.is_some();
        Series::all(self.scenario).iter().any(is_flood) || self.scenario.script.has_kind("flood")
    }

    /// The mean time between two messages of one sender.
    pub fn sender_interval_s(&self) -> f64 {
        self.senders() / self.rate_per_s
    }

    /// Whether messages arrive independently.
    pub fn is_poisson(&self) -> bool {
        let has_rate = traffic::is_used(self.scenario) && self.value(&TRAFFIC.in_flight) <= 0.0;
        has_rate && self.value(&TRAFFIC.arrivals) > 0.0
    }

    /// Whether a log gives the arrivals. `rate_per_s` is then their mean.
    pub fn is_log(&self) -> bool {
        self.scenario.log.as_ref().is_some()
    }

    /// Whether a link can swap two messages of one sender.
    pub fn may_reorder(&self) -> bool {
        let jitter_s = (self.value(&LINKS.jitter_us) + self.value(&TRAFFIC.jitter_us)) / 1e6;
        let may_be_close = self.is_poisson() || self.sender_interval_s() <= jitter_s;
        may_be_close && self.lowest(&LINKS.ordered_per_mille) < 1_000.0
    }

    /// A table with one entry for each sender, which is removed after `idle_s` without a message. `may_fill`
    /// specifies whether the senders can exhaust it.
    pub fn sender_table(&self, metrics: &'static [&'static str], idle_s: f64, may_fill: bool) -> Cycle {
        if self.is_log() {
            // Every sender appears in one play, and a repetition brings no new ones.
            return Cycle::new("the first message of every sender", metrics);
        }
        let interval_s = self.sender_interval_s();
        // After ln(senders) + 4 intervals, every Poisson sender has sent with a probability of about 98 %.
        let log_senders = f64::from((self.senders() as u64).max(1).ilog2()) * std::f64::consts::LN_2;
        let all_sent_s = if self.is_poisson() { interval_s * (log_senders + 4.0) } else { interval_s };
        if all_sent_s > idle_s {
            let cycle = Cycle::new("the removal of idle senders", metrics);
            return Cycle { fill_s: idle_s, period_s: all_sent_s, ..cycle };
        }
        // A sender's first message costs more than a later one, because it creates a record.
        Cycle {
            fill_s: if may_fill { all_sent_s } else { interval_s },
            // A full table refuses only some senders, so each must have its turn.
            period_s: all_sent_s,
            is_pessimistic: !may_fill,
            ..Cycle::new("the first message of every sender", metrics)
        }
    }

    /// The growth of such a table until the first accounts that new ones have replaced are removed, if the flow has
    /// new accounts.
    pub fn account_turnover(
        &self,
        metrics: &'static [&'static str],
        idle_s: f64,
        may_fill: bool,
    ) -> Option<Cycle> {
        (self.flow.highest_new_accounts() > 0).then(|| Cycle {
            fill_s: idle_s,
            reach: if may_fill { Reach::Everything } else { Reach::OwnMetrics },
            is_computed: true,
            ..Cycle::new("the removal of replaced accounts", metrics)
        })
    }

    /// The renewal of the senders' leases of `length` sequences. Senders start in the middle of a lease, so that
    /// the measured time has its share of renewals, rounded up.
    pub fn lease_renewal(&self, length: &Key) -> Cycle {
        Cycle {
            period_s: self.value(length) / self.rate_per_s,
            reach: Reach::Latency,
            is_pessimistic: true,
            ..Cycle::new("the renewal of leases", &[])
        }
    }

    /// An upper bound on the fraction of the messages that a token bucket refuses in the steady state.
    pub fn bucket_loss(&self, rate_per_s: f64, refill_per_s: f64, burst: f64) -> f64 {
        if self.has_other_messages() {
            return 1.0;
        }
        // Random arrivals also lose the tokens that come while the bucket is full.
        ((1.0 - refill_per_s / rate_per_s).max(0.0) + burst.recip()).min(1.0)
    }

    /// How long it takes until a token bucket, which starts full, has its steady level. The arguments count
    /// messages.
    pub fn bucket_fill_s(&self, rate_per_s: f64, refill_per_s: f64, burst: f64) -> f64 {
        /// A Poisson load below the refill rate empties the bucket with a probability of about e to the minus
        /// `exponent` below. This is one in a million.
        const NEGLIGIBLE_EXPONENT: f64 = 14.0;
        if self.is_log() {
            // A bucket follows the bursts of a log, not its mean rate.
            return 0.0;
        }
        let drift_per_s = (rate_per_s - refill_per_s).abs();
        if !self.is_poisson() {
            // Two more messages make sure that one meets the empty bucket.
            return if rate_per_s > refill_per_s { (burst + 2.0) / drift_per_s } else { 0.0 };
        }
        let exponent = 2.0 * burst * drift_per_s / (rate_per_s + refill_per_s);
        if rate_per_s < refill_per_s && exponent > NEGLIGIBLE_EXPONENT {
            return 0.0;
        }
        // Near the refill rate, the level is a random walk with a variance of one token per message.
        (burst / drift_per_s).min(burst * burst / rate_per_s)
    }
}

fn new_accounts_of_node_per_s(flow: FlowKeys<'_>) -> f64 {
    flow.highest_new_accounts() as f64 / Notation::ONE as f64 / flow.most_ends()[0] as f64
}

/// The accounts that a sending node has in use for a flow, and those that it has replaced within `idle_s`.
fn accounts_of_node(flow: FlowKeys<'_>, idle_s: f64) -> f64 {
    flow.highest(&ACCOUNTS) as f64 + new_accounts_of_node_per_s(flow) * idle_s
}
