//! The latency distribution of each class.

use super::*;
use crate::latency::Latency;

/// Replaces the send times of held mail, whose delay says nothing about the engine.
pub const NO_LATENCY: u64 = u64::MAX;

#[derive(Default)]
pub struct Latencies([Latency; 4]);

impl Monitor for Latencies {
    reads!(Seen { Dispatched });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
        if let Event::Seen(Observed::Dispatched { transaction, intended_ns, sent_ns, .. }) = *event
            && now.is_first_dispatch
            && intended_ns != NO_LATENCY
        {
            let since = |ns| now.at.0.saturating_sub(ns);
            self.0[transaction.stream.class.index()].record(since(intended_ns), since(sent_ns));
        }
    }

    fn figures(&mut self, _: &Now<'_>) -> Figures {
        let latencies = Shape::Latency(Class::ALL.iter().map(Class::id).zip(take(&mut self.0)).collect());
        let note = "Simulated time from the intended send time to delivery. A dash means fewer than ten samples above the \
                    percentile.";
        vec![("latency", Figure { note, ..Figure::new("Latency", "messages", latencies) })]
    }
}
