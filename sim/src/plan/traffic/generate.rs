//! Turns the `[traffic]` keys into sender nodes and their schedules.
//!
//! A protection calls [`Traffic::sample`] and then [`Traffic::add_senders`] while it generates a plan.
//! [`conflict`] validates the keys beforehand. Rates are stored in millionths of a message per second
//! ([`Notation::ONE`] is one message per second). In a *closed loop*, a fixed number of messages is in
//! flight, and there is no rate.
//!
//! `Draft` is the plan that is being generated. Its methods `adjusted` and `report_change` tell the user if a
//! requested value was changed. A *hub* is a node that many others talk to.

use super::schedule::{Arrivals, Schedule};
use super::{AMOUNT_KEYS, MAX_MESSAGES, TRAFFIC};
use crate::plan::generator::TIME;
use crate::plan::generator::adjust::Dependency;
use crate::plan::series::{self, Steady};
use crate::plan::{Draft, Entry, Key, Notation, Scenario};
use crate::sorted::SortedMap;
use crate::units::NodeId;
use crate::words::count;

const US_PER_S: u64 = 1_000_000;
const NS_PER_S: u128 = 1_000_000_000;

/// The steady load of one seed.
#[derive(Debug)]
pub struct Traffic {
    senders: u64,
    /// The number of messages in flight from all senders in a closed loop, or 0 for a rate.
    in_flight: u64,
    start_us: u64,
    /// The template from which each sender's schedule is derived.
    schedule: Schedule,
}

/// One sender, which the protection turns into a send action.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Sender {
    /// The sending node.
    pub node: NodeId,
    /// The receiving node.
    pub to: NodeId,
    /// The time of the action.
    pub at_us: u64,
    /// The action's `count`: the number of messages in total, or in flight in a closed loop.
    pub count: u32,
    /// Mean time between two messages.
    pub every_us: u64,
    /// Bytes of data in each message.
    pub bytes: u32,
    schedule: Schedule,
}

impl Sender {
    /// Attaches this sender's schedule to the protection's send action, which must have a `count` field.
    pub fn scheduled(&self, send: &Entry) -> Entry {
        send.with_options(&self.schedule)
    }
}

impl Traffic {
    /// Samples the keys, and extends the fault period to cover the traffic. Call it before generating
    /// anything else. Returns `None` if the scenario has no traffic.
    pub fn sample(draft: &mut Draft) -> Option<Self> {
        if !has_traffic_section(&draft.scenario) {
            return None;
        }
        // The other traffic keys have no effect unless one of `AMOUNT_KEYS` is set.
        draft.check_dependencies(&[Dependency { keys: &["traffic.*"], any_of: &AMOUNT_KEYS }]);
        if !is_used(&draft.scenario) {
            return None;
        }
        // Each key has its own random stream, named after its path.
        let sample_key = |key: &Key| draft.roll::<u64>(key, &mut draft.dice(key.path, 0));
        let senders = sample_key(&TRAFFIC.senders);
        let in_flight = sample_key(&TRAFFIC.in_flight);
        let total_rate = sample_key(&TRAFFIC.rate_per_s) + senders * sample_key(&TRAFFIC.sender_rate_per_s);
        let is_poisson = sample_key(&TRAFFIC.arrivals) != 0;
        let arrivals = if in_flight > 0 {
            Arrivals::ClosedLoop
        } else if total_rate == 0 {
            return None;
        } else if is_poisson {
            Arrivals::Poisson
        } else {
            Arrivals::Constant
        };
        // The mean time between two messages of one sender, which has an equal part of the total rate.
        let interval_ns = match total_rate {
            // A closed loop has no interval.
            0 => 0,
            _ => (u128::from(senders) * NS_PER_S * Notation::ONE as u128).div_ceil(total_rate.into()),
        };
        let requested_ms = sample_key(&TRAFFIC.duration_ms);
        let duration_us = series::fitted_duration_us(&draft.scenario, requested_ms * 1_000);
        let remedy = "the measured time was lengthened to fit its faults and bursts";
        draft.report_change(TRAFFIC.duration_ms.path, requested_ms, duration_us / 1_000, remedy);
        let schedule = Schedule {
            arrivals,
            interval_ns: u64::try_from(interval_ns).unwrap_or(u64::MAX),
            phase_ns: 0,
            jitter_us: sample_key(&TRAFFIC.jitter_us),
            warmup_us: sample_key(&TRAFFIC.warmup_ms) * 1_000,
            duration_us,
            salt: 0,
        };
        let start_us = sample_key(&TRAFFIC.start_ms) * 1_000;
        // Leave room for the longest fault or burst to start at the very end of the traffic.
        draft.extend_chaos(start_us + schedule.length_us() + series::longest_us(&draft.scenario));
        Some(Self { senders, in_flight, start_us, schedule })
    }

    /// Adds a node for each sender that has something to send. The caller links it to the receiver.
    pub fn add_senders(&self, draft: &mut Draft) -> Vec<Sender> {
        let receiver = draft.hubs.first().map_or(NodeId(0), |hub| hub.node);
        let mut dice = draft.dice(TRAFFIC.bytes.path, 0);
        let mut senders = Vec::new();
        for index in 0..self.senders {
            // The salt gives each sender its own random numbers.
            let mut schedule = Schedule { salt: index, ..self.schedule };
            if schedule.arrivals == Arrivals::Constant {
                // Stagger the senders, so that their messages together are evenly spaced.
                schedule.phase_ns = schedule.interval_ns / self.senders * index;
            }
            let count = if schedule.arrivals == Arrivals::ClosedLoop {
                // Divide the messages evenly. The first senders take one each of the remainder.
                let takes_extra = index < self.in_flight % self.senders;
                (self.in_flight / self.senders) as u32 + u32::from(takes_extra)
            } else {
                let times_ns = schedule.send_times(draft.seed).take(u32::MAX as usize);
                times_ns.take_while(|time_ns| time_ns / 1_000 < schedule.length_us()).count() as u32
            };
            if count == 0 {
                continue;
            }
            // Limit the mean interval so that all `count` messages fit into the duration of the traffic.
            let max_every_us = schedule.length_us() / u64::from(count);
            senders.push(Sender {
                node: draft.add_node(),
                to: receiver,
                at_us: self.start_us,
                count,
                every_us: (schedule.interval_ns / 1_000).min(max_every_us),
                bytes: draft.roll(&TRAFFIC.bytes, &mut dice),
                schedule,
            });
        }
        let remedy = if self.in_flight > 0 {
            "raise traffic.in_flight"
        } else {
            "raise the rate or traffic.duration_ms"
        };
        // Report it if some senders were left out.
        draft.adjusted(&TRAFFIC.senders, self.senders, senders.len() as u64, remedy);
        if !senders.is_empty() {
            draft.steady = Some(self.steady(receiver, &senders));
        }
        senders
    }

    /// Describes the traffic for the generators that aim faults and bursts at it.
    fn steady(&self, receiver: NodeId, senders: &[Sender]) -> Steady {
        // Evenly spaced traffic repeats after each cycle. The fault generators need its length to make a
        // fault equally likely at every point of the cycle. A cycle is a whole number of send intervals. It
        // lasts at least a second, because ids and timestamps expire in whole seconds.
        let cycle_us = US_PER_S.next_multiple_of((self.schedule.interval_ns / 1_000).max(1));
        Steady {
            receiver,
            senders: senders.iter().map(|sender| sender.node).collect(),
            // A protection that has relays or lanes fills in these two fields afterwards.
            relays: SortedMap::new(),
            lane: 0,
            start_us: self.start_us,
            window_us: self.start_us + self.schedule.warmup_us..self.start_us + self.schedule.length_us(),
            cycle_us,
        }
    }
}

impl Draft {
    /// Makes the fault period last until at least `until_us`, and keeps the settling time after it.
    pub(crate) fn extend_chaos(&mut self, until_us: u64) {
        let added_us = until_us.saturating_sub(self.chaos_us);
        let remedy = "it must cover the traffic and the mail loss; shorten those";
        self.adjusted(&TIME.chaos_ms, self.chaos_us / 1_000, (self.chaos_us + added_us) / 1_000, remedy);
        self.chaos_us += added_us;
        self.end_us += added_us;
    }

    /// Adds a node to those of the scenario. It has its own cores and clock.
    pub(crate) fn add_node(&mut self) -> NodeId {
        let index = self.scenario.nodes as usize + self.more.len();
        let node = NodeId(index as u16);
        // `more` has one entry for each added node, which names the node whose cores and clock it copies.
        // This node copies no other, so its entry is its own id.
        self.more.push(node);
        node
    }

    /// Links a node to the receiver of the traffic, which is the first hub. Link faults prefer a hub's
    /// neighbours (its *spokes*), so the node becomes one of them.
    pub(crate) fn add_spoke(&mut self, node: NodeId, receiver: NodeId) {
        self.link(node, receiver);
        if let Some(hub) = self.hubs.first_mut() {
            hub.spokes.push(node);
        }
    }
}

/// Whether a scenario specifies an amount of steady traffic.
pub fn is_used(scenario: &Scenario) -> bool {
    AMOUNT_KEYS.iter().any(|key| scenario.draws.contains_key(key)) && has_traffic_section(scenario)
}

/// Whether the protection has the built-in `[traffic]` section. Compares addresses, because a third-party
/// protection may have its own section of this name.
fn has_traffic_section(scenario: &Scenario) -> bool {
    scenario.protection.vocabulary().keys().any(|key| std::ptr::eq(key, &TRAFFIC.rate_per_s))
}

/// Finds keys of traffic, faults and bursts that cannot be used together. Returns the path of the offending
/// key and an explanation.
pub fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    if let Some(conflict) = series::conflict(scenario) {
        return Some(conflict);
    }
    if !is_used(scenario) {
        return None;
    }
    // The highest value that a key can have in any seed.
    let max_value = |key: &Key| {
        let (_, max) = scenario.draw(key).bounds();
        u128::from(max.unsigned_abs())
    };

    // Only one key may set the amount of traffic.
    let amount_keys = [&TRAFFIC.rate_per_s, &TRAFFIC.sender_rate_per_s, &TRAFFIC.in_flight];
    let mut used_amount_keys = amount_keys.into_iter().filter(|key| max_value(key) > 0);
    let amount_path = used_amount_keys.next()?.path;
    if let Some(second) = used_amount_keys.next() {
        return Some((second.path, format!("cannot be combined with {amount_path}: set one of them to 0")));
    }

    // A closed loop conflicts only with the keys that shape a rate.
    if max_value(&TRAFFIC.in_flight) > 0 {
        let rate_key = [&TRAFFIC.arrivals, &TRAFFIC.jitter_us].into_iter().find(|key| max_value(key) > 0)?;
        // The default of both keys is stored as 0. Format it as the user would write it.
        let default = Notation::for_key(rate_key, &[]).format(0);
        return Some((
            rate_key.path,
            format!("applies to a rate, not to {amount_path}: set it to {default}"),
        ));
    }

    // A rate must not produce too many messages.
    let total_rate =
        max_value(&TRAFFIC.rate_per_s) + max_value(&TRAFFIC.senders) * max_value(&TRAFFIC.sender_rate_per_s);
    let requested_us = max_value(&TRAFFIC.duration_ms) as u64 * 1_000;
    let duration_us = series::fitted_duration_us(scenario, requested_us);
    let length_ms = max_value(&TRAFFIC.warmup_ms) + u128::from(duration_us / 1_000);
    let messages = u64::try_from(total_rate * length_ms / 1_000 / Notation::ONE as u128).unwrap_or(u64::MAX);
    if messages <= MAX_MESSAGES {
        return None;
    }
    let problem =
        format!("expected at most {} messages in a run, found {}", count(MAX_MESSAGES), count(messages));
    let cause_of_length = if duration_us > requested_us {
        "the period or duration of the faults"
    } else {
        "traffic.duration_ms"
    };
    Some((amount_path, format!("{problem}: lower the rate or {cause_of_length}")))
}
