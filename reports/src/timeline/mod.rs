//! Renders the events of a run as a listing or as a sequence diagram.

mod caption;
mod diagram;
mod folded;
mod layout;
mod listing;
mod names;
mod rows;
mod selection;

pub use caption::{Caption, Describer, Message, SequenceNumbers, spaced};
pub use diagram::{Diagram, Until, fits, picture};
pub use folded::Timeline;
pub(crate) use folded::{Entry, Fold, Part};
pub use listing::{event_line, violation_lines};
pub use names::MessageNames;
