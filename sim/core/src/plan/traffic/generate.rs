//! Turns the `[traffic]` keys into sender nodes and their schedules.
//!
//! A protection calls [`Traffic::sample`] and then [`Traffic::add_senders`] while it generates a plan. Rates
//! are stored in millionths of a message per second ([`Notation::ONE`] is one message per second).

use super::accounts::Accounts;
use super::flows::{FlowKeys, multiplied};
use super::log::{Log, SENDING_NODES, sender_nodes};
use super::routes::{Path, Topology};
use super::schedule::{Arrivals, Schedule};
use super::{AMOUNT_KEYS, TRAFFIC};
use crate::plan::generator::adjust::Effect;
use crate::plan::series;
use crate::plan::series::Steady;
use crate::plan::{Draft, Key, Notation, Scenario};
use crate::protection::Protected;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::NodeId;
use groundhog_engine::streams::key::Class;

const US_PER_S: u64 = 1_000_000;
const NS_PER_S: u128 = 1_000_000_000;

/// A schedule's salt has the index of its flow above this bit, and that of its route below.
pub(super) const FLOW_SHIFT: u32 = 32;

/// The steady load of one seed.
#[derive(Debug)]
pub struct Traffic {
    /// The number of senders that are added to the nodes, unless the scenario lists flows.
    senders: u64,
    /// The number of messages in flight from all senders in a closed loop, or 0 for a rate.
    in_flight: u64,
    start_us: u64,
    /// The measured time before it was lengthened for faults and bursts.
    requested_us: u64,
    /// The template from which each sender's schedule is derived.
    schedule: Schedule,
}

/// The messages of a flow from one sender to one receiver.
struct Route {
    /// `None` stands for a new node.
    from: Option<NodeId>,
    path: Path,
    /// The number of receivers among which the sender divides its messages.
    receivers: u64,
}

/// Each key has its own random stream, named after its path.
pub(super) fn sample_key(draft: &Draft, key: &Key) -> u64 {
    draft.roll(key, &mut draft.dice(key.path, 0))
}

/// One sender, which the protection turns into a send action. A node has one for each of its receivers and classes.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Sender {
    /// The sending node.
    pub node: NodeId,
    /// The receiving node.
    pub to: NodeId,
    /// The relay of a flow. Only streams has relays.
    pub via: Option<NodeId>,
    /// The time of the action.
    pub at_us: u64,
    /// The action's `count`: the number of messages in total, or in flight in a closed loop.
    pub count: u32,
    /// Mean time between two messages.
    pub every_us: u64,
    /// Bytes of data in each message, or in the largest one of a log.
    pub bytes: u32,
    /// The class that a log or a flow gives its messages. Only streams reads classes.
    pub class: Option<Class>,
    /// When its messages are due.
    pub schedule: Schedule,
}

impl Sender {
    /// The nodes of these senders, each once and in ascending order.
    #[doc(hidden)]
    pub fn nodes(senders: &[Self]) -> Vec<NodeId> {
        SortedSet::from_iter(senders.iter().map(|sender| sender.node)).into_iter().collect()
    }
}

impl Traffic {
    /// Samples the keys, and extends the fault period to cover the traffic. Call it before generating
    /// anything else. Returns `None` if the scenario has no traffic.
    pub fn sample(draft: &mut Draft) -> Option<Self> {
        if !has_traffic_section(draft.scenario.protection) {
            return None;
        }
        // The other traffic keys have no effect unless one of `AMOUNT_KEYS` is set.
        draft.check_section_dependency(super::SECTION.name, &AMOUNT_KEYS);
        if !is_used(&draft.scenario) {
            return None;
        }
        let senders = sample_key(draft, &TRAFFIC.senders);
        let in_flight = multiplied(sample_key(draft, &TRAFFIC.in_flight), sample_key(draft, &TRAFFIC.scale));
        let has_rate = |flow: &FlowKeys<'_>| flow.total_rate(senders, |key| sample_key(draft, key)) > 0;
        if in_flight == 0 && !FlowKeys::all(&draft.scenario).iter().any(has_rate) {
            return None;
        }
        let requested_ms = sample_key(draft, &TRAFFIC.duration_ms);
        let duration_us = series::fitted_duration_us(&draft.scenario, requested_ms * 1_000);
        let lowers_rate = series::fitting_spreads_counts(&draft.scenario);
        let explanation = if lowers_rate {
            "the measured time was lengthened to fit its faults and bursts; set their period_ms to keep their rate"
        } else {
            "the measured time was lengthened to fit its faults and bursts"
        };
        let effect = Effect::lighter_if(lowers_rate);
        draft.report_effect(TRAFFIC.duration_ms.path, requested_ms, duration_us / 1_000, explanation, effect);
        let schedule = Schedule {
            arrivals: Arrivals::ClosedLoop,
            interval_ns: 0,
            phase_ns: 0,
            jitter_us: 0,
            warmup_us: sample_key(draft, &TRAFFIC.warmup_ms) * 1_000,
            duration_us,
            salt: 0,
            lease_position: None,
        };
        let start_us = sample_key(draft, &TRAFFIC.start_ms) * 1_000;
        // Extend the fault period, so that the longest fault or burst can start at the very end of the
        // traffic.
        draft.extend_chaos(start_us + schedule.length_us() + series::longest_us(&draft.scenario));
        Some(Self { senders, in_flight, start_us, requested_us: requested_ms * 1_000, schedule })
    }

    /// The number of senders, if they share nodes.
    pub fn senders_on_shared_nodes(&self) -> Option<usize> {
        (sender_nodes(self.senders) < self.senders).then_some(self.senders as usize)
    }

    /// Returns the senders that have something to send. Those of listed flows are linked to their receivers. Any
    /// others are new nodes, which the caller links to the receiver.
    pub fn add_senders(&self, draft: &mut Draft) -> Vec<Sender> {
        let receiver = draft.hubs.first().map_or(NodeId(0), |hub| hub.node);
        let senders = match draft.scenario.log.clone() {
            Some(log) => self.add_logged_senders(draft, receiver, &log),
            None if draft.scenario.flows.is_empty() => self.add_generated_senders(draft, receiver),
            None => self.add_listed_flows(draft),
        };
        draft.steady = self.steady(&senders);
        senders
    }

    /// The schedule of a flow with this many senders, if each had one receiver.
    fn flow_schedule(&self, draft: &Draft, flow: FlowKeys<'_>, senders: u64) -> Schedule {
        let rate = flow.total_rate(senders, |key| sample_key(draft, key));
        let is_poisson = sample_key(draft, flow.key(&TRAFFIC.arrivals)) != 0;
        let arrivals = match (self.in_flight > 0, is_poisson) {
            (true, _) => Arrivals::ClosedLoop,
            (false, true) => Arrivals::Poisson,
            (false, false) => Arrivals::Constant,
        };
        let jitter_us = sample_key(draft, flow.key(&TRAFFIC.jitter_us));
        Schedule { arrivals, interval_ns: sender_interval_ns(senders, rate), jitter_us, ..self.schedule }
    }

    fn add_logged_senders(&self, draft: &mut Draft, receiver: NodeId, log: &Log) -> Vec<Sender> {
        // Time that was added for faults has no traffic.
        let played_us = self.schedule.warmup_us + self.requested_us;
        let plays = played_us.div_ceil(log.length_us);
        let assumption = "the log is repeated, which assumes that the same senders go on like this";
        draft.report_effect("plays of traffic.log", 1, plays, assumption, Effect::Harmless);
        let sharing = "each signs for several senders, which share its clock, its disk and its faults";
        let node_count = sender_nodes(self.senders);
        draft.report_effect(SENDING_NODES, self.senders, node_count, sharing, Effect::Harmless);
        let mut dice = draft.dice(TRAFFIC.bytes.path, 0);
        let flows =
            log.flows(&draft.scenario, draft.seed, self.senders, || draft.roll(&TRAFFIC.bytes, &mut dice));
        let schedule = self.flow_schedule(draft, FlowKeys::shared(&draft.scenario), self.senders);
        let mut nodes = SortedMap::new();
        let mut senders = Vec::new();
        for (index, class, flow) in flows {
            let count = flow.times_us.len() as u64 * plays;
            let largest = flow.bytes.iter().copied().max();
            senders.push(Sender {
                node: *nodes.entry(index).or_insert_with(|| draft.add_node()),
                to: receiver,
                via: None,
                at_us: self.start_us,
                count: count as u32,
                every_us: played_us / count,
                bytes: largest.unwrap_or_else(|| draft.roll(&TRAFFIC.bytes, &mut dice)),
                class,
                schedule: Schedule { arrivals: Arrivals::Log, salt: flow.id, ..schedule },
            });
            draft.log.push(flow);
        }
        senders
    }

    fn add_listed_flows(&self, draft: &mut Draft) -> Vec<Sender> {
        let scenario = draft.scenario.clone();
        let flows = FlowKeys::all(&scenario);
        let mut accounts = Accounts::new(&flows);
        let mut senders = Vec::new();
        // Every flow sees only the links of the topology, and not those that another flow needs.
        let topology = Topology::of_draft(draft);
        for (index, (flow, keys)) in scenario.flows.iter().zip(flows).enumerate() {
            let mut sender_count = 0;
            let mut routes = Vec::new();
            for (from, paths) in topology.paths(flow, draft.dice("receivers of a flow", index as u64)) {
                let receivers = paths.len() as u64;
                sender_count += 1;
                routes.extend(paths.into_iter().map(|path| Route { from: Some(from), path, receivers }));
                draft.work_limit.check_occurrences(routes.len() as u64);
            }
            if routes.is_empty() {
                let path = format!("senders of {}.{index}", TRAFFIC.flows.path);
                let remedy = "its only sender is its only receiver or relay; change `from` or `to`";
                draft.report_change(&path, 1, 0, remedy);
            }
            let mut added = self.add_flow(draft, keys, sender_count, &routes);
            accounts.assign(draft, keys, &mut added);
            senders.extend(added.into_iter().map(|sender| Sender { class: flow.class, ..sender }));
        }
        accounts.finish(draft);
        // Members of a ring connect on demand.
        if draft.near.is_empty() {
            let first_hops = senders.iter().map(|sender| (sender.node, sender.via.unwrap_or(sender.to)));
            let second_hops = senders.iter().filter_map(|sender| Some((sender.via?, sender.to)));
            draft.link_all(first_hops.chain(second_hops));
        }
        senders
    }

    /// The senders of one flow, which has `sender_count` sending nodes.
    fn add_flow(
        &self,
        draft: &mut Draft,
        flow: FlowKeys<'_>,
        sender_count: u64,
        routes: &[Route],
    ) -> Vec<Sender> {
        let template = self.flow_schedule(draft, flow, sender_count);
        if template.arrivals != Arrivals::ClosedLoop && template.interval_ns == 0 {
            return Vec::new();
        }
        let flow_number = flow.index.unwrap_or(0) as u64;
        let bytes_key = flow.key(&TRAFFIC.bytes);
        let mut dice = draft.dice(bytes_key.path, flow_number);
        let mut senders = Vec::new();
        let mut measured_messages = 0;
        for (route, index) in routes.iter().zip(0..) {
            // The salt gives each sender its own random numbers.
            let salt = flow_number << FLOW_SHIFT | index;
            let interval_ns = template.interval_ns.saturating_mul(route.receivers);
            let mut schedule = Schedule { salt, interval_ns, ..template };
            if schedule.arrivals == Arrivals::Constant {
                // Stagger the senders, so that their messages together are evenly spaced.
                schedule.phase_ns = interval_ns / routes.len() as u64 * index;
            }
            let (count, lease_position) = if schedule.arrivals == Arrivals::ClosedLoop {
                (self.sender_in_flight(index), draft.dice("lease position", index).bits() as i32)
            } else {
                // Lay the measured messages of all senders end to end, starting with a renewal. Exactly one in
                // each lease length then renews a lease, as in a long run, but rounded up.
                let warmup_count = count_messages(schedule, draft.seed, schedule.warmup_us);
                let count = count_messages(schedule, draft.seed, schedule.length_us());
                let position = measured_messages - warmup_count.cast_signed();
                measured_messages += (count - warmup_count).cast_signed();
                (count, position)
            };
            // Without a warm-up, every sender's first lease is measured, which also rounds their number up. Only a
            // new node is sure to have a single lease, and so can start in the middle of it.
            if schedule.warmup_us > 0 && route.from.is_none() {
                schedule.lease_position = Some(lease_position);
            }
            if count == 0 {
                continue;
            }
            // Limit the mean interval so that all `count` messages fit into the duration of the traffic.
            let max_every_us = schedule.length_us() / u64::from(count);
            senders.push(Sender {
                node: route.from.unwrap_or_else(|| draft.add_node()),
                to: route.path.to,
                via: route.path.via,
                at_us: self.start_us,
                count,
                every_us: (interval_ns / 1_000).min(max_every_us),
                bytes: draft.roll(bytes_key, &mut dice),
                class: None,
                schedule,
            });
        }
        senders
    }

    fn add_generated_senders(&self, draft: &mut Draft, receiver: NodeId) -> Vec<Sender> {
        let scenario = draft.scenario.clone();
        let path = Path { via: None, to: receiver };
        let routes = Vec::from_iter((0..self.senders).map(|_| Route { from: None, path, receivers: 1 }));
        let senders = self.add_flow(draft, FlowKeys::shared(&scenario), self.senders, &routes);
        let remedy = if self.in_flight > 0 {
            "raise traffic.in_flight"
        } else {
            "raise the rate or traffic.duration_ms"
        };
        // With Poisson arrivals, a few senders may have no message in a run, so 99 % are enough.
        let active_senders = senders.len() as u64;
        let effect = Effect::lighter_if(active_senders * 100 < self.senders * 99);
        if draft.scenario.draws.contains_key(TRAFFIC.senders.path) {
            draft.report_effect(TRAFFIC.senders.path, self.senders, active_senders, remedy, effect);
        }
        senders
    }

    /// One sender's share of the messages in a closed loop. If they do not divide evenly, the first senders
    /// have one more.
    fn sender_in_flight(&self, sender_index: u64) -> u32 {
        let has_one_more = sender_index < self.in_flight % self.senders;
        (self.in_flight / self.senders) as u32 + u32::from(has_one_more)
    }

    /// Describes the traffic for the generators that aim faults and bursts at it.
    fn steady(&self, senders: &[Sender]) -> Option<Steady> {
        let first = senders.first()?;
        // Evenly spaced traffic repeats after each cycle. The fault generators need its length to make a
        // fault equally likely at every point of the cycle. A cycle is a whole number of send intervals. It
        // lasts at least a second, because ids and timestamps expire in whole seconds.
        let cycle_us = US_PER_S.next_multiple_of((first.schedule.interval_ns / 1_000).max(1));
        Some(Steady {
            receiver: first.to,
            senders: Sender::nodes(senders),
            // A protection that has relays or lanes fills in these two fields afterwards.
            relays: SortedMap::new(),
            lane: 0,
            start_us: self.start_us,
            window_us: self.start_us + self.schedule.warmup_us..self.start_us + self.schedule.length_us(),
            requested_us: self.requested_us,
            cycle_us,
        })
    }
}

/// The mean time between two messages of one sender, which has an equal part of the total rate. It is 0 for a
/// closed loop, which has no rate.
fn sender_interval_ns(senders: u64, total_rate: u64) -> u64 {
    if total_rate == 0 {
        return 0;
    }
    let interval_ns = (u128::from(senders) * NS_PER_S * Notation::ONE as u128).div_ceil(total_rate.into());
    u64::try_from(interval_ns).unwrap_or(u64::MAX)
}

/// The number of messages that a constant or Poisson schedule sends before `until_us`.
fn count_messages(schedule: Schedule, seed: u64, until_us: u64) -> u32 {
    let times_ns = schedule.send_times(seed).take(u32::MAX as usize);
    times_ns.take_while(|time_ns| time_ns / 1_000 < until_us).count() as u32
}

/// Whether a scenario specifies an amount of steady traffic.
pub fn is_used(scenario: &Scenario) -> bool {
    AMOUNT_KEYS.iter().any(|key| scenario.draws.contains_key(key)) && has_traffic_section(scenario.protection)
}

/// Whether the protection has the built-in `[traffic]` section. Compares addresses, because a third-party
/// protection may have its own section of this name.
pub fn has_traffic_section(protection: Protected) -> bool {
    protection.vocabulary().keys().any(|key| std::ptr::eq(key, &TRAFFIC.rate_per_s))
}
