//! The row of large numbers that opens a report.

use crate::failure::Exit;
use crate::format::{count, counted, percentage, simulated};
use crate::limits::{self, Refused};
use crate::overview::{format_period, per_second};
use crate::scenario_facts::ScenarioFacts;
use crate::sections::style::Tone;
use crate::stages::best_relief;
use crate::totals::Totals;
use groundhog_core::figures::LimitUse;
use groundhog_core::latency::{LADDER, Percentile, percentile};
use groundhog_core::metrics::capacity::UTILISATION;
use maud::{Html, html};

/// One number, with its name above it and a remark below.
pub(super) struct Headline {
    name: String,
    value: String,
    remark: String,
    tone: Option<Tone>,
}

impl Headline {
    pub fn new(name: &str, value: String, remark: impl Into<String>) -> Self {
        Self { name: name.to_owned(), value, remark: remark.into(), tone: None }
    }

    /// Colours the number if `condition` holds. It is no failure, but a reader should notice it.
    fn stand_out_if(self, condition: bool) -> Self {
        Self { tone: condition.then_some(Tone::Incomplete), ..self }
    }
}

pub(super) fn row(headlines: &[Headline]) -> Html {
    html! {
        @if !headlines.is_empty() {
            dl.headlines {
                @for Headline { name, value, remark, tone } in headlines {
                    div { dt { (name) } dd { b class=[tone.map(Tone::css_class)] { (value) } " " (remark) } }
                }
            }
        }
    }
}

/// The numbers of one scenario. Those that its runs did not measure are left out.
pub(super) fn of_scenario(totals: &Totals) -> Html {
    let mut headlines = Vec::new();
    headlines.extend(delivered(totals.dispatched, totals.intended));
    headlines.extend(throughput(totals));
    headlines.extend(latencies(totals));
    let causes = [bottleneck(totals), refusing_limit(totals)];
    if causes.iter().all(Option::is_none) {
        headlines.extend(fullest_limit(totals));
    }
    headlines.extend(causes.into_iter().flatten());
    row(&headlines)
}

/// The numbers of several scenarios. Their rates and latencies cannot be combined.
pub(super) fn of_scenarios(scenarios: &[ScenarioFacts]) -> Html {
    let total = |field: fn(&Totals) -> u128| {
        let sum: u128 = scenarios.iter().map(|scenario| field(&scenario.totals)).sum();
        u64::try_from(sum).unwrap_or(u64::MAX)
    };
    let (with_known, passed): (Vec<_>, Vec<_>) = scenarios
        .iter()
        .filter(|scenario| scenario.exit() == Exit::Passed)
        .partition(|scenario| scenario.totals.seeds_with_known_failure() > 0);
    let remark = match with_known.len() {
        0 => "passed".to_owned(),
        known => format!("passed, and {known} had a known failure"),
    };
    let events = counted(total(|totals| totals.events.into()), "event");
    let mut headlines = vec![
        Headline::new("Scenarios", format!("{} of {}", passed.len(), scenarios.len()), remark),
        Headline::new("Simulated", simulated(total(|totals| totals.covered_ns / 1_000_000)), events),
    ];
    headlines
        .extend(delivered(total(|totals| totals.dispatched.into()), total(|totals| totals.intended.into())));
    row(&headlines)
}

fn delivered(delivered: u64, offered: u64) -> Option<Headline> {
    if offered == 0 {
        return None;
    }
    let remark = format!("{} of {}", count(delivered), counted(offered, "message"));
    Some(Headline::new("Delivered", percentage(delivered, offered), remark).stand_out_if(delivered < offered))
}

fn throughput(totals: &Totals) -> Option<Headline> {
    let measured = totals.readings();
    let [offered, delivered] = measured.throughput?.rates()?.map(per_second);
    let is_overloaded = measured.is_overloaded(totals.seeds);
    let remark = format!("of {offered} offered{}", if is_overloaded { ": overloaded" } else { "" });
    Some(Headline::new("Throughput", delivered, remark).stand_out_if(is_overloaded))
}

fn bottleneck(totals: &Totals) -> Option<Headline> {
    let measured = totals.readings();
    measured.bottleneck.as_ref()?;
    let (name, remark) = match best_relief(&measured) {
        Some((upgrade, relief)) => (upgrade.subject(), relief),
        None => ("none found".to_owned(), "no single change helps".to_owned()),
    };
    Some(Headline::new("Bottleneck", name, remark).stand_out_if(true))
}

/// p50 and p99 of the delivered messages of all classes. With steady traffic, they exclude the warm-up.
fn latencies(totals: &Totals) -> Vec<Headline> {
    let measured = totals.readings();
    let histogram = measured.pooled_latency();
    if histogram.is_empty() {
        return Vec::new();
    }
    let period = if measured.steady_latency.is_some() { " after the warm-up" } else { "" };
    let samples = format!("{}{period}", counted(histogram.len(), "message"));
    // A requirement counts an undelivered message as infinitely late, so its percentile can differ.
    let subject = if totals.dispatched < totals.intended { "of delivered" } else { "latency" };
    let headline = |rank: Percentile| {
        let name = format!("{} {subject}", rank.label);
        match percentile(&histogram, rank) {
            Some(ns) => Headline::new(&name, format_period(ns), samples.clone()),
            // There are too few samples, but their maximum bounds any percentile.
            None => {
                let bound = format!("\u{2264} {}", format_period(histogram.max()));
                Headline::new(&name, bound, format!("maximum of {samples}"))
            }
        }
    };
    LADDER.into_iter().filter(|rank| matches!(rank.label, "p50" | "p99")).map(headline).collect()
}

fn refusing_limit(totals: &Totals) -> Option<Headline> {
    let (refusal, refused) = limits::refusing(totals)?;
    let name = match refused {
        Refused::Messages => "Refused at a limit",
        Refused::MessagesOfFaults => "Refused at a limit, due to faults",
        Refused::Attempts => "Refused attempts",
    };
    let mut remark = refusal.names();
    if let Some(used) = refusal.peak {
        remark += &format!(": {} of {}", count(used.most), count(used.limit));
    }
    Some(Headline::new(name, count(refusal.amount), remark).stand_out_if(true))
}

fn fullest_limit(totals: &Totals) -> Option<Headline> {
    // Under group commit, a disk is always busy, and yet has room.
    let is_limit = |(id, _, used): &(&str, _, LimitUse)| used.most > 0 && !UTILISATION.contains(id);
    let (_, total, used) = totals.limits_fullest_first().into_iter().find(is_limit)?;
    let remark = format!("{}: {} of {}", total.figure.title, count(used.most), count(used.limit));
    let headline = Headline::new("Fullest limit", percentage(used.most, used.limit), remark);
    Some(headline.stand_out_if(used.most >= used.limit))
}
