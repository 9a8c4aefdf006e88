//! Presents the results of `size` on the terminal and as CSV, and writes the files of `--out`.
//!
//! There is one search for each combination of the `--by` values. Each has an [`Answer`] and a table of
//! trials, with one row for each trial and one [`Column`] for each reported metric.

use super::answer::{Answer, Status};
use super::experiment::{Experiment, assignments};
use super::summary;
use super::trials::{Measurements, SearchTrials, Trial, Verdict};
use crate::process::invocation::current_command_line;
use crate::process::print::text;
use crate::requirements::column::{Column, Unit};
use crate::requirements::requirement::Check;
use crate::sizing::search::Phase;
use groundhog_reports::csv::csv;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::text::labelled;
use groundhog_reports::text::table::table;
use groundhog_reports::{Exit, Failure, ReportError};
use std::collections::BTreeSet;
use std::path::Path;

/// The width of a label with its indent, as in the output of `run`.
pub const LABEL_WIDTH: usize = 18;

/// The formats of a table of limits or of some searches.
pub trait Presentation {
    fn failures(&mut self) -> &mut Vec<Failure>;
    fn terminal_text(&self) -> String;
    fn to_json(&self) -> serde_json::Value;
    fn csv(&self) -> String;
    /// What the CSV lacks.
    fn details_text(&self) -> String;
    /// Writes every file of `--out`.
    fn write(&self, folder: &Path) -> Result<(), ReportError>;
}

/// The trials of an experiment with their interpretation.
pub struct Results<'a> {
    pub experiment: &'a Experiment<'a>,
    /// One check for each `--require` option.
    pub checks: Vec<Check>,
    pub columns: Vec<Column>,
    /// The trials and the answer of each search.
    pub searches: Vec<(SearchTrials, Answer)>,
    pub failures: Vec<Failure>,
}

impl<'a> Results<'a> {
    pub fn new(experiment: &'a Experiment<'a>, measurements: Measurements) -> Self {
        let Measurements { checks, columns, searches: all_trials, mut failures } = measurements;
        let mut searches: Vec<(SearchTrials, Answer)> = Vec::new();
        for search in all_trials {
            let mut answer = Answer::new(experiment, &checks, &search);
            // The error of the model is the same in every search.
            if searches.iter().any(|(_, earlier)| earlier.model.is_some()) {
                answer.model = None;
            }
            match answer.status {
                Status::NonePass => failures.push(Failure::new(Exit::Slow, "requirements", &answer.sentence)),
                Status::Inconclusive => {
                    let exit = if search.lacks_senders { Exit::Incomplete } else { Exit::NothingChecked };
                    failures.push(Failure::new(exit, "question", &answer.sentence));
                }
                _ => {}
            }
            failures
                .extend(answer.doubts.iter().map(|doubt| Failure::new(Exit::Incomplete, "question", doubt)));
            searches.push((search, answer));
        }
        Self { experiment, checks, columns, searches, failures }
    }

    /// The sentences of all searches.
    pub fn answer(&self) -> String {
        if self.is_table_only() {
            let keys: Vec<&str> = self.keys().collect();
            return format!("Measurements of {} by {}.", self.experiment.name, keys.join(" and "));
        }
        let mut sentences = Vec::new();
        for (_, answer) in &self.searches {
            sentences.push(answer.sentence.as_str());
            sentences.extend(answer.saturation.as_deref());
        }
        sentences.join(" ")
    }

    /// Whether the table of trials is the whole result. That is so if no `--require` was given, which makes
    /// the status `Measured`, and no answer has details to print.
    fn is_table_only(&self) -> bool {
        self.searches
            .iter()
            .all(|(_, answer)| answer.status == Status::Measured && answer.details().is_empty())
    }

    fn trials_table(&self, search: &SearchTrials) -> String {
        let has_verdicts = !self.checks.is_empty();
        let varied = self.experiment.varied;
        // The answer shows the full key, so the table omits the section name to save width.
        let mut head = vec![varied.path().split_once('.').map_or(varied.path(), |(_, name)| name)];
        if has_verdicts {
            head.push("result");
        }
        // A trial adds seeds while their spread leaves its verdict in doubt. If nothing is random, every
        // trial stops after one or two, so the column would only take up width.
        let shows_seeds = search.trials.iter().any(|trial| trial.seeds > 2);
        if shows_seeds {
            head.push("seeds");
        }
        head.extend(self.columns.iter().map(|column| column.label.as_str()));
        let mut trials = Vec::from_iter(&search.trials);
        trials.sort_by_key(|trial| trial.value);
        let mut rows = Vec::new();
        let mut footnotes = BTreeSet::new();
        for trial in trials {
            let mut row = vec![varied.readable(trial.value)];
            if has_verdicts {
                let phase = match trial.phase {
                    Phase::Search => "",
                    Phase::Confirm => "confirm: ",
                    Phase::Long => "long run: ",
                };
                let mut result = format!("{phase}{}", verdict_word(trial.verdict()));
                if trial.metrics.has_ended_early {
                    result.push('*');
                    footnotes.insert("  * measured only until a requirement could no longer hold\n");
                }
                if search.saturation.is_some()
                    && trial.ending.overflow.is_some()
                    && trial.meets_requirements()
                {
                    result += " later";
                    footnotes
                        .insert("  later: the run is too short to show it, but its load exceeds a limit\n");
                }
                row.push(result);
            }
            if shows_seeds {
                row.push(trial.seeds.to_string());
            }
            for column in &self.columns {
                let mut cell = column.unit.format(trial.reported(column));
                if column.is_lower_bound(&trial.metrics) {
                    cell.insert_str(0, "over ");
                }
                if column.is_sparse(&trial.metrics) {
                    cell.insert(0, '~');
                    footnotes.insert("  ~ fewer than ten samples are above it\n");
                }
                row.push(cell);
            }
            if trial.metrics.is_overloaded {
                row[0] += " overloaded";
                footnotes
                    .insert("  overloaded: the backlog kept growing, so a longer run has higher latencies\n");
            }
            rows.push(row);
        }
        table(&head, &rows, text::width()) + &String::from_iter(footnotes)
    }

    /// The labels of the columns in which a trial has only a lower bound.
    pub fn lower_bounds(&self, trial: &Trial) -> Vec<&str> {
        let bounds = self.columns.iter().filter(|column| column.is_lower_bound(&trial.metrics));
        bounds.map(|column| column.label.as_str()).collect()
    }

    /// The `--by` keys, separated by commas.
    pub fn by_keys(&self) -> Option<String> {
        self.experiment.by.iter().map(|by| by.key.clone()).reduce(|all, key| format!("{all},{key}"))
    }

    /// The `--by` keys, followed by the varied key.
    fn keys(&self) -> impl Iterator<Item = &str> {
        self.experiment.by.iter().map(|by| by.key.as_str()).chain([self.experiment.varied.path()])
    }
}

impl Presentation for Results<'_> {
    fn failures(&mut self) -> &mut Vec<Failure> {
        &mut self.failures
    }

    fn to_json(&self) -> serde_json::Value {
        summary::to_json(self)
    }

    /// Formats one paragraph per answer: its sentence, followed by details such as its assumptions and the
    /// binding limit.
    fn details_text(&self) -> String {
        let width = text::width();
        if self.is_table_only() {
            return text::wrapped(&self.answer(), width, 0) + "\n\n";
        }
        let mut out = String::new();
        for (_, answer) in &self.searches {
            out += &text::wrapped(&answer.sentence, width, 0);
            out.push('\n');
            out.extend(
                answer.details().iter().map(|(label, text)| labelled(label, text, LABEL_WIDTH, width)),
            );
            out.push('\n');
        }
        out
    }

    /// The answers, a table of trials for each search, and the repeat command.
    fn terminal_text(&self) -> String {
        let mut out = self.details_text();
        for (search, _) in self.searches.iter().filter(|(search, _)| !search.trials.is_empty()) {
            // The table's heading is this search's `--by` values, as `key=value`.
            if !search.by_settings.is_empty() {
                out += &text::wrapped(&assignments(&search.by_settings), text::width(), 0);
                out.push('\n');
            }
            out += &self.trials_table(search);
            out.push('\n');
        }
        out += &format!("{:LABEL_WIDTH$}{}\n", "  repeat", current_command_line());
        for saturation in self.searches.iter().filter_map(|(_, answer)| answer.saturation.as_ref()) {
            out += &format!("\n{}\n", text::wrapped(saturation, text::width(), 0));
        }
        out
    }

    /// The trials in the order in which they ran, with unrounded values. A long run is not a row, but a column
    /// in the rows of its value.
    fn csv(&self) -> String {
        let heading = |column: &Column| match column.unit {
            Unit::Number => column.name.clone(),
            Unit::Percent => format!("{}_percent", column.name),
            Unit::PerSecond => format!("{}_per_s", column.name),
            Unit::Nanoseconds => format!("{}_ns", column.name),
        };
        let metrics: Vec<String> = self.columns.iter().map(heading).collect();
        let head = self.keys().chain(["phase", "seeds", "result"]).chain(metrics.iter().map(String::as_str));
        let head = head.chain(["verdict", "long_run", "ended_early", "lower_bounds", "overloaded"]);
        let mut rows = Vec::new();
        for (search, _) in &self.searches {
            for trial in search.trials.iter().filter(|trial| trial.phase != Phase::Long) {
                let phase = if trial.phase == Phase::Confirm { "confirm" } else { "search" };
                let values = self.columns.iter().map(|column| trial.reported(column));
                let mut row = Vec::from_iter(search.by_settings.iter().map(|setting| setting.value.clone()));
                row.push(self.experiment.varied.format(trial.value));
                let result = if trial.passed() { "pass" } else { "fail" };
                row.extend([phase.to_owned(), trial.seeds.to_string(), result.to_owned()]);
                row.extend(values.map(|value| value.map(|value| value.to_string()).unwrap_or_default()));
                row.push(verdict_word(trial.verdict()).to_owned());
                row.push(
                    search.long_run(trial.value).map_or("", |long| verdict_word(long.verdict())).to_owned(),
                );
                row.push(trial.metrics.has_ended_early.to_string());
                row.push(self.lower_bounds(trial).join(" "));
                row.push(trial.metrics.is_overloaded.to_string());
                rows.push(row);
            }
        }
        csv(&Vec::from_iter(head), &rows)
    }

    fn write(&self, folder: &Path) -> Result<(), ReportError> {
        let summary = text::as_json(&self.to_json());
        write_files(folder, &[("summary.json".to_owned(), summary), ("trials.csv".to_owned(), self.csv())])?;
        self.html_report().write(folder).map(drop)
    }
}

const fn verdict_word(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Pass => "pass",
        Verdict::Unsure => "unsure",
        Verdict::Fail => "fail",
    }
}
