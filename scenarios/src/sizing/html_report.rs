//! Converts the results of `size` into the data of its HTML report.

use super::answer::Answer;
use super::experiment::{Experiment, assignments};
use super::output::Results;
use super::trials::{SearchTrials, Verdict};
use crate::process::invocation::current_command_line;
use crate::requirements::column::Column;
use crate::sizing::search::Phase;
use groundhog_reports::Failure;
use groundhog_reports::sizing::{self as report, SearchReport};

impl Results<'_> {
    /// The HTML report, which plots each metric against the varied key.
    pub(super) fn html_report(&self) -> SearchReport {
        let Experiment { name, varied, .. } = self.experiment;
        let mut search_report = SearchReport {
            title: format!("Sizing {name}"),
            answer: self.answer(),
            varied_key: varied.path().to_owned(),
            repeat: current_command_line(),
            profile: Some(self.experiment.machine()),
            by: self.by_keys(),
            metrics: self.columns.iter().map(|column| self.chart_metric(column)).collect(),
            ..SearchReport::default()
        };
        for Failure { exit, what: subject, saw: message, .. } in &self.failures {
            search_report.notes.push(format!("{} {subject}: {message}", exit.verdict()));
        }
        for (search, answer) in &self.searches {
            let by_suffix = if search.by_settings.is_empty() {
                String::new()
            } else {
                format!(" ({})", assignments(&search.by_settings))
            };
            search_report
                .notes
                .extend(answer.details().iter().map(|(label, text)| format!("{label}{by_suffix}: {text}")));
            search_report.searches.push(self.chart(search, answer));
        }
        search_report
    }

    /// The points and the boundary of one search.
    fn chart(&self, search: &SearchTrials, answer: &Answer) -> report::Search {
        let varied = self.experiment.varied;
        // A scenario stores each value as an integer. The chart shows the number that `--set` accepts.
        let x_coordinate = |value| varied.number(value).as_f64().unwrap_or_default();
        let points = search.trials.iter().map(|trial| {
            let mut label = varied.readable(trial.value);
            if trial.phase == Phase::Long {
                label += " (long run)";
            }
            if trial.metrics.has_ended_early {
                label += " (ended early)";
            }
            let measured = |column: &Column| Some((column.label.clone(), trial.reported(column)?));
            let sparse_columns = self.columns.iter().filter(|column| column.is_sparse(&trial.metrics));
            report::Trial {
                value: x_coordinate(trial.value),
                label,
                passed: trial.passed(),
                is_unsure: trial.verdict() == Verdict::Unsure,
                is_overloaded: trial.metrics.is_overloaded,
                seeds: trial.seeds,
                is_confirmation: trial.phase == Phase::Confirm,
                measured: self.columns.iter().filter_map(measured).collect(),
                sparse: sparse_columns.map(|column| column.label.clone()).collect(),
            }
        });
        report::Search {
            label: search.by_values().unwrap_or_default(),
            trials: points.collect(),
            last_good: answer.boundary.map(|boundary| x_coordinate(boundary.good)),
            first_bad: answer.boundary.map(|boundary| x_coordinate(boundary.bad)),
        }
    }

    /// A metric of the HTML report, with a line for each requirement on it.
    fn chart_metric(&self, column: &Column) -> report::Metric {
        let checks = self.checks.iter().filter(|check| check.column == *column);
        let bounds = checks.map(|check| (check.requirement.text.clone(), check.requirement.threshold));
        report::Metric { name: column.label.clone(), unit: column.unit, bounds: bounds.collect() }
    }
}
