//! The names that `groundhog list` and `groundhog explain` describe.
//!
//! Scenarios, invariants, bugs, keys and the rest are each converted to a [`Term`]: a name, a description and
//! labelled details. [`all`] returns the terms of one topic of `list`. [`all_terms`] adds the glossary, the
//! percentiles and the commands, which only `explain` knows.

pub mod behaviours;
mod coverage;
mod explain_only;
pub mod incidents;
#[cfg(test)]
mod reference_pages;
#[cfg(test)]
mod tests;
mod topics;

pub use coverage::{coverage_due, swarm_minimum};
pub use explain_only::all_terms;
pub use topics::all;

use clap::ValueEnum;

/// A topic of `groundhog list`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Kind {
    /// Built-in scenarios and plans.
    Scenarios,
    /// Sizing questions that `groundhog size` answers.
    Questions,
    /// Properties that every run checks.
    Invariants,
    /// Known bugs that `--bug` injects.
    Bugs,
    /// Accepted costs, and known defects that are not simulated.
    Behaviours,
    /// Rare states that a series of seeds must reach.
    Coverage,
    /// Tolerated exceptions to invariants.
    Deviations,
    /// Kinds of fault that `--swarm` disables or multiplies.
    Faults,
    /// Keys for scenario files and `--set`.
    Keys,
    /// Nondeterminism to inject, to test the determinism check.
    #[value(hide = true)]
    Plants,
}

impl Kind {
    /// The topics that are not hidden, in display order.
    pub fn visible() -> Vec<Kind> {
        Self::value_variants().iter().copied().filter(|kind| *kind != Kind::Plants).collect()
    }

    /// The singular noun for the topic.
    pub const fn singular_noun(self) -> &'static str {
        match self {
            Self::Scenarios => "scenario",
            Self::Questions => "sizing question",
            Self::Invariants => "invariant",
            Self::Bugs => "injected bug",
            Self::Behaviours => "recorded behaviour",
            Self::Coverage => "coverage point",
            Self::Deviations => "tolerated deviation",
            Self::Faults => "kind of fault",
            Self::Keys => "scenario key",
            Self::Plants => "plant",
        }
    }
}

/// A name and its description.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Term {
    /// The category, such as "invariant".
    pub category: &'static str,
    pub name: &'static str,
    /// The description.
    pub about: String,
    /// Further lines for `explain`, as label and text.
    pub details: Vec<(&'static str, String)>,
}
