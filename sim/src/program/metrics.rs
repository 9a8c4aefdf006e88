//! Connects a program to the simulator's throughput, backlog and refusal metrics.

use super::prelude::*;
use crate::figures::ByName;
use crate::ledger::loss::LossCause;
use crate::metrics::{Instrument, Metrics};
use crate::world::network::REPLAYED;

/// Reports a program's decisions as deliveries and refusals, and runs the program's `custom` instrument, if
/// it has one.
pub(super) struct ProgramInstrument {
    pub custom: Option<Box<dyn Instrument>>,
}

impl Instrument for ProgramInstrument {
    fn begin(&mut self, metrics: &mut Metrics) {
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
        // The sender has withheld the message.
        if let Event::NotSent { message, cause: LossCause::REFUSED, .. } = *event {
            metrics.refused(message, super::WITHHELD);
        }
        if let Some(custom) = &mut self.custom {
            custom.event(event, metrics);
        }
    }

    fn finish(&mut self, figures: &mut ByName<Figure>) {
        if let Some(custom) = &mut self.custom {
            custom.finish(figures);
        }
    }
}
