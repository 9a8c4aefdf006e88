//! Captions for the events of the registry in a sequence diagram.

use groundhog_core::ledger::observer::Line;
use groundhog_engine::registry::events::RegistryEvent;
use groundhog_programs::registry::Observed;
use groundhog_reports::sequence_diagram::Mark;
use groundhog_reports::timeline::Caption;

/// The caption of an event that the engine reports, or `None` to omit it from the diagram.
pub fn engine_caption(line: &Line<'_>, event: &RegistryEvent) -> Option<Caption> {
    match event {
        // Omit the expiry time. The preceding `Checked` row shows it as the time left, which is easier to
        // read.
        RegistryEvent::Reserved { id, held, .. } => {
            Some(Caption::new(line, Mark::Plain, format!("reserve the id of message {id}; ids held: {held}")))
        }
        // The node records the same refusal next, so this row would be a duplicate.
        RegistryEvent::Refused { .. } => None,
        _ => Some(Caption::verbatim(line, Mark::Plain)),
    }
}

/// The caption of an event that the simulated node observes around the engine.
pub fn node_caption(line: &Line<'_>, event: &Observed) -> Caption {
    match event {
        // Show the number of the signer's certificate, because it can explain a later refusal. The lowest
        // number, 0, cannot.
        Observed::Checked { certificate: certificate @ 1.., .. } => Caption::new(
            line,
            Mark::Plain,
            format!("check {}, certificate {certificate}", line.description()),
        ),
        _ => Caption::verbatim(line, Mark::Plain),
    }
}
