//! Table cells with the styling that the HTML report gives them.

use crate::failure::{Exit, Failure};
use crate::format::percentage;
use crate::scenario_facts::RowVerdict;

/// The colour of a cell or a verdict.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Tone {
    Passed,
    Failed,
    Incomplete,
}

impl Tone {
    pub(crate) fn for_exit(exit: Exit) -> Self {
        match exit {
            Exit::Passed => Self::Passed,
            _ if exit.is_failed() => Self::Failed,
            _ => Self::Incomplete,
        }
    }

    pub(crate) fn css_class(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Incomplete => "incomplete",
        }
    }
}

/// The text of a cell, with an optional colour and bar. The terminal prints only the text.
#[derive(Clone, Debug, Default)]
pub(crate) struct StyledCell {
    pub text: String,
    pub tone: Option<Tone>,
    /// The length of a bar behind the text, in percent of the cell's width.
    pub bar_percent: Option<f64>,
}

impl StyledCell {
    pub(crate) fn coloured(text: impl Into<String>, tone: Tone) -> Self {
        Self { text: text.into(), tone: Some(tone), bar_percent: None }
    }

    pub(crate) fn percentage(part: u64, whole: u64) -> Self {
        let percent = if whole == 0 { 0.0 } else { 100.0 * part as f64 / whole as f64 };
        Self { text: percentage(part, whole), tone: None, bar_percent: Some(percent) }
    }

    /// A row of plain cells that ends with a styled one.
    pub(crate) fn row(texts: impl IntoIterator<Item = String>, last: Self) -> Vec<Self> {
        texts.into_iter().map(Self::from).chain([last]).collect()
    }
}

impl From<String> for StyledCell {
    fn from(text: String) -> Self {
        Self { text, ..Self::default() }
    }
}

impl From<RowVerdict> for StyledCell {
    fn from(verdict: RowVerdict) -> Self {
        if verdict == RowVerdict::KNOWN {
            Self::coloured(Failure::KNOWN, Tone::Incomplete)
        } else {
            verdict.exit.into()
        }
    }
}

impl From<Exit> for StyledCell {
    fn from(exit: Exit) -> Self {
        Self::coloured(exit.verdict(), Tone::for_exit(exit))
    }
}
