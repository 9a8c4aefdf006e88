//! Lays out the elements of a terminal summary at the terminal's width: labelled lines, paragraphs, tables
//! and rows of verdicts.

use super::{MIN_WIDTH, TerminalOptions};
use crate::failure::{Exit, Failure};
use crate::format::counted;
use crate::report::Report;
use crate::scenario_facts::RowVerdict;
use crate::sections::{Section, counts_with_shares};
use crate::text::{LABEL_WIDTH, labelled, one_line, table, wrapped};
use std::collections::BTreeMap;

/// Column widths of the verdict table: the name with its indent, the verdict, and the minimum for the
/// description.
const NAME_WIDTH: usize = 26;
const VERDICT_WIDTH: usize = 17;
const DESCRIPTION_WIDTH: usize = 17;

/// Accumulates the text of a summary. Each method appends one element.
pub(super) struct SummaryWriter {
    pub text: String,
    width: usize,
    pub options: TerminalOptions,
    /// Whether to leave out the statistics that only explain a pass. Warnings always stay.
    pub is_short: bool,
}

impl SummaryWriter {
    pub fn new(options: TerminalOptions) -> Self {
        let width = usize::from(options.width.max(MIN_WIDTH));
        Self { text: String::new(), width, options, is_short: false }
    }

    /// A label with wrapped text beside it.
    pub fn item(&mut self, label: &str, text: &str) {
        self.text.push_str(&labelled(label, text, LABEL_WIDTH, self.width));
    }

    pub fn paragraph(&mut self, text: &str) {
        self.text += &format!("  {}\n", wrapped(text, self.width, 2));
    }

    /// A labelled list of counts, the highest first.
    pub fn counts(&mut self, label: &'static str, counts: &BTreeMap<&'static str, u64>) {
        self.section(&counts_with_shares("", counts).with_id_and_title(label, ""));
    }

    /// A small section as a labelled list of counts, and any other as a table.
    pub fn section(&mut self, section: &Section) {
        let label = match section.id {
            // Distinguish this from the overview's `refused` line, which omits replays and retries.
            "refused" => "refused packets".to_owned(),
            "deaths" => "crashes".to_owned(),
            id => id.replace('-', " "),
        };
        if section.rows.is_empty() {
            self.item(&label, "none");
        } else if section.is_inline() {
            // Each row starts with a name and its count.
            let counts: Vec<String> = section.text_rows().iter().map(|row| row[..2].join(" ")).collect();
            self.item(&label, &counts.join(", "));
            if !section.note.is_empty() {
                self.item("", &format!("({})", section.note));
            }
        } else {
            if !self.text.ends_with("\n\n") {
                self.text.push('\n');
            }
            self.paragraph(section.title);
            self.table(section);
            if !section.note.is_empty() {
                self.paragraph(&section.note);
            }
        }
    }

    pub fn table(&mut self, section: &Section) {
        self.text.push_str(&table(&section.headings, &section.text_rows(), self.width));
    }

    /// One row of a table of verdicts.
    pub fn verdict_row(&mut self, name: &str, verdict: RowVerdict, description: &str) {
        const UNFINISHED: &str = "unfinished";
        const INDENT: usize = 2;
        const NARROW_VERDICT_COLUMN: usize = 4;
        let name = one_line(name);
        // On a narrow terminal each name has a line of its own.
        let is_narrow = self.width < NAME_WIDTH + VERDICT_WIDTH + DESCRIPTION_WIDTH;
        let verdict_column = if is_narrow { NARROW_VERDICT_COLUMN } else { NAME_WIDTH };
        let name = if INDENT + name.chars().count() < verdict_column {
            format!("  {name:<width$}", width = verdict_column - INDENT)
        } else {
            format!("  {name}\n{:verdict_column$}", "")
        };
        let (word, verdict) = match verdict.exit {
            // The command's own verdict says INCOMPLETE, once.
            Exit::Incomplete => (UNFINISHED, UNFINISHED.to_owned()),
            _ if verdict == RowVerdict::KNOWN => (Failure::KNOWN, Failure::KNOWN.to_owned()),
            exit => (exit.verdict(), exit.coloured(self.options.colour)),
        };
        // The padding is separate, because colour codes would count towards a format width.
        let padding = " ".repeat(VERDICT_WIDTH - word.len());
        let description = wrapped(description, self.width, verdict_column + VERDICT_WIDTH);
        self.text += &format!("{name}{verdict}{padding}{description}\n");
    }

    /// A verdict row for each group of checks other than seeds, such as the regression cases.
    pub fn part_rows(&mut self, report: &Report<'_>) {
        for part in report.parts {
            self.verdict_row(part.what, part.row_verdict(), &part.describe_counts());
        }
    }

    /// For a summary that does not list the adjustments.
    pub fn count_adjusted_scenarios(&mut self, report: &Report<'_>) {
        let adjusted = report.scenarios.iter().filter(|scenario| !scenario.totals.adjustments().is_empty());
        if let scenarios @ 1.. = adjusted.count() as u64 {
            self.paragraph(&format!(
                "Settings were adjusted in {}; -v lists them.",
                counted(scenarios, "scenario")
            ));
        }
    }

    /// Appends the last line, which has the overall verdict, and returns the whole text.
    pub fn finish(self, exit: Exit, description: &str) -> String {
        const GAP: &str = "   ";
        let description = wrapped(description, self.width, exit.verdict().len() + GAP.len());
        format!("{}{}{GAP}{description}\n", self.text, exit.coloured(self.options.colour))
    }
}
