//! The metrics that every program has.

use super::prelude::*;
use crate::figures::ByName;
use crate::ledger::loss::LossCause;
use crate::metrics::{Instrument, Metrics};
use crate::world::network::REPLAYED;

/// Reports a program's decisions as deliveries and refusals, and runs the program's own instrument.
pub(super) struct ProgramInstrument(pub Option<Box<dyn Instrument>>);

impl Instrument for ProgramInstrument {
    fn begin(&mut self, metrics: &mut Metrics) {
        if let Some(own) = &mut self.0 {
            own.begin(metrics);
        }
    }

    fn event(&mut self, event: &Event<'_>, metrics: &mut Metrics) {
        match event.seen::<NodeEvent>() {
            Some(NodeEvent::Acted { message, .. }) => _ = metrics.delivered(message),
            Some(NodeEvent::Refused { message, copy, why, .. }) if copy != REPLAYED => {
                metrics.refused(message, why)
            }
            _ => {}
        }
        if let Event::NotSent { message, cause: LossCause::REFUSED, .. } = *event {
            metrics.refused(message, super::WITHHELD);
        }
        if let Some(own) = &mut self.0 {
            own.event(event, metrics);
        }
    }

    fn finish(&mut self, figures: &mut ByName<Figure>) {
        if let Some(own) = &mut self.0 {
            own.finish(figures);
        }
    }
}
