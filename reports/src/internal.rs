//! What Groundhog's other crates and its tests use beside the documented API. Any release can change it.

pub use crate::compare::align::align_steady_rows;
pub use crate::compare::side::Side;
pub use crate::compare::thresholds::threshold_names;
pub use crate::csv::csv;
pub use crate::curves::Sizing;
pub use crate::failure::{known_block, labelled_details, worst_first};
pub use crate::folder::PLAN;
pub use crate::folder::archive::moved;
pub use crate::folder::atomic_write::write_files;
pub use crate::format::{duration, file_stem, first_of, hex, measurement, real, simulated};
pub use crate::sections::adjusted::adjustment_lines;
pub use crate::sequence_diagram::{Mark, Place, SequenceDiagram, Step};
pub use crate::terminal::nightly::terminal_nightly;
pub use crate::text::table::table;
pub use crate::text::{labelled, one_line, wrapped};
pub use crate::totals::{cut_id, tested};
pub use crate::unit::Unit;
pub use crate::untested::not_tested;
pub use crate::write::{write_comparison, write_nights, write_sizing};

pub mod history {
    pub use crate::history::{
        FailurePeriod, KnownPeriod, NightlyRun, RecordedFailure, ScenarioResults, figure_words, metric_label,
    };
}

pub mod input {
    pub use crate::input::{
        FileKind, TextFormat, decode, has_extension, locate, open, open_stream, read_text, torn_append,
        without_gz,
    };
}

pub mod requirement {
    pub use crate::requirement::{Charted, RequirementResult, Standing};
}

pub mod sizing {
    pub use crate::sizing::{Metric, Search, SearchReport, TableReport, TimeChart, Trial};
}

pub mod timeline {
    pub use crate::timeline::{
        Caption, Describer, Diagram, Message, MessageNames, MessageStory, SequenceNumbers, Timeline, Until,
        event_line, fits, picture, spaced, violation_lines,
    };
}
