//! `size --metrics`: the metrics of a scenario, each with its value in one run and a description.

use crate::support::names::{self, Term};
use crate::support::print::text;
use crate::support::sizing::column::Selector;
use crate::support::sizing::metrics::{Metric, Metrics};
use groundhog_reports::{count, labelled};
use groundhog_sim::cases::{CHECKED, SKIPPED};

const LABEL_WIDTH: usize = 32;

/// The metrics that most questions need, which are listed first.
const MAIN: [(&str, &str); 12] = [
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

/// Metrics that are counted by kind: the id, what is counted, and the glossary categories that explain the kinds.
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

pub fn render(metrics: &Metrics) -> String {
    let words = names::everything();
    let line = |name: &str, about: &str| {
        let value = value(metrics, name)?;
        Some(labelled(name, &format!("{value}. {about}"), LABEL_WIDTH, text::width()))
    };
    let mut out: String = MAIN.iter().filter_map(|(name, about)| line(name, about)).collect();
    out.push('\n');
    let others = metrics.iter().map(|(name, _)| name).filter(|name| is_listed(metrics, name));
    out.extend(others.filter_map(|name| line(name, &describe(metrics, name, &words))));
    out + "\nNot listed: further percentiles, table cells as NAME[ROW], and cases-checked.INVARIANT.\n"
}

fn is_listed(metrics: &Metrics, name: &str) -> bool {
    let is_detail = name.ends_with(']') || metrics.is_percentile(name) && !name.ends_with(".p99");
    !is_detail
        && ![CHECKED, SKIPPED].iter().any(|id| name.starts_with(id))
        && MAIN.iter().all(|(main, _)| *main != name)
}

fn value(metrics: &Metrics, name: &str) -> Option<String> {
    let metric = metrics.get(name)?;
    let column = Selector { name: name.to_owned(), unit: None }.resolve(&[metrics]).ok()?;
    let value =
        column.value(metrics).map_or_else(|| "No sample".to_owned(), |value| column.unit.format(Some(value)));
    Some(match metric {
        Metric::Gauge(used) => format!("{value} of {}", count(used.limit)),
        _ => value,
    })
}

/// Describes a metric from the glossary. A third-party metric has no entry there, and gets its figure's heading.
fn describe(metrics: &Metrics, name: &str, words: &[Term]) -> String {
    let explain = |word: &str, categories: &[&str]| {
        let is_named = |term: &&Term| term.name.replace(' ', "-") == word;
        let find = |category: &&str| words.iter().filter(is_named).find(|term| term.category == *category);
        categories.iter().find_map(find).map(|term| term.about.clone())
    };
    let (id, part) = name.split_once('.').unwrap_or((name, ""));
    if let Some((_, counted, categories)) = COUNTS_BY_KIND.iter().find(|(total, ..)| *total == id) {
        return match explain(part, categories) {
            Some(about) => format!("{counted} of this kind. {about}"),
            None if part.is_empty() => format!("{counted}, in total."),
            None => format!("{counted} of the kind `{part}`."),
        };
    }
    if let ("latency", Some((class, statistic))) = (id, part.rsplit_once('.')) {
        let statistic = if statistic == "max" { "highest" } else { statistic };
        return format!("The {statistic} latency of the class `{class}`.");
    }
    if let Some(about) = explain(name, &CATEGORIES) {
        return about;
    }
    let is_built_in = words.iter().any(|term| term.name == id);
    match (explain(part, &CATEGORIES), metrics.title(id).unwrap_or(id)) {
        (Some(about), _) if is_built_in => about,
        (_, title) if part.is_empty() => format!("{title}."),
        (_, title) => format!("{title}: {}.", part.replace(['.', '-'], " ")),
    }
}
