//! `size --metrics`: the metrics of a scenario, each with its value in one run and a description.
//!
//! The main metrics have fixed descriptions. The others are described from the glossary of
//! `groundhog explain`. Their names have the form `ID` or `ID.PART`, such as `losses.partition`.

use crate::names::{self, Term};
use crate::process::print::text;
use crate::requirements::column::{Column, Selector};
use crate::requirements::metrics::{Metric, Metrics};
use groundhog_core::metrics::effects::summary::EFFECT_PREFIX;
use groundhog_core::words::count;
use groundhog_reports::text::labelled;
use groundhog_sim::cases::{CHECKED, SKIPPED};

const LABEL_WIDTH: usize = 32;

/// The metrics that most questions need, which are listed first.
const MAIN_METRICS: [(&str, &str); 12] = [
    ("p50", "Median latency from the intended send time until the handler starts."),
    ("p99", "The latency that 99 % of the messages stay within. Undelivered ones are infinitely late."),
    ("max", "The highest latency. Also: p75, p90, p95, p99.9 and p99.99."),
    ("offered", "Messages offered per second."),
    ("goodput", "Messages delivered per second."),
    ("delivered", "Offered messages that were delivered at any time."),
    ("undelivered", "Offered messages that were never delivered, for any cause."),
    ("refused", "Offered messages that were refused and never delivered."),
    ("backlog", "Messages in progress when the load ends."),
    ("recovery", "The longest time from a restart until the node serves again. It needs a crash."),
    ("disk-utilisation", "Percentage of the measured time in which the busiest disk serves an operation."),
    ("cpu-utilisation", "Percentage of the busiest node's core time that is used."),
];

/// Metrics that are counted by kind: the id, what is counted, and the glossary categories that explain the
/// kinds.
const COUNTS_BY_KIND: [(&str, &str, &[&str]); 9] = [
    ("losses", "Undelivered messages", &["cause of loss"]),
    ("faults", "Faults", &["fault", "crash"]),
    ("deaths", "Crashes", &["crash"]),
    ("deviations", "Tolerated deviations", &["tolerated deviation"]),
    ("verdicts", "Verdicts", &["verdict"]),
    ("refusals", "Refused requests", &["refusal"]),
    ("mail", "Mail outcomes", &["mail"]),
    ("refused", "Refused packets (including replays)", &[]),
    ("refused-messages", "Offered messages that were refused and never delivered", &[]),
];

/// The glossary categories that explain all other metrics, the most specific first.
const CATEGORIES: [&str; 3] = ["metric", "limit", "column of a table"];

/// The whole listing: the main metrics, then all others.
pub fn render(metrics: &Metrics) -> String {
    let glossary = names::all_terms();
    let column =
        |name: &str| Selector { name: name.to_owned(), unit: None, scoped: None }.resolve(&[metrics]).ok();
    let line = |column: &Column, description: &str| {
        let value = format_value(metrics, column)?;
        Some(labelled(&column.name, &format!("{value}. {description}"), LABEL_WIDTH, text::width()))
    };
    let mut out: String =
        MAIN_METRICS.iter().filter_map(|(name, description)| line(&column(name)?, description)).collect();
    out.push('\n');
    let others = metrics.iter().map(|(name, _)| name).filter(|name| is_listed(name));
    let is_minor_percentile =
        |column: &Column| column.percent_above.is_some() && !column.name.ends_with(".p99");
    for column in others.filter_map(column).filter(|column| !is_minor_percentile(column)) {
        out.extend(line(&column, &describe(metrics, &column.name, &glossary)));
    }
    out + "\nNot listed: further percentiles, table cells as NAME[ROW], cases-checked.INVARIANT,\nand what each kind of fault did, such as effect-of-crash.lost.\n"
}

/// Whether a metric belongs in the second part of the listing, which omits numerous details.
fn is_listed(name: &str) -> bool {
    let is_table_cell = name.ends_with(']');
    let is_invariant_case_count = [CHECKED, SKIPPED].iter().any(|id| name.starts_with(id));
    let is_main = MAIN_METRICS.iter().any(|(main, _)| *main == name);
    let is_effect = name.starts_with(EFFECT_PREFIX);
    !(is_effect || is_table_cell || is_invariant_case_count || is_main)
}

/// A metric's value with its unit, and for a gauge also its limit.
fn format_value(metrics: &Metrics, column: &Column) -> Option<String> {
    let metric = column.measurement(metrics)?.metric;
    let value = column.value(metrics).map_or_else(|| "No sample".to_owned(), |_| column.format(metrics));
    Some(match metric {
        Metric::Gauge(used) => format!("{value} of {}", count(used.limit)),
        _ => value,
    })
}

/// Describes a metric from the glossary. A third-party metric has no entry there, and gets the title that it
/// was declared with.
fn describe(metrics: &Metrics, name: &str, glossary: &[Term]) -> String {
    // The definition of `word` in the first of `categories` that has it.
    let definition = |word: &str, categories: &[&str]| {
        let is_named = |term: &&Term| term.name.replace(' ', "-") == word;
        let find_in_category =
            |category: &&str| glossary.iter().filter(is_named).find(|term| term.category == *category);
        categories.iter().find_map(find_in_category).map(|term| term.about.clone())
    };
    let (id, part) = name.split_once('.').unwrap_or((name, ""));
    if let Some((_, what_is_counted, categories)) =
        COUNTS_BY_KIND.iter().find(|(metric_id, ..)| *metric_id == id)
    {
        return match definition(part, categories) {
            Some(description) => format!("{what_is_counted} of this kind. {description}"),
            None if part.is_empty() => format!("{what_is_counted}, in total."),
            None => format!("{what_is_counted} of the kind `{part}`."),
        };
    }
    if id == "latency"
        && let Some((class, statistic)) = part.rsplit_once('.')
    {
        let statistic = if statistic == "max" { "highest" } else { statistic };
        return format!("The {statistic} latency of the class `{class}`.");
    }
    // Look up the whole name first. If `ID` is built in, look up `PART` alone next. Otherwise use the
    // metric's title.
    if let Some(description) = definition(name, &CATEGORIES) {
        return description;
    }
    let is_built_in = glossary.iter().any(|term| term.name == id);
    if is_built_in && let Some(description) = definition(part, &CATEGORIES) {
        return description;
    }
    let title = metrics.title(id).unwrap_or(id);
    if part.is_empty() { format!("{title}.") } else { format!("{title}: {}.", part.replace(['.', '-'], " ")) }
}
