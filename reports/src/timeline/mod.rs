//! Renders the events of a run as a listing or as a sequence diagram.

mod caption;
mod diagram;
mod layout;
mod listing;
mod rows;

pub use caption::{Caption, Describer, Message, SequenceNumbers, spaced};
pub use diagram::{Diagram, Until, picture};
pub use listing::{event_line, violation_lines};
