//! Messages over time, and how long they took.

use super::*;
use crate::latency::Latency;

/// The instants of what was held on its way: how long that took says nothing of the engine.
pub const NO_LATENCY: u64 = u64::MAX;

/// See the module.
#[derive(Default)]
pub struct Traffic {
    intended: Vec<u64>,
    dispatched: [Vec<u64>; 4],
    latencies: [Latency; 4],
    longest: [Vec<u64>; 4],
}

impl Monitor for Traffic {
    reads!(World { Intended } Seen { Dispatched });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
        match *event {
            Event::World(World::Intended { .. }) => *at_slice(&mut self.intended, now) += 1,
            Event::Seen(Seen::Dispatched { transaction, intended_ns, sent_ns, .. }) => {
                let class = transaction.stream.class.index();
                *at_slice(&mut self.dispatched[class], now) += 1;
                if now.is_first_dispatch && intended_ns != NO_LATENCY {
                    let since = |ns| now.at.0.saturating_sub(ns);
                    self.latencies[class].record(since(intended_ns), since(sent_ns));
                    let longest = at_slice(&mut self.longest[class], now);
                    *longest = since(intended_ns).max(*longest);
                }
            }
            _ => {}
        }
    }

    fn figures(&mut self, _: &Now<'_>) -> Figures {
        let classes = || Class::ALL.iter().map(Class::id);
        let mut lines: ByName<_> = classes().zip(take(&mut self.dispatched)).collect();
        lines.insert("intended", take(&mut self.intended));
        let latencies = Shape::Latency(classes().zip(take(&mut self.latencies)).collect());
        let longest = Shape::Longest(classes().zip(take(&mut self.longest)).collect());
        let note = "Simulated time from the intended send time to delivery. A dash means fewer than ten samples above the \
                    percentile.";
        vec![
            ("latency", Figure { note, ..Figure::new("Latency", "messages", latencies) }),
            ("longest-latency", Figure::new("Longest latency", "nanoseconds", longest)),
            ("traffic", Figure::new("Messages intended and dispatched", "messages", Shape::Rates(lines))),
        ]
    }
}
