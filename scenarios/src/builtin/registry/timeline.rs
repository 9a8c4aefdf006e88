//! Captions for the events of the registry in a sequence diagram.

use groundhog_engine::registry::events::RegistryEvent;
use groundhog_reports::Mark;
use groundhog_reports::timeline::Caption;
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::registry::Observed;

pub fn of_engine(line: &Line<'_>, event: &RegistryEvent) -> Option<Caption> {
    match event {
        // The row that checks the message shows its expiry as the time left, which is easier to read.
        RegistryEvent::Reserved { id, held, .. } => {
            Some(Caption::new(line, Mark::Plain, format!("reserve the id of message {id}; ids held: {held}")))
        }
        // The node's own refusal follows.
        RegistryEvent::Refused { .. } => None,
        _ => Some(Caption::verbatim(line, Mark::Plain)),
    }
}

pub fn of_node(line: &Line<'_>, event: &Observed) -> Caption {
    match event {
        // A later refusal can depend on this number, unless it is the lowest.
        Observed::Checked { certificate: certificate @ 1.., .. } => Caption::new(
            line,
            Mark::Plain,
            format!("check {}, certificate {certificate}", line.description()),
        ),
        _ => Caption::verbatim(line, Mark::Plain),
    }
}
