//! Verdicts, exit codes and the text that describes a failure.
//!
//! A command collects a [`Failure`] for each reason why it did not pass. The worst of them decides its
//! [`Exit`], and [`block`] renders them all for the terminal.

use crate::sequence_diagram::SequenceDiagram;
use crate::text::{LABEL_WIDTH, labelled_list, wrapped_after};
use serde::{Deserialize, Serialize, Serializer};
use std::cmp::Reverse;

/// The result of a command, ordered from best to worst. The maximum of several results is their combined
/// result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, PartialOrd, Ord, Deserialize)]
pub enum Exit {
    /// All requested checks ran and passed.
    Passed,
    /// Nothing was checked.
    NothingChecked,
    /// A check could not be judged, a limit of time, polls or memory was hit, or the command was interrupted.
    #[default]
    Incomplete,
    /// A coverage point was not reached, or an injected bug not detected.
    Uncovered,
    /// A metric missed its threshold.
    Slow,
    /// An argument or input file is invalid, or an output file could not be written.
    Wrong,
    /// An invariant was violated.
    Broken,
    /// Two runs of one plan differed.
    NotDeterministic,
}

impl Exit {
    /// The process exit code.
    pub const fn code(self) -> u8 {
        match self {
            Self::Passed => 0,
            Self::Broken => 1,
            Self::Wrong => 2,
            Self::Incomplete | Self::NothingChecked => 3,
            Self::NotDeterministic => 4,
            Self::Slow => 5,
            Self::Uncovered => 6,
        }
    }

    /// `PASSED`, `FAILED`, `INCOMPLETE` or `NOTHING CHECKED`.
    pub const fn verdict(self) -> &'static str {
        match self {
            Self::Passed => "PASSED",
            Self::NothingChecked => "NOTHING CHECKED",
            Self::Incomplete | Self::Wrong => "INCOMPLETE",
            Self::Broken | Self::NotDeterministic | Self::Slow | Self::Uncovered => "FAILED",
        }
    }

    /// Whether the verdict is `FAILED`, as opposed to passed or inconclusive.
    pub const fn is_failed(self) -> bool {
        matches!(self, Self::Broken | Self::NotDeterministic | Self::Slow | Self::Uncovered)
    }

    /// The verdict, with ANSI colours if `colour` is set.
    pub fn coloured(self, colour: bool) -> String {
        const ANSI_RED: u8 = 31;
        const ANSI_GREEN: u8 = 32;
        const ANSI_YELLOW: u8 = 33;
        let verdict = self.verdict();
        let code = match self {
            Self::Passed => ANSI_GREEN,
            _ if self.is_failed() => ANSI_RED,
            _ => ANSI_YELLOW,
        };
        if colour { format!("\x1b[1;{code}m{verdict}\x1b[0m") } else { verdict.to_owned() }
    }
}

impl Serialize for Exit {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // JSON shows the verdict. Binary formats are read back, and several variants share a verdict, so they
        // store the variant's name.
        if serializer.is_human_readable() {
            serializer.serialize_str(self.verdict())
        } else {
            serializer.collect_str(&format_args!("{self:?}"))
        }
    }
}

/// The indent of a failure's continuation lines.
const INDENT: usize = 9;

/// The width to which a label is padded. `LABEL_WIDTH` also includes its indent of two spaces.
const LABEL_TEXT_WIDTH: usize = LABEL_WIDTH - 2;

/// One reason why a command did not pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
// The labels of `details` borrow from the input, which must therefore be `'static`.
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Failure {
    /// The severity.
    pub exit: Exit,
    /// The invariant, limit or coverage point that failed.
    pub what: String,
    /// A description of the failure.
    pub saw: String,
    /// Further details as labels and values. A value may have several lines. The labels become JSON field
    /// names.
    #[serde(default, serialize_with = "serialize_details", skip_serializing_if = "Vec::is_empty")]
    pub details: Vec<(&'static str, String)>,
    /// The path of the HTML report.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub see: Option<String>,
    /// The command that adds this failure to the regression corpus.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep: Option<String>,
    /// The command that reproduces the failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeat: Option<String>,
    /// The events that led to the failure, for the HTML report.
    #[serde(skip)]
    pub story: Option<SequenceDiagram>,
}

/// Writes the details as an object in JSON, and as a list of pairs in binary formats, which are read back.
fn serialize_details<S: Serializer>(
    details: &[(&'static str, String)],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let details = details_for_files(details);
    if !serializer.is_human_readable() {
        return details.serialize(serializer);
    }
    serializer.collect_map(details.iter().map(|(label, text)| (detail_field(label), text)))
}

/// The details without the output of an external program. That can hold any secret, so only the terminal shows it.
fn details_for_files(details: &[(&'static str, String)]) -> Vec<(&'static str, String)> {
    const OMITTED: &str = "(not stored; the repeat command shows it)";
    let for_file = |&(label, ref text): &(&'static str, String)| {
        let is_output = [Failure::STDERR, Failure::SAMPLE].contains(&label);
        (label, if is_output { OMITTED.to_owned() } else { text.clone() })
    };
    details.iter().map(for_file).collect()
}

impl Failure {
    /// The label of the detail that describes the plan, one action or fault per line.
    pub const PLAN: &'static str = "plan";

    /// The label of the detail that states what faults did to the violation's subject, one effect per line.
    pub const CAUSE: &'static str = "cause";

    /// The label of the detail that lists every disk operation of an external program that a power failure
    /// undid. If there is a [`CAUSE`](Self::CAUSE), which has the most relevant ones, this appears only in
    /// JSON.
    pub const LOST: &'static str = "lost";

    /// The label of the detail that quotes an external program's standard error and its answers. Files and JSON have a
    /// note in its place.
    pub const STDERR: &'static str = "stderr";

    /// The label of the detail that quotes some responses and output of a service. It is left out in the same way.
    pub const SAMPLE: &'static str = "sample";

    /// The label of the detail that names the other invariants that the original run violated.
    pub const ALSO_VIOLATED: &'static str = "also violated";

    /// The label of the detail that holds the generated scenario file of a run.
    pub const SCENARIO_FILE: &'static str = "scenario file";

    /// The label of the detail that has a command for each seed that a signal has stopped.
    pub const RUNNING: &'static str = "was running";

    /// The label of the detail that has the command of the run from which a minimal case was shrunk.
    pub const ORIGINAL_RUN: &'static str = "original run";

    /// The label of the detail that has the option with which a nightly run accepts the failure.
    pub const IF_INTENDED: &'static str = "if intended";

    /// Replaces the verdict of a failure that an older build has too.
    pub const KNOWN: &'static str = "KNOWN";

    /// Creates a failure without details.
    pub fn new(exit: Exit, what: impl Into<String>, saw: impl Into<String>) -> Self {
        let what = what.into();
        let saw = saw.into();
        let details = Vec::new();
        Self { exit, what, saw, details, see: None, keep: None, repeat: None, story: None }
    }

    /// Sets the command that reproduces the failure.
    pub fn repeat(self, command: impl Into<String>) -> Self {
        Self { repeat: Some(command.into()), ..self }
    }

    /// Appends a labelled detail.
    pub fn detail(mut self, label: &'static str, text: impl Into<String>) -> Self {
        self.details.push((label, text.into()));
        self
    }

    /// This failure as files show it.
    pub(crate) fn without_output(&self) -> Self {
        Self { details: details_for_files(&self.details), ..self.clone() }
    }

    /// The details for a human reader. [`LOST`](Self::LOST) is left out if there is a [`CAUSE`](Self::CAUSE).
    pub(crate) fn shown_details(&self) -> impl Iterator<Item = &(&'static str, String)> {
        let has_cause = self.details.iter().any(|(label, _)| *label == Self::CAUSE);
        self.details.iter().filter(move |(label, _)| !(has_cause && *label == Self::LOST))
    }

    /// Renders this failure for a terminal. It wraps to `width` columns, except for quoted output, and for
    /// commands and paths, which must be easy to copy.
    fn render(&self, width: usize, colour: bool) -> String {
        self.render_as(self.exit.verdict(), &self.exit.coloured(colour), width)
    }

    /// `styled` is `verdict` with any colours.
    fn render_as(&self, verdict: &str, styled: &str, width: usize) -> String {
        const GAP: &str = "   ";
        let heading_width = verdict.len() + GAP.len() + self.what.chars().count();
        // The description continues the heading's line, and starts with its own gap.
        let description = wrapped_after(heading_width, &self.saw, width, INDENT);
        let mut text = format!("{styled}{GAP}{}{description}\n", self.what);
        text += &labelled_details(self.shown_details(), width);
        for (label, value) in [("see", &self.see), ("keep", &self.keep), ("repeat", &self.repeat)] {
            if let Some(value) = value {
                text += &format!("  {label:<LABEL_TEXT_WIDTH$}{value}\n");
            }
        }
        text
    }
}

/// Renders details of a failure, each beside its label.
pub fn labelled_details<'d>(
    details: impl IntoIterator<Item = &'d (&'static str, String)>,
    width: usize,
) -> String {
    let render = |(label, value): &(&str, String)| match *label {
        Failure::STDERR => verbatim(label, "| ", value),
        Failure::SCENARIO_FILE | Failure::ORIGINAL_RUN | Failure::RUNNING | Failure::IF_INTENDED => {
            verbatim(label, "", value)
        }
        _ => labelled_list(label, value, LABEL_WIDTH, width),
    };
    details.into_iter().map(render).collect()
}

/// Shows each line unchanged, after `prefix`. Only the first line has the label.
fn verbatim(label: &str, prefix: &str, text: &str) -> String {
    let labels = std::iter::once(label).chain(std::iter::repeat(""));
    labels
        .zip(text.lines())
        .map(|(label, line)| format!("  {label:<LABEL_TEXT_WIDTH$}{prefix}{line}\n"))
        .collect()
}

/// The worst result among the failures, or [`Exit::Passed`] if there are none.
pub fn exit(failures: &[Failure]) -> Exit {
    failures.iter().map(|failure| failure.exit).max().unwrap_or(Exit::Passed)
}

/// Sorts failures with the worst first. Equally severe ones keep their order.
pub fn worst_first(failures: &[Failure]) -> Vec<&Failure> {
    let mut sorted: Vec<&Failure> = failures.iter().collect();
    sorted.sort_by_key(|failure| Reverse(failure.exit));
    sorted
}

/// Renders failures for a terminal. The worst comes last, where it stays visible. Only slowdowns follow a
/// violation, because it may have caused them.
pub fn block(failures: &[Failure], width: usize, colour: bool) -> String {
    let mut sorted: Vec<&Failure> = failures.iter().collect();
    let has_violation = exit(failures) >= Exit::Broken;
    // Stable, so that equally bad ones keep their order.
    sorted.sort_by_key(|failure| (has_violation && failure.exit == Exit::Slow, failure.exit));
    let mut text = String::new();
    for (index, &failure) in sorted.iter().enumerate() {
        // One command repeats all missed requirements, so only the last of them shows it.
        let is_repeated_by = |next: &&Failure| next.exit == Exit::Slow && next.repeat == failure.repeat;
        if failure.exit == Exit::Slow && sorted.get(index + 1).is_some_and(is_repeated_by) {
            text += &Failure { repeat: None, ..failure.clone() }.render(width, colour);
        } else {
            text += &failure.render(width, colour);
        }
    }
    text
}

/// Renders failures that an older build has too.
pub fn known_block(known: &[Failure], width: usize) -> String {
    known.iter().map(|failure| failure.render_as(Failure::KNOWN, Failure::KNOWN, width)).collect()
}

/// The JSON field of a failure's detail. A label that was renamed keeps its old field.
fn detail_field(label: &str) -> String {
    let released = match label {
        "minimal case" => "smallest case",
        "first violated" => "first broke",
        "also violated" => "also broke",
        other => other,
    };
    released.replace(' ', "_")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exits_are_ordered_by_severity_and_have_fixed_codes_and_verdicts() {
        let worst_last = [
            (Exit::Passed, 0, "PASSED"),
            (Exit::NothingChecked, 3, "NOTHING CHECKED"),
            (Exit::Incomplete, 3, "INCOMPLETE"),
            (Exit::Uncovered, 6, "FAILED"),
            (Exit::Slow, 5, "FAILED"),
            (Exit::Wrong, 2, "INCOMPLETE"),
            (Exit::Broken, 1, "FAILED"),
            (Exit::NotDeterministic, 4, "FAILED"),
        ];
        assert!(worst_last.is_sorted_by_key(|(exit, ..)| *exit));
        for (exit, code, verdict) in worst_last {
            assert_eq!((exit.code(), exit.verdict()), (code, verdict));
            assert_eq!(serde_json::to_value(exit).expect("a word"), verdict);
        }
    }

    fn failure(exit: Exit) -> Failure {
        let failure = Failure::new(exit, "streams/at-most-once", "twice");
        let failure = failure.detail("minimal case", "1 action").repeat("groundhog replay out/x.json");
        Failure { see: Some("out/report.html".to_owned()), ..failure }
    }

    #[test]
    fn the_block_has_the_form_that_tools_look_for() {
        assert_eq!(
            block(&[failure(Exit::Broken)], 80, false),
            "FAILED   streams/at-most-once   twice\n  minimal case    1 action\n  see             out/report.html\n  repeat          groundhog replay out/x.json\n"
        );
        // In JSON, the label `minimal case` keeps its released field name.
        let json = serde_json::to_value(failure(Exit::Incomplete)).expect("a failure serializes to JSON");
        assert_eq!(
            (&json["exit"], &json["details"]["smallest_case"]),
            (&"INCOMPLETE".into(), &"1 action".into())
        );
    }

    #[test]
    fn descriptions_are_wrapped_but_commands_are_not() {
        let saw = "node 3 returned the result of transition 0 computed from batch 1 of record \
                   26077901945eea56cb884075f689debe8900d5cd, acknowledged before it was durable";
        let repeat = format!("groundhog run {}", "a/long/path/".repeat(12));
        let failure = Failure { saw: saw.to_owned(), repeat: Some(repeat.clone()), ..failure(Exit::Broken) };
        let expected = "FAILED   streams/at-most-once   node 3 returned the result of transition 0\n         \
                        computed from batch 1 of record\n         \
                        26077901945eea56cb884075f689debe8900d5cd, acknowledged before it was\n         \
                        durable\n";
        let text = block(std::slice::from_ref(&failure), 80, false);
        assert!(text.starts_with(expected), "{text}");
        for width in [40, 60, 80, 200] {
            let text = block(std::slice::from_ref(&failure), width, false);
            let mut lines = text.lines().filter(|line| !line.starts_with("  repeat"));
            assert!(lines.all(|line| line.chars().count() <= width), "{width}\n{text}");
            assert!(text.contains(&repeat), "{text}");
            let without_whitespace = |text: &str| text.split_whitespace().collect::<String>();
            assert!(without_whitespace(&text).contains(&without_whitespace(saw)), "{text}");
        }
    }

    #[test]
    fn the_worst_failure_is_printed_last_and_decides_the_exit() {
        let failures = [Exit::Broken, Exit::Uncovered, Exit::Incomplete].map(failure);
        assert_eq!((exit(&failures), exit(&[])), (Exit::Broken, Exit::Passed));
        let text = block(&failures, 80, false);
        // The order is `Incomplete`, `Uncovered`, `Broken`.
        let headings: Vec<&str> = text.lines().filter(|line| !line.starts_with(' ')).collect();
        assert!(headings[0].starts_with("INCOMPLETE") && headings[2].starts_with("FAILED"), "{text}");
    }

    #[test]
    fn a_violation_comes_before_a_slowdown() {
        let failures = [Failure::new(Exit::Slow, "slowdown", "late"), failure(Exit::Broken)];
        let text = block(&failures, 80, false);
        assert!(text.starts_with("FAILED   streams/") && text.ends_with("slowdown   late\n"), "{text}");
    }
}
