//! Compares the reported costs of faults with what became of each message in the same plan without them.

mod catalogue;
mod follow;
mod messages_csv;
mod output;
mod small_plans;

use groundhog_core::ledger::observer::Line;
use groundhog_core::metrics::effects::summary::FaultEffect;
use groundhog_sim::ledger::event::Event;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::units::{MessageId, SimTime};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Cost {
    undelivered: u64,
    delayed: u64,
}

struct ObservedRun {
    /// From the run's events. `None` for a message that never arrived.
    latencies_ns: BTreeMap<MessageId, Option<u64>>,
    /// The delivered messages, in order of arrival.
    arrivals: Vec<(MessageId, u64)>,
    reported: BTreeMap<&'static str, FaultEffect>,
}

impl ObservedRun {
    fn new(plan: &Value) -> Self {
        // A paused sender gets its messages late. The times of steady traffic, which has options, are not known here.
        let bursts = plan["actions"].as_array().unwrap().iter().filter(|action| action["options"].is_null());
        let pace = |burst: &Value| {
            Some((burst["id"].as_u64()?, (burst["at_us"].as_u64()?, burst["every_us"].as_u64()?)))
        };
        let paces = BTreeMap::from_iter(bursts.filter_map(pace));
        let plan = Plan::from_json(&plan.to_string()).expect("the plan is valid");
        let (sender, receiver) = std::sync::mpsc::channel();
        let mut offers = BTreeMap::new();
        let mut awaited = BTreeSet::new();
        let mut options = RunOptions::default();
        options.ledger.sink = Some(Box::new(move |line: &Line<'_>| {
            // The retries of `recovery/delivers` are no part of the workload.
            if let Event::Intended { message, .. } = *line.event
                && !message.is_retry()
            {
                let due_at = paces.get(&message.action.0.into()).map_or(line.at, |(at_us, every_us)| {
                    SimTime::from_us(at_us + every_us.saturating_mul(message.ordinal.into()))
                });
                offers.insert(message, due_at.min(line.at));
                awaited.insert(message);
                sender.send((message, None)).unwrap();
            }
            let mut arrived = line.event.dispatched().filter(|message| awaited.remove(message));
            // Mail arrives when it is taken, not when it is admitted.
            if line.event.word() == "mail"
                && let Some(&message) = offers.keys().find(|id| line.text.ends_with(&format!(" {id}")))
            {
                if line.text.contains(" held by n") {
                    awaited.remove(&message);
                    sender.send((message, None)).unwrap();
                } else if line.text.contains(" taken message") && !line.text.contains("being taken") {
                    arrived = Some(message);
                }
            }
            if let Some(message) = arrived {
                sender.send((message, Some(line.at.0 - offers[&message].0))).unwrap();
            }
        }));
        let outcome = run(&plan, options).expect("the plan runs");
        let reported = outcome.readings().effects.into_iter().map(|effect| (effect.kind, effect.traced));
        let events = Vec::from_iter(receiver.try_iter());
        let latencies_ns = BTreeMap::from_iter(events.iter().copied());
        let final_events = events.iter().filter(|(message, ns)| latencies_ns[message] == *ns);
        let arrivals = final_events.filter_map(|(message, ns)| Some((*message, (*ns)?))).collect();
        Self { latencies_ns, arrivals, reported: reported.collect() }
    }

    /// How many more messages are missing than in `healthy`, and how many took more than twice both their own
    /// latency there and the p90 of the earlier messages that did not.
    fn real_cost(&self, healthy: &Self) -> Cost {
        let mut usual_ns: Vec<u64> = Vec::new();
        let mut delayed = 0;
        for &(message, ns) in &self.arrivals {
            let own_ns = healthy.latencies_ns.get(&message).copied().flatten().unwrap_or(0);
            if ns <= 2 * own_ns {
                usual_ns.insert(usual_ns.partition_point(|other| *other < own_ns), own_ns);
            } else if usual_ns.get(usual_ns.len() * 9 / 10).is_none_or(|p90_ns| ns > 2 * p90_ns) {
                delayed += 1;
            }
        }
        let missing = |run: &Self| run.latencies_ns.values().filter(|ns| ns.is_none()).count() as u64;
        Cost { undelivered: missing(self).saturating_sub(missing(healthy)), delayed }
    }

    fn reported_cost(&self, kinds: &[&str]) -> Cost {
        let effects = || kinds.iter().filter_map(|kind| self.reported.get(kind));
        Cost {
            undelivered: effects().map(FaultEffect::undelivered).sum(),
            delayed: effects().map(|effect| effect.delayed).sum(),
        }
    }
}

fn list(value: &mut Value) -> &mut Vec<Value> {
    value.as_array_mut().expect("a list")
}
