//! Renders the events of a run as a listing or as a sequence diagram.
//!
//! A diagram is built in stages. `rows` converts each event to a row, with the help of `caption` and `names`.
//! `selection` decides which rows fit and folds the others. `diagram` drives both and produces a
//! [`Timeline`], which `ascii` draws for the terminal.

mod ascii;
mod caption;
mod diagram;
mod duplicates;
mod folded;
mod listing;
mod message_story;
mod names;
mod rows;
mod selection;

pub use caption::{Caption, Describer, Message, SequenceNumbers, spaced};
pub use diagram::{Diagram, Until, fits, picture};
pub use folded::Timeline;
pub(crate) use folded::{Entry, Fold, Part};
pub use listing::{event_line, violation_lines};
pub use message_story::MessageStory;
pub use names::MessageNames;
