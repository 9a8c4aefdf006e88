//! Measures the time from sending a message to its first dispatch, for each class.

use super::*;
use groundhog_core::latency::Latency;

/// Replaces the send times of held mail, whose delay says nothing about the engine.
pub const NO_LATENCY: u64 = u64::MAX;

/// The latency distribution of each class.
#[derive(Default)]
pub struct Latencies {
    by_class: [Latency; 4],
}

impl Monitor for Latencies {
    reads!(Seen { Dispatched });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
        if let Event::Seen(Observed::Dispatched { transaction, intended_ns, sent_ns, .. }) = *event
            && now.is_first_dispatch
            && intended_ns != NO_LATENCY
        {
            let elapsed_since = |start_ns| now.at.0.saturating_sub(start_ns);
            self.by_class[transaction.stream.class.index()]
                .record(elapsed_since(intended_ns), elapsed_since(sent_ns));
        }
    }

    fn figures(&mut self, _: &Now<'_>) -> Figures {
        let latencies =
            Shape::Latency(Class::ALL.iter().map(Class::id).zip(take(&mut self.by_class)).collect());
        let note = "Simulated time from the intended send time to delivery. A dash means fewer than ten samples above the \
                    percentile.";
        vec![("latency", Figure { note, ..Figure::new("Latency", "messages", latencies) })]
    }
}
