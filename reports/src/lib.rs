//! What a run leaves behind: a folder with a page, a summary for machines, the plan, and latency files; and the summary
//! that a terminal shows.
//!
//! Promise: every figure comes from the outcome, every file is whole or absent, and equal outcomes give equal bytes, but for
//! the real time that a [`Report`] brings, which is labelled wherever it stands.

mod adjusted;
mod cases;
mod compare;
mod compat;
mod csv;
mod failure;
mod folder;
mod format;
mod histograms;
pub mod history;
mod junit;
mod overview;
mod page;
mod plot;
mod report;
mod sections;
pub mod sizing;
mod story;
mod summary;
mod terminal;
mod text;
mod totals;
mod trace;
mod write;

pub use adjusted::adjustment_lines;
pub use compare::{CompareError, Comparison, Measured, compare, measured};
pub use compat::*;
pub use csv::csv;
pub use failure::{Exit, Failure, block, exit, worst_first};
pub use folder::{EARLIER, ReportError, RunFolder, moved, write_files};
pub use format::{count, counted, duration, file_stem, hex, real, simulated};
pub use groundhog_sim::latency::{LADDER, percentile};

pub use page::{CurvePoints, Sizing, of_nights as nights_page, of_sizing as sizing_page};
pub use report::{Part, PointRate, Report, Run, ScenarioFacts, Standing};
pub use story::{Mark, Place, Step, Story};
pub use summary::{FORMAT, summary};
pub use terminal::{Look, terminal, terminal_about};
pub use text::{labelled, table, wrapped};
pub use totals::{Broken, Cause, CutTotal, DeviationUse, FigureTotal, Totals, cut_id};
pub use trace::Trace;
pub use write::{PLAN, write, write_nights, write_sizing};

/// The version of Groundhog.
const VERSION: &str = env!("CARGO_PKG_VERSION");
