//! `streams/conservation`: at the end of a run, every message is dispatched, held as mail, or lost for
//! exactly one known cause.

use super::prelude::*;
use crate::protections::streams::model::deliveries::DeliveryStatus;

/// The tolerated deviation for a message that is lost because its caller cancelled the request.
pub const CANCELLED_CALLER: &str = "cancelled-caller";

/// Checks the ending of every message when the run ends.
#[derive(Default)]
pub struct Conservation;

impl Monitor for Conservation {
    reads!();

    fn event(&mut self, _: &Event<'_>, _: &Now<'_>, _: &mut Found) {}

    fn end(&mut self, now: &Now<'_>, found: &mut Found) {
        let mut unexplained = Vec::new();
        for (message, ending) in now.fates.endings() {
            if ending != DeliveryStatus::NotIntended {
                found.checked();
            }
            match ending {
                DeliveryStatus::Unexplained => unexplained.push(message),
                DeliveryStatus::Lost(LossCause::CALLER_GONE) => found.tolerated(CANCELLED_CALLER),
                DeliveryStatus::NotIntended
                | DeliveryStatus::Dispatched
                | DeliveryStatus::Held
                | DeliveryStatus::Lost(_) => {}
            }
        }
        if let Some(first) = unexplained.first() {
            let saw = format!(
                "message {first} was neither dispatched nor lost for a known cause; {} in total",
                unexplained.len()
            );
            found.violation(None::<NodeId>, saw);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::event::{Observed, World};
    use crate::protections::streams::invariants::fake::{Ledger, message, plan_of_a_burst, transaction};
    use crate::units::{Life, NodeId};
    use groundhog_engine::streams::key::Class;
    use groundhog_engine::streams::window::VerdictKind;

    fn intended(ledger: &mut Ledger, ordinal: u32) {
        let node = NodeId(1);
        let to = NodeId(3);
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
        let mut ledger = Ledger::checking(Conservation::ID, plan_of_a_burst(1, 3, 3));
        ledger.restarted(1);
        (0..3).for_each(|ordinal| intended(&mut ledger, ordinal));
        let sent = transaction(1, 3, 0, 1);
        let verdict = VerdictKind::First;
        let message_0 = Some(message(0));
        let node = NodeId(3);
        let life = Life(0);
        let intended_ns = 0;
        let sent_ns = 0;
        ledger.event(&Event::Seen(Observed::Dispatched {
            message: message_0,
            node,
            life,
            transaction: sent,
            verdict,
            intended_ns,
            sent_ns,
        }));
        ledger.event(&Event::World(World::NotSent {
            message: message(1),
            node: NodeId(1),
            cause: LossCause::CALLER_GONE,
        }));
        let saw = ledger.finish();
        assert_eq!(saw, ["message 0#2 was neither dispatched nor lost for a known cause; 1 in total"]);
    }

    #[test]
    fn a_cancelled_request_counts_as_a_deviation() {
        let mut ledger = Ledger::checking(Conservation::ID, plan_of_a_burst(1, 3, 1));
        intended(&mut ledger, 0);
        ledger.event(&Event::World(World::NotSent {
            message: message(0),
            node: NodeId(1),
            cause: LossCause::CALLER_GONE,
        }));
        let (saw, deviations) = ledger.finish_with_deviations();
        assert_eq!((saw.len(), deviations.get(CANCELLED_CALLER)), (0, Some(&1)));
    }
}
