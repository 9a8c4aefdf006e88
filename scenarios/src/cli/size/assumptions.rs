//! States the arrivals, faults and bursts under which an answer holds.

use super::confirmation::has_traffic;
use super::experiment::{exact_time, key_of, largest, word};
use super::trials::Trial;
use groundhog_sim::plan::series::Series;
use groundhog_sim::plan::{Draw, Scenario};

const STALLED_HANDLERS: &str =
    "Each connection has its own handler, and the message that enters a stalled one counts as on time.";

/// Sentences about the scenario of a trial. `None` if it has neither traffic nor faults.
pub fn describe(trial: &Trial) -> Option<String> {
    let scenario = &trial.scenario;
    let all = Series::all(scenario);
    if !has_traffic(scenario) {
        let text = "No steady traffic: bursts and faults strike random nodes at random times, and may miss each other.";
        return (!all.is_empty()).then(|| text.to_owned());
    }
    let measured = exact_time((trial.metrics.measured_s * 1e3).round() as u128 * 1_000_000);
    let mut sentences = vec![arrivals(scenario).to_owned()];
    for series in all {
        let count = match scenario.draw(series.key()) {
            Draw::Fixed(count) => count.to_string(),
            draw => format!("{} to {}", draw.bounds().0, draw.bounds().1),
        };
        let time = match series.period_ms() {
            Some(ms) => format!("per {}", exact_time(u128::from(ms) * 1_000_000)),
            None if series.is_placed() => format!("in {measured}"),
            None => "per run".to_owned(),
        };
        let spacing = match series {
            _ if !series.is_placed() || count == "1" && series.period_ms().is_none() => "",
            _ if series.is_poisson() => " independent,",
            _ => " evenly spaced,",
        };
        let length = match series.length_us() {
            0 => String::new(),
            us => format!(", for up to {}", exact_time(u128::from(us) * 1_000)),
        };
        sentences.push(format!(
            "{}: {count} {time},{spacing} {}{length}.",
            series.key().path,
            series.describe_target()
        ));
        if series.key().path == "handlers.stalls" {
            sentences.push(STALLED_HANDLERS.to_owned());
        }
    }
    sentences.extend(skew(scenario));
    Some(sentences.join(" "))
}

fn arrivals(scenario: &Scenario) -> &'static str {
    if largest(scenario, "traffic.in_flight") > 0 {
        "A closed loop, whose senders slow down with the receiver."
    } else if largest(scenario, "traffic.arrivals") > 0 {
        "Poisson arrivals."
    } else if largest(scenario, "traffic.jitter_us") > 0 {
        "Evenly spaced messages with jitter."
    } else {
        "Evenly spaced messages from perfectly staggered senders, which is the best case; for independent senders, set \
         traffic.arrivals=poisson."
    }
}

fn skew(scenario: &Scenario) -> Option<String> {
    let per_mille = Some(largest(scenario, "clocks.skewed_per_mille")).filter(|share| *share > 0)?;
    let clocks = match word(scenario, "clocks.target")?.as_str() {
        "receiver" => "the receiver".to_owned(),
        "all-senders" => "every sender".to_owned(),
        "any" => format!("about {}% of all nodes", per_mille as f64 / 10.0),
        _ => format!("{}% of the senders", per_mille as f64 / 10.0),
    };
    let (low_ms, high_ms) = scenario.draw(key_of(scenario, "clocks.offset_ms")?).bounds();
    let offset = if low_ms == high_ms { low_ms.to_string() } else { format!("{low_ms} to {high_ms}") };
    Some(format!("Clock skew of {offset} ms at {clocks}."))
}
