//! Connects a program to the simulator's throughput, backlog and refusal metrics.

use super::Packet;
use super::prelude::*;
use super::service_events::{Fact, Finding};
use crate::figures::ByName;
use crate::ledger::loss::LossCause;
use crate::ledger::spans::{Attack, Site};
use crate::metrics::{Failure, Instrument, Metrics};
use crate::plan::LinkFault;
use crate::world::World;
use crate::world::network::REPLAYED;
use std::any::Any;

/// No event has this cause, so it can share the number of a refusal.
const NO_EFFECT: LossCause = LossCause::new(6, 8, "no-effect");

/// Reports a program's decisions as deliveries and refusals, and runs the program's `custom` instrument, if
/// it has one.
pub(super) struct ProgramInstrument {
    pub custom: Option<Box<dyn Instrument>>,
}

impl Instrument for ProgramInstrument {
    fn begin(&mut self, metrics: &mut Metrics) {
        metrics.routine_reasons.push(super::CHALLENGE);
        // The delivery to a service may have to be retracted.
        if metrics.causes().plan.protection.is_external() {
            metrics.messages.log.get_or_insert_default();
        }
        if let Some(custom) = &mut self.custom {
            custom.begin(metrics);
        }
    }

    fn event(&mut self, event: &Event<'_>, metrics: &mut Metrics) {
        match event.seen::<NodeEvent>() {
            Some(NodeEvent::Acted { message, .. }) => _ = metrics.delivered(message),
            // Refusing an attacker's replay loses no message.
            Some(NodeEvent::Refused { message, copy, why, .. }) if copy != REPLAYED => {
                metrics.refused(message, why)
            }
            _ => {}
        }
        // The response of a service counted as one delivery only until the effects were known.
        if let Some(Finding { message, fact, .. }) = event.seen() {
            if fact.is_absence() {
                metrics.messages.retract(message, Failure::of_loss(NO_EFFECT));
            } else if let Fact::Repeated(effects) = fact
                && let Some(record) = metrics.messages.record(message)
                && record.times_acted > 0
            {
                let uncounted = effects.saturating_sub(std::mem::replace(&mut record.times_acted, effects));
                metrics.messages.account.duplicates += uncounted;
            }
        }
        if let Some(custom) = &mut self.custom {
            custom.event(event, metrics);
        }
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, metrics: &mut Metrics) {
        if let Some(lost) = value.downcast_ref() {
            metrics.lose_answer(*lost);
        }
        if let Some(custom) = &mut self.custom {
            custom.observation(node, value, metrics);
        }
    }

    fn finish(&mut self, figures: &mut ByName<Figure>) {
        if let Some(custom) = &mut self.custom {
            custom.finish(figures);
        }
    }
}

/// Counts a packet that `node` is about to act on as a cost, if its message has been delivered before.
pub(super) fn count_duplicate(world: &mut World, node: NodeId, packet: &Packet) {
    let Some(metrics) = world.metrics() else { return };
    let intended_at = packet.sent.message.intended;
    let is_first = metrics.is_undelivered(packet.id());
    // A sender tries again for lack of an answer, whatever its receiver has forgotten.
    let answer_lost_by =
        if packet.copy > 0 && !packet.duplicate { metrics.answer_lost_by(packet.id()) } else { None };
    let causes = metrics.causes();
    // Only a restart after the first delivery can have made the node forget that.
    let restart = causes.stop_since(node, intended_at);
    if is_first {
        if restart.is_some() {
            causes.node_mut(node).delivered_since_stop.insert(packet.id());
        }
        return;
    }
    metrics.duplicated(packet.id(), |causes| {
        if packet.copy == REPLAYED {
            causes.spans.latest(Site::Node(node), Attack::REPLAY.kind)
        } else if answer_lost_by.is_some() {
            answer_lost_by
        } else if restart.is_some() && !causes.node(node).delivered_since_stop.contains(&packet.id()) {
            restart
        } else if packet.duplicate {
            causes.link_fault((packet.from, node), 0, |fault| matches!(fault, LinkFault::Duplicate { .. }))
        } else {
            None
        }
    });
}
