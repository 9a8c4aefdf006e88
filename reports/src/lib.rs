//! Renders Groundhog results as terminal text, JSON, JUnit XML and HTML reports.
//!
//! The `groundhog` command uses this crate for its output. Use it directly if you run simulations from your
//! own code. Add the outcome of each run to [`Totals`], describe the result in a [`Report`], and render it:
//!
//! ```
//! use groundhog_reports::{Exit, Report, ScenarioFacts, Totals, summary, write};
//! use groundhog_sim::plan::Crypto;
//! use groundhog_sim::run::{RunOptions, run};
//! use groundhog_sim::protections::streams::benchmark_plans;
//!
//! let started = std::time::Instant::now();
//! let plan = benchmark_plans::admissions(9, 1, Crypto::KeyedHash);
//! let outcome = run(&plan, RunOptions::default())?;
//!
//! let totals = Totals::of_run(&plan, &outcome, false);
//! let report = Report {
//!     command: "cargo test",
//!     real: started.elapsed(),
//!     exit: totals.exit(),
//!     scenarios: &[ScenarioFacts { totals, coverage: Default::default(), not_judged: None }],
//!     run: Some((&plan, &outcome)),
//!     ..Report::default()
//! };
//! assert_eq!(report.exit, Exit::Passed);
//! assert!(summary(&report).contains(r#""verdict": "PASSED""#));
//!
//! let folder = tempfile::tempdir()?;
//! let html = write(folder.path(), &report, false)?;
//! assert!(html.is_file());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The example's plan has 9 nodes and 1 message per stream. The `false` for `Totals::of_run` means that no
//! determinism check failed, and the one for `write` selects a final report instead of an interim one.
//!
//! | Task | Use |
//! |---|---|
//! | Print a summary | [`terminal()`], then [`block`] for the failures |
//! | Produce JSON | [`summary()`] |
//! | Write all report files | [`write()`], with a [`RunFolder`] to archive earlier results |
//! | Export events for Perfetto | [`Trace`] |
//! | Compare two versions | [`measured()`] and [`compare()`] |
//!
//! Equal outcomes produce identical bytes, apart from the elapsed real time in [`Report::real`]. Each file
//! is written atomically.

#[doc(hidden)]
pub mod compare;
#[doc(hidden)]
pub mod csv;
#[doc(hidden)]
pub mod curves;
mod duplicates;
mod effects;
#[doc(hidden)]
pub mod failure;
#[doc(hidden)]
pub mod folder;
#[doc(hidden)]
pub mod format;
mod histograms;
#[doc(hidden)]
pub mod history;
#[doc(hidden)]
pub mod input;
mod junit;
mod limits;
mod messages;
mod overview;
mod page;
mod plot;
mod report;
#[doc(hidden)]
pub mod requirement;
mod scenario_facts;
#[doc(hidden)]
pub mod sections;
#[doc(hidden)]
pub mod sequence_diagram;
#[doc(hidden)]
pub mod sizing;
mod stages;
mod steady_row;
#[doc(hidden)]
pub mod summary;
#[doc(hidden)]
pub mod terminal;
#[doc(hidden)]
pub mod text;
#[doc(hidden)]
pub mod timeline;
#[doc(hidden)]
pub mod totals;
mod trace;
#[doc(hidden)]
pub mod unit;
#[doc(hidden)]
pub mod untested;
#[doc(hidden)]
pub mod write;

pub use compare::{CompareError, Comparison, Measured, compare, measured};
pub use failure::{Exit, Failure, block, exit};
pub use folder::{ReportError, RunFolder};
pub use report::{Part, Report, Run};
pub use scenario_facts::{CoverageStatus, PointRate, ScenarioFacts};
pub use summary::{FORMAT, summary};
pub use terminal::{TerminalOptions, terminal};
pub use totals::{Cause, CutTotal, DeviationUse, FigureTotal, InvariantViolations, Totals};
pub use trace::Trace;
pub use write::write;

/// The version of Groundhog.
const VERSION: &str = env!("CARGO_PKG_VERSION");
