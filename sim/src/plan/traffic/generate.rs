//! Turns the `[traffic]` keys into sender nodes and their schedules.

use super::schedule::{Arrivals, Schedule};
use super::{AMOUNT_KEYS, MAX_MESSAGES, TRAFFIC};
use crate::plan::generator::TIME;
use crate::plan::generator::adjust::Dependency;
use crate::plan::series::{self, Steady};
use crate::plan::{Draft, Entry, Key, Notation, Scenario};
use crate::units::NodeId;
use crate::words::count;
use std::collections::BTreeMap;

const US_PER_S: u64 = 1_000_000;
const NS_PER_S: u128 = 1_000_000_000;

/// The steady load of one seed.
#[derive(Debug)]
pub struct Traffic {
    senders: u64,
    in_flight: u64,
    start_us: u64,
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
    /// The action's `count`.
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
    /// Samples the keys, and extends the fault period to cover the traffic. Call it before generating anything else.
    /// Returns `None` if the scenario has no traffic.
    pub fn sample(draft: &mut Draft) -> Option<Self> {
        if !has_section(&draft.scenario) {
            return None;
        }
        draft.check_dependencies(&[Dependency { keys: &["traffic.*"], any_of: &AMOUNT_KEYS }]);
        if !is_used(&draft.scenario) {
            return None;
        }
        let value = |key: &Key| draft.roll::<u64>(key, &mut draft.dice(key.path, 0));
        let senders = value(&TRAFFIC.senders);
        let in_flight = value(&TRAFFIC.in_flight);
        let rate = value(&TRAFFIC.rate_per_s) + senders * value(&TRAFFIC.sender_rate_per_s);
        let arrivals = match value(&TRAFFIC.arrivals) {
            _ if in_flight > 0 => Arrivals::ClosedLoop,
            _ if rate == 0 => return None,
            0 => Arrivals::Constant,
            _ => Arrivals::Poisson,
        };
        let interval_ns = match rate {
            0 => 0,
            _ => (u128::from(senders) * NS_PER_S * Notation::ONE as u128).div_ceil(rate.into()),
        };
        let requested_ms = value(&TRAFFIC.duration_ms);
        let duration_us = series::fitted_duration_us(&draft.scenario, requested_ms * 1_000);
        let remedy = "the measured time was lengthened to fit its faults and bursts";
        draft.changed(TRAFFIC.duration_ms.path, requested_ms, duration_us / 1_000, remedy);
        let schedule = Schedule {
            arrivals,
            interval_ns: u64::try_from(interval_ns).unwrap_or(u64::MAX),
            phase_ns: 0,
            jitter_us: value(&TRAFFIC.jitter_us),
            warmup_us: value(&TRAFFIC.warmup_ms) * 1_000,
            duration_us,
            salt: 0,
        };
        let start_us = value(&TRAFFIC.start_ms) * 1_000;
        draft.extend_chaos(start_us + schedule.length_us() + series::longest_us(&draft.scenario));
        Some(Self { senders, in_flight, start_us, schedule })
    }

    /// Adds a node for each sender that has something to send. The caller links it to the receiver.
    pub fn add_senders(&self, draft: &mut Draft) -> Vec<Sender> {
        let to = draft.hubs.first().map_or(NodeId(0), |hub| hub.node);
        let mut dice = draft.dice(TRAFFIC.bytes.path, 0);
        let mut senders = Vec::new();
        for index in 0..self.senders {
            let mut schedule = Schedule { salt: index, ..self.schedule };
            if schedule.arrivals == Arrivals::Constant {
                schedule.phase_ns = schedule.interval_ns / self.senders * index;
            }
            let count = if schedule.arrivals == Arrivals::ClosedLoop {
                (self.in_flight / self.senders) as u32 + u32::from(index < self.in_flight % self.senders)
            } else {
                let times = schedule.send_times(draft.seed).take(u32::MAX as usize);
                times.take_while(|ns| ns / 1_000 < schedule.length_us()).count() as u32
            };
            if count == 0 {
                continue;
            }
            senders.push(Sender {
                node: draft.add_node(),
                to,
                at_us: self.start_us,
                count,
                every_us: (schedule.interval_ns / 1_000).min(schedule.length_us() / u64::from(count)),
                bytes: draft.roll(&TRAFFIC.bytes, &mut dice),
                schedule,
            });
        }
        let remedy = if self.in_flight > 0 {
            "raise traffic.in_flight"
        } else {
            "raise the rate or traffic.duration_ms"
        };
        draft.adjusted(&TRAFFIC.senders, self.senders, senders.len() as u64, remedy);
        if !senders.is_empty() {
            draft.steady = Some(self.steady(to, &senders));
        }
        senders
    }

    fn steady(&self, receiver: NodeId, senders: &[Sender]) -> Steady {
        // Whole seconds matter too, because ids and timestamps expire by them.
        let cycle_us = US_PER_S.next_multiple_of((self.schedule.interval_ns / 1_000).max(1));
        Steady {
            receiver,
            senders: senders.iter().map(|sender| sender.node).collect(),
            relays: BTreeMap::new(),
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
        self.more.push(node);
        node
    }

    /// Links a node to the receiver of the traffic, as a spoke, so that link faults affect the traffic.
    pub(crate) fn add_spoke(&mut self, node: NodeId, receiver: NodeId) {
        self.link(node, receiver);
        if let Some(hub) = self.hubs.first_mut() {
            hub.spokes.push(node);
        }
    }
}

/// Whether a scenario specifies an amount of steady traffic.
pub fn is_used(scenario: &Scenario) -> bool {
    AMOUNT_KEYS.iter().any(|key| scenario.draws.contains_key(key)) && has_section(scenario)
}

/// Compares by identity, because a third-party protection may have its own section of this name.
fn has_section(scenario: &Scenario) -> bool {
    scenario.protection.vocabulary().keys().any(|key| std::ptr::eq(key, &TRAFFIC.rate_per_s))
}

/// Finds keys of traffic, faults and bursts that cannot be used together. Returns the key at fault and an explanation.
pub fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    if let Some(conflict) = series::conflict(scenario) {
        return Some(conflict);
    }
    if !is_used(scenario) {
        return None;
    }
    let max = |key: &Key| u128::from(scenario.draw(key).bounds().1.unsigned_abs());
    let amounts = [&TRAFFIC.rate_per_s, &TRAFFIC.sender_rate_per_s, &TRAFFIC.in_flight];
    let mut used = amounts.into_iter().filter(|key| max(key) > 0);
    let amount = used.next()?.path;
    if let Some(second) = used.next() {
        return Some((second.path, format!("cannot be combined with {amount}: set one of them to 0")));
    }
    if max(&TRAFFIC.in_flight) > 0 {
        let unused = [&TRAFFIC.arrivals, &TRAFFIC.jitter_us].into_iter().find(|key| max(key) > 0)?;
        return Some((
            unused.path,
            format!("applies to a rate, not to {amount}: set it to {}", Notation::of(unused, &[]).format(0)),
        ));
    }
    let rate = max(&TRAFFIC.rate_per_s) + max(&TRAFFIC.senders) * max(&TRAFFIC.sender_rate_per_s);
    let requested_us = max(&TRAFFIC.duration_ms) as u64 * 1_000;
    let duration_us = series::fitted_duration_us(scenario, requested_us);
    let length_ms = max(&TRAFFIC.warmup_ms) + u128::from(duration_us / 1_000);
    let messages = u64::try_from(rate * length_ms / 1_000 / Notation::ONE as u128).unwrap_or(u64::MAX);
    if messages <= MAX_MESSAGES {
        return None;
    }
    let what =
        format!("expected at most {} messages in a run, found {}", count(MAX_MESSAGES), count(messages));
    let length = if duration_us > requested_us {
        "the period or duration of the faults"
    } else {
        "traffic.duration_ms"
    };
    Some((amount, format!("{what}: lower the rate or {length}")))
}
