//! `streams/conservation`: at the end of a run, every message is dispatched, held as mail, or lost for
//! exactly one known cause.
//!
//! The shared model tracks the delivery status of each message in `fates`, so this monitor reads no events.

use super::prelude::*;
use crate::event::loss;
use crate::model::deliveries::DeliveryStatus;

/// The tolerated deviation for a message that is lost because its caller cancelled the request.
pub(crate) const CANCELLED_CALLER: &str = "cancelled-caller";

/// Checks the final status of every message when the run ends.
#[derive(Default)]
pub(crate) struct Conservation;

impl Monitor for Conservation {
    reads!();

    fn event(&mut self, _: &Event<'_>, _: &Now<'_>, _: &mut Found) {}

    fn end(&mut self, now: &Now<'_>, findings: &mut Found) {
        let mut unexplained = Vec::new();
        // This covers every message of the plan, including those that the workload never asked to send.
        for (message, status) in now.fates.endings() {
            if status != DeliveryStatus::NotIntended {
                findings.checked();
            }
            match status {
                DeliveryStatus::Unexplained => unexplained.push(message),
                DeliveryStatus::Lost(loss::CALLER_GONE) => findings.tolerated(CANCELLED_CALLER),
                DeliveryStatus::NotIntended
                | DeliveryStatus::Dispatched
                | DeliveryStatus::Held
                | DeliveryStatus::Lost(_) => {}
            }
        }
        if let Some(first) = unexplained.first() {
            let description = format!(
                "message {first} was neither dispatched nor lost for a known cause; {} in total",
                unexplained.len()
            );
            findings.violation(None::<NodeId>, description);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::*;

    fn intended(ledger: &mut Ledger, ordinal: u32) {
        let node = NodeId(SENDER);
        let to = NodeId(RECEIVER);
        let class = Class::Application;
        ledger.event(&Event::World(World::Intended {
            message: message(ordinal),
            node,
            to,
            lane: class.into(),
        }));
    }

    #[test]
    fn a_message_lost_without_a_cause_is_a_violation() {
        let messages = 3;
        let mut ledger = Ledger::checking(Conservation::ID, plan_of_a_burst(SENDER, RECEIVER, messages));
        ledger.restarted(SENDER);
        (0..messages).for_each(|ordinal| intended(&mut ledger, ordinal));
        // Message 0 is dispatched and message 1 is cancelled. Nothing explains message 2.
        ledger.message_dispatched(message(0), &first_transaction());
        ledger.event(&Event::World(World::NotSent {
            message: message(1),
            node: NodeId(SENDER),
            cause: loss::CALLER_GONE,
        }));
        let descriptions = ledger.finish();
        assert_eq!(
            descriptions,
            ["message 0#2 was neither dispatched nor lost for a known cause; 1 in total"]
        );
    }

    #[test]
    fn a_cancelled_request_counts_as_a_deviation() {
        let mut ledger = Ledger::checking(Conservation::ID, plan_of_a_burst(SENDER, RECEIVER, 1));
        intended(&mut ledger, 0);
        ledger.event(&Event::World(World::NotSent {
            message: message(0),
            node: NodeId(SENDER),
            cause: loss::CALLER_GONE,
        }));
        let (descriptions, deviations) = ledger.finish_with_deviations();
        assert_eq!((descriptions.len(), deviations.get(CANCELLED_CALLER)), (0, Some(&1)));
    }
}
