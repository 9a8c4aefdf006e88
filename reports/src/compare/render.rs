//! Renders a comparison as text or JSON: a headline, and for each scenario the seed at which the two sides
//! diverge and the metrics that differ.

use super::brief::delivery_row;
use super::noise::describe_noise;
use super::scenario::LatencyPair;
use super::settings::changed_settings;
use super::thresholds::Limited;
use super::{Comparison, FLOW_COLUMNS, Pair, ScenarioPair};
use crate::compare::metric_key::MetricKey;
use crate::failure::Exit;
use crate::format::{count, counted, duration, first_of, percentage};
use crate::text::{table, wrapped};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The headline names at most this many of the scenarios that only one side has.
const MAX_NAMED_SCENARIOS: usize = 5;

/// The indent of the continuation lines of a scenario's heading.
const HEADING_INDENT: usize = 2;

/// A change of a latency is explained if it exceeds one part in this many.
const EXPLAINED_CHANGE_DIVISOR: u64 = 20;

const COLUMNS: [&str; 4] = ["", "before", "after", "change"];

impl Comparison<'_> {
    /// The headline: new violations, whether latency rose, how many scenarios differ, and what was not
    /// compared.
    pub(crate) fn headline(&self) -> String {
        self.remarks_around(Some(self.slowdown_sentence()))
    }

    fn remarks_around(&self, verdict: Option<String>) -> String {
        let sentences = [
            self.new_violations_sentence(),
            verdict,
            self.stage_sentence(),
            self.differing_scenarios_sentence(),
            self.unmatched_scenarios_sentence(),
            self.new_metrics_sentence(),
        ];
        sentences.into_iter().flatten().collect::<Vec<_>>().join(" ")
    }

    /// Names the stage behind the largest rise of a percentile, or else behind the largest fall.
    fn stage_sentence(&self) -> Option<String> {
        let mut changes = Vec::new();
        for pair in &self.scenarios {
            let latencies = pair.latencies("p50").chain(pair.highest_percentiles());
            changes.extend(latencies.map(|latency| (pair, latency)));
        }
        changes.retain(|(_, latency)| {
            latency.before_ns.abs_diff(latency.after_ns) > latency.before_ns / EXPLAINED_CHANGE_DIVISOR
        });
        changes.sort_by_key(|(_, latency)| latency.ratio_in_millionths());
        let rise = changes.last().filter(|(_, latency)| latency.after_ns > latency.before_ns);
        let (pair, latency) = rise.or(changes.first())?;
        let scenario =
            if self.scenarios.len() > 1 { format!(" of {}", pair.scenario) } else { String::new() };
        Some(format!(
            "In {}{scenario}, {}.",
            latency.metric.key().parent().join(" "),
            pair.changed_stage(latency)?
        ))
    }

    /// Names the invariants that only the second side violated.
    fn new_violations_sentence(&self) -> Option<String> {
        let differences = self.scenarios.iter().flat_map(ScenarioPair::differences);
        // An invariant has a metric only on a side that violated it, and a missing metric is null.
        let added = differences.filter(|pair| pair.before.is_null());
        let invariants: BTreeSet<String> = added.filter_map(|pair| pair.key().violated_invariant()).collect();
        let names = Vec::from_iter(invariants).join(", ");
        (!names.is_empty()).then(|| format!("Newly violated: {names}."))
    }

    /// States whether the second side is slower: by the worst exceeded threshold, or else by the latency that rose
    /// most. [`Self::headline_rows`] has the values.
    fn slowdown_sentence(&self) -> String {
        if let Some((scenario, worst)) = self.slowdowns_by_severity().first() {
            let excess = format!("{} {}.", worst.failure.what, worst.failure.saw);
            return match worst.limited {
                Limited::Latency => format!("Slower: {excess}"),
                Limited::Cost => format!("Costlier: {excess}{}", self.median_change(scenario)),
                Limited::Losses => format!("Fewer delivered: {excess}"),
            };
        }
        let compared = self.compared_percentiles();
        if compared.is_empty() {
            let sentence = if self.scenarios.iter().all(|pair| pair.has_same_metrics()) {
                "Not slower."
            } else if self.has_enough_data() {
                "No threshold is exceeded. The baseline has too few messages to compare latency."
            } else {
                "Latency cannot be compared: both sides must run the same seeds, and enough of them."
            };
            return sentence.to_owned();
        }
        let Some((scenario, latency)) = self.largest_latency_rise() else {
            return format!("Not slower: no latency rose (compared: {compared}).");
        };
        let rise = percentage(latency.after_ns - latency.before_ns, latency.before_ns);
        let among = latency
            .among_fastest
            .map(|samples| format!(" among the fastest {}", count(samples)))
            .unwrap_or_default();
        let change = format!("{} of {scenario} rose by {rise}{among}", latency.metric.key().label());
        if latency.is_up_to_p99() {
            let pair = self.scenarios.iter().find(|pair| pair.scenario == scenario);
            let noise = describe_noise(pair.map_or(0, |pair| pair.noise_ns(&latency)), latency.before_ns);
            format!("Within the thresholds{noise}: {change}.")
        } else {
            format!("Not slower (compared: {compared}), but {change}.")
        }
    }

    /// A further sentence with the largest rise of the median latency in any class, or else its largest fall.
    fn median_change(&self, scenario: &str) -> String {
        let medians = self
            .scenarios
            .iter()
            .filter(|pair| pair.scenario == scenario)
            .flat_map(|pair| pair.latencies("p50"));
        let mut medians = Vec::from_iter(medians.filter(|median| median.before_ns != median.after_ns));
        medians.sort_by_key(LatencyPair::ratio_in_millionths);
        let largest = medians.last().filter(|median| median.after_ns > median.before_ns).or(medians.first());
        let Some(&LatencyPair { before_ns, after_ns, .. }) = largest else { return String::new() };
        let verb = if after_ns < before_ns { "fell" } else { "rose" };
        format!(" Median latency {verb} by up to {}.", percentage(after_ns.abs_diff(before_ns), before_ns))
    }

    /// The rows that the headline rests on, the one that it names first, each with the name of its scenario.
    pub(super) fn headline_rows(&self) -> Vec<(&str, Vec<String>)> {
        let slowdowns = self.slowdowns_by_severity();
        if slowdowns.is_empty() {
            return Vec::from_iter(
                self.largest_latency_rise().map(|(scenario, rise)| (scenario, rise.row())),
            );
        }
        slowdowns.into_iter().map(|(scenario, slowdown)| (scenario, slowdown.row.clone())).collect()
    }

    fn differing_scenarios_sentence(&self) -> Option<String> {
        let total = self.scenarios.len() as u64;
        let differing = self.scenarios.iter().filter(|scenario| !scenario.is_unchanged()).count() as u64;
        match (differing, total) {
            (0, _) => Some(format!("Nothing differs in {}.", counted(total, "scenario"))),
            // The differences of the only scenario follow the headline anyway.
            (1, 1) => None,
            _ => Some(format!("{} of {} differ.", count(differing), counted(total, "scenario"))),
        }
    }

    fn unmatched_scenarios_sentence(&self) -> Option<String> {
        if self.unmatched_scenarios.is_empty() {
            return None;
        }
        Some(format!("Only one side has {}.", first_of(&self.unmatched_scenarios, MAX_NAMED_SCENARIOS)))
    }

    fn new_metrics_sentence(&self) -> Option<String> {
        let keys: BTreeSet<_> = self.scenarios.iter().flat_map(|scenario| &scenario.new_metrics).collect();
        (!keys.is_empty()).then(|| format!("Not compared: {}.", counted(keys.len() as u64, "new metric")))
    }

    /// The percentiles that had enough samples to be compared.
    fn compared_percentiles(&self) -> String {
        let latencies = self.scenarios.iter().flat_map(ScenarioPair::highest_percentiles);
        let labels: BTreeSet<_> =
            latencies.filter_map(|latency| latency.metric.key().percentile_label()).collect();
        Vec::from_iter(labels).join(", ")
    }

    /// The scenarios that ran the same seeds on both sides, and differ.
    fn differing(&self) -> impl Iterator<Item = &ScenarioPair<'_>> {
        self.scenarios.iter().filter(|scenario| scenario.has_same_seeds && !scenario.is_unchanged())
    }

    /// Names the scenarios that ran different seeds. Their metrics are never listed, because the seeds would show as
    /// changes.
    fn incomparable_scenarios(&self, width: usize) -> String {
        let mut incomparable = self.scenarios.iter().filter(|scenario| !scenario.has_same_seeds);
        let Some(first) = incomparable.next() else { return String::new() };
        let mut text = paragraph(&first.heading(), width);
        let others = Vec::from_iter(incomparable.map(|pair| pair.scenario));
        if !others.is_empty() {
            text += &paragraph(
                &format!("Also not comparable: {}.", first_of(&others, MAX_NAMED_SCENARIOS)),
                width,
            );
        }
        text
    }

    /// The flows, the changed settings, and the tables of changes.
    fn changes(&self, width: usize, is_verbose: bool) -> String {
        let differing = Vec::from_iter(self.differing());
        // The settings, and the heading of the brief table, are those of the first scenario that differs.
        let Some(first) = differing.first() else { return String::new() };
        let settings = changed_settings(&first.before.command, &first.after.command);
        let mut text: String = settings.iter().map(|line| paragraph(line, width)).collect();
        if let [only] = &differing[..]
            && let rows @ [_, ..] = &only.flow_rows()[..]
        {
            text = format!("{}\n{text}", table(&FLOW_COLUMNS, rows, width));
        }
        if is_verbose {
            return text + &Vec::from_iter(differing.iter().map(|scenario| scenario.text(width))).join("\n");
        }
        let differences = differing.iter().flat_map(|scenario| scenario.differences()).count() as u64;
        if differences == 0 {
            text += "All metrics are identical.\n";
        } else {
            text += &table(&COLUMNS, &self.largest_changes(&differing), width);
            text += &format!("  -v lists {}.\n", counted(differences, "difference"));
        }
        text + &paragraph(&first.heading(), width)
    }

    /// Renders the comparison in `width` columns. Without `has_verdict`, the caller states whether it is a slowdown.
    pub fn render(&self, width: usize, is_verbose: bool, has_verdict: bool) -> String {
        let is_comparable =
            self.scenarios.is_empty() || self.scenarios.iter().any(|scenario| scenario.has_same_seeds);
        let conclusion = if is_comparable {
            self.remarks_around(has_verdict.then(|| self.slowdown_sentence()))
        } else {
            self.new_violations_sentence().unwrap_or_default()
        };
        let mut blocks = vec![
            self.changes(width, is_verbose),
            self.incomparable_scenarios(width),
            paragraph(&conclusion, width),
        ];
        blocks.retain(|block| !block.trim().is_empty());
        blocks.join("\n")
    }

    /// Renders every difference and then the verdict, in `width` columns.
    pub fn text(&self, width: usize) -> String {
        self.render(width, /* is_verbose */ true, /* has_verdict */ true)
    }

    /// Like [`text`](Self::text), but with only the ten most important rows.
    pub fn brief(&self, width: usize) -> String {
        self.render(width, /* is_verbose */ false, /* has_verdict */ true)
    }

    /// Renders the comparison as JSON, with `exit` as its verdict.
    pub fn json(&self, exit: Exit) -> Value {
        let scenarios: Vec<Value> = self.scenarios.iter().map(ScenarioPair::json).collect();
        json!({
            "verdict": exit,
            "exit_code": exit.code(),
            "answer": self.headline(),
            "scenarios": scenarios,
            "only_one_side": self.unmatched_scenarios,
            "slowdowns": self.slowdowns(),
        })
    }
}

impl ScenarioPair<'_> {
    /// Describes where the two sides diverge.
    pub(crate) fn divergence(&self) -> String {
        let divergent_events = self.divergent_events.as_ref().map_or_else(String::new, |events| {
            format!(", among events {} to {}", count(events.start), count(events.end - 1))
        });
        // Only the seeds up to `last_fingerprinted_seed` record a fingerprint, so a difference in a later
        // seed cannot be located.
        let divergence = match (self.first_seed, self.last_fingerprinted_seed) {
            (Some(seed), _) if self.has_different_plans => {
                format!(
                    "seed {seed} has a different plan: a setting, the scenario or the plan generator changed"
                )
            }
            (Some(seed), _) => format!("seed {seed} is the first that differs{divergent_events}"),
            (None, _) if !self.has_common_seed => "the two sides have no recorded seed in common".to_owned(),
            (None, _) if !self.has_fingerprints => {
                "a format 1 summary has no fingerprints, so only metrics are compared".to_owned()
            }
            (None, _) if !self.has_same_seeds => "the common seeds are identical".to_owned(),
            // The fingerprints are equal. If more seeds ran, a difference is attributed to one of those.
            (None, Some(last)) => format!("the first seed that differs comes after {last}"),
            (None, _) => "the events are identical, but metrics are computed differently".to_owned(),
        };
        if self.has_same_seeds {
            return divergence;
        }
        let command = &self.before.command;
        format!(
            "{divergence}. Metrics are not comparable, because the first side ran different seeds: those of \
             `{command}`. Give both sides the same --seeds and --from"
        )
    }

    fn heading(&self) -> String {
        format!("{}: {}", self.scenario, self.divergence())
    }

    fn text(&self, width: usize) -> String {
        let differences: Vec<Vec<String>> = self.differences().map(Pair::row).collect();
        let mut rows = Vec::from_iter(delivery_row(&[self]));
        // A slowdown can rest on a ratio of two metrics, which has no row among them.
        for slowdown in &self.slowdowns {
            if !rows.contains(&slowdown.row) && !differences.contains(&slowdown.row) {
                rows.push(slowdown.row.clone());
            }
        }
        let body = if differences.is_empty() {
            "  All metrics are identical.\n".to_owned()
        } else {
            rows.extend(differences);
            table(&COLUMNS, &rows, width)
        };
        paragraph(&self.heading(), width) + &body
    }

    fn json(&self) -> Value {
        json!({
            "scenario": self.scenario,
            "same_seeds": self.has_same_seeds,
            "other_plan": self.has_different_plans,
            "first_seed": self.first_seed,
            "first_event_from": self.divergent_events.as_ref().map(|events| events.start),
            "first_event_below": self.divergent_events.as_ref().map(|events| events.end),
            "differences": self.differences().collect::<Vec<_>>(),
            "new_metrics": self.new_metrics,
        })
    }
}

fn paragraph(text: &str, width: usize) -> String {
    wrapped(text, width, HEADING_INDENT) + "\n"
}

impl LatencyPair<'_> {
    pub(super) fn row(&self) -> Vec<String> {
        let mut label = self.metric.key().label();
        if let Some(samples) = self.among_fastest {
            label += &format!(", fastest {}", count(samples));
        }
        vec![
            label,
            duration(self.before_ns),
            duration(self.after_ns),
            relative_change(self.before_ns, self.after_ns),
        ]
    }
}

impl Pair<'_> {
    /// The metric's label, both values and the relative change.
    pub(super) fn row(&self) -> Vec<String> {
        let key = self.key();
        let mut change =
            self.counts().map(|(before, after)| relative_change(before, after)).unwrap_or_default();
        let [before, after] = match self.estimates {
            Some(estimates) => {
                change = match self.counts() {
                    None => "unknown".to_owned(),
                    Some((0, _)) => String::new(),
                    Some(_) => format!("{change} or more"),
                };
                estimates.map(|estimate| estimate.describe(|value| with_unit(&key, &value.into())))
            }
            None => [self.before, self.after].map(|value| with_unit(&key, value)),
        };
        vec![key.label(), before, after, change]
    }
}

/// A signed percentage, or nothing for a change from zero.
pub(super) fn relative_change(before: u64, after: u64) -> String {
    let sign = if after < before { "-" } else { "+" };
    if before == 0 { String::new() } else { format!("{sign}{}", percentage(after.abs_diff(before), before)) }
}

/// Formats a value with its unit.
fn with_unit(key: &MetricKey<'_>, value: &Value) -> String {
    match value {
        Value::Null if key.harm().is_some() => count(0),
        Value::Null => "none".to_owned(),
        Value::String(text) => text.clone(),
        value => match value.as_u64() {
            Some(ns) if key.is_nanoseconds() => duration(ns),
            Some(number) => count(number),
            None => value.to_string(),
        },
    }
}
