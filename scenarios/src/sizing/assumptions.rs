//! Writes the `assumes` line of `size`: the arrivals, retries, faults and bursts under which an answer holds.

use super::confirmation::{has_flat_traffic, has_traffic};
use super::experiment::{exact_time, key_of, keyword_value, max_value};
use crate::input::steady_state::has_script;
use crate::input::streams_keys;
use crate::requirements::metrics::Metrics;
use groundhog_core::metrics::capacity::fault_size::FaultSize;
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::groups::Group;
use groundhog_core::plan::keys::{CLOCKS, TRAFFIC};
use groundhog_core::plan::series::Series;
use groundhog_core::plan::traffic::log::{Log, Resolution};
use groundhog_core::protection::limit::Content;
use groundhog_exec::has_retrying_senders;
use groundhog_sim::plan::{Draw, Scenario};

const NS_PER_MS: u128 = 1_000_000;

/// Latency ends when the handler starts, so a stall delays only the messages behind the one that enters it.
/// The user must know this, because it makes the answer optimistic for an application with one handler.
const STALLED_HANDLERS: &str =
    "Each connection has its own handler, and the message that enters a stalled one counts as on time.";

/// A flood cannot take the streams that are open, so it leaves a lower floor enough than later senders need.
const OPEN_STREAMS: &str = "The senders' streams are open before the flood; for later senders, start from the question honest-floor.";

const NO_TRAFFIC: &str =
    "No steady traffic: bursts and faults strike random nodes at random times, and may miss each other.";

const EVEN_LOSSES: &str =
    "Mails are lost at even intervals, which is the best case; size for the rate of your worst week.";

const SCRIPT: &str =
    "The script runs once, at its own times, so a share depends on the length of the traffic.";

const FLAT_RATE: &str =
    "The rate is flat, and bursts need more: set traffic.log to size for recorded traffic.";

const EVEN_BURSTS: &str = "The messages of a burst or a scripted send are evenly spaced, which is the best case; for a \
    random peak, give its counts in traffic.log.";

const ABSENCES: &str = "Each absence gets mail.origins times mail.mails mails, however long it is, and the first is sent at once.";

const STALL_TIMING: &str = "Each custody stall loses 64 mails, and sends its mail from 1/8 to 5/8 of an absence, so it does not test their lifetime.";

/// The keys that make a sender repeat a message, and the messages that each applies to.
const RETRY_KEYS: [(&str, &str); 4] = [
    ("registry.tries", "each message"),
    ("receipts.attempts", "each message"),
    ("guard.copies", "each message"),
    ("load.copies", "each message of a burst"),
];

/// Sentences about the scenario of a trial. `None` if it has no traffic, retries or faults.
pub fn describe(scenario: &Scenario, metrics: &Metrics) -> Option<String> {
    let mut sentences = Vec::new();
    if has_traffic(scenario) {
        sentences = describe_traffic(scenario, metrics);
    } else if !Series::all(scenario).is_empty() {
        sentences.push(NO_TRAFFIC.to_owned());
    }
    if has_traffic(scenario) && has_bursts(scenario) {
        sentences.push(EVEN_BURSTS.to_owned());
    }
    sentences.extend(describe_retries(scenario));
    if has_script(scenario) {
        sentences.push(SCRIPT.to_owned());
    }
    if max_value(scenario, streams_keys::MAIL_LOST_PER_DAY) > 0 {
        sentences.push(EVEN_LOSSES.to_owned());
    }
    if max_value(scenario, streams_keys::MAIL_ABSENCES) > 0 {
        sentences.push(ABSENCES.to_owned());
    }
    if max_value(scenario, streams_keys::MAIL_STALLS) > 0
        || max_value(scenario, streams_keys::MAIL_RESETS) > 0
    {
        sentences.push(STALL_TIMING.to_owned());
    }
    if has_flat_traffic(scenario)
        && scenario.flows.is_empty()
        && max_value(scenario, TRAFFIC.in_flight.path) == 0
    {
        sentences.push(FLAT_RATE.to_owned());
    }
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

/// A retry can overcome a refusal, and adds load. So a limit may be too low for senders that behave otherwise.
fn describe_retries(scenario: &Scenario) -> Option<String> {
    if has_retrying_senders() {
        return Some("A sender retries each event until it is acknowledged.".to_owned());
    }
    let (key, messages) = RETRY_KEYS.into_iter().find(|(key, _)| max_value(scenario, key) > 1)?;
    let times = max_value(scenario, key);
    Some(format!("A sender tries {messages} up to {times} times; for senders without retries, set {key}=1."))
}

fn describe_traffic(scenario: &Scenario, metrics: &Metrics) -> Vec<String> {
    let measured_ms = (metrics.measured_s * 1e3).round() as u128;
    let measured_time = exact_time(measured_ms * NS_PER_MS);
    let mut sentences = match scenario.log.as_ref() {
        Some(log) => describe_log(scenario, log),
        None => vec![describe_arrivals(scenario).to_owned()],
    };
    for series in Series::all(scenario) {
        sentences.push(describe_series(scenario, &series, &measured_time));
        if series.key().path == streams_keys::HANDLER_STALLS {
            sentences.push(STALLED_HANDLERS.to_owned());
        }
        // Only a scenario that delays its traffic has a flood before it.
        if series.key().path == streams_keys::FLOOD_WAVES
            && scenario.distribution(&TRAFFIC.start_ms).bounds().1 <= TRAFFIC.start_ms.default
        {
            sentences.push(OPEN_STREAMS.to_owned());
        }
    }
    sentences.extend(describe_clock_skew(scenario));
    let sizes: Vec<String> = metrics.fault_sizes.iter().map(FaultSize::describe).collect();
    if !sizes.is_empty() {
        sentences.push(format!("Largest measured: {}.", sizes.join(", ")));
    }
    sentences
}

/// One sentence with the count, spacing and target of a kind of fault or burst.
fn describe_series(scenario: &Scenario, series: &Series<'_>, measured_time: &str) -> String {
    let count = match scenario.distribution(series.key()) {
        Draw::Fixed(count) => count.to_string(),
        range => {
            let (low, high) = range.bounds();
            format!("{low} to {high}")
        }
    };
    let period = match series.period_ms() {
        Some(ms) => format!("per {}", exact_time(u128::from(ms) * NS_PER_MS)),
        None if series.is_placed() => format!("in {measured_time}"),
        None => "per run".to_owned(),
    };
    let occurs_once = count == "1" && series.period_ms().is_none();
    let spacing = if !series.is_placed() || occurs_once {
        ""
    } else if series.is_poisson() {
        " independent,"
    } else {
        " evenly spaced,"
    };
    format!("{}: {count} {period},{spacing} {}.", series.key().path, series.describe_target())
}

fn has_bursts(scenario: &Scenario) -> bool {
    scenario.script.has_kind("send") || max_value(scenario, streams_keys::BURSTS) > 0
}

fn describe_log(scenario: &Scenario, log: &Log) -> Vec<String> {
    let mut sentences = vec![
        match log.resolution {
            Resolution::Exact => "The log's arrivals, and no higher peak.",
            Resolution::WholeSeconds => {
                "The log's arrivals, at random within their seconds, and no higher peak."
            }
            Resolution::Counts => "The log's counts, as random arrivals without shorter bursts.",
        }
        .to_owned(),
    ];
    let played_ms =
        max_value(scenario, TRAFFIC.warmup_ms.path) + max_value(scenario, TRAFFIC.duration_ms.path);
    let plays = played_ms.unsigned_abs() * 1_000 / log.length_us;
    if plays > 1 {
        sentences.push(format!(
            "The traffic goes on like this: the log is played {plays} times, so that the tables settle."
        ));
    }
    let remembers_senders =
        scenario.protection.limits().iter().any(|limit| limit.facts.content == Content::Senders);
    if log.senders.is_none() {
        let senders = max_value(scenario, TRAFFIC.senders.path);
        sentences
            .push(format!("The log names no senders, so {senders} share it at random (traffic.senders). A heavy sender needs higher limits: name the column with traffic.columns=sender=NAME."));
    } else if remembers_senders {
        sentences.push("If new senders still come at the end of the log, they keep coming.".to_owned());
    }
    sentences
}

fn describe_arrivals(scenario: &Scenario) -> &'static str {
    let flows = Load::of(scenario).by_flow();
    if max_value(scenario, TRAFFIC.in_flight.path) > 0 {
        // The key fixes the number of messages in progress, instead of their rate.
        "A closed loop, whose senders slow down with the receiver."
    } else if flows.iter().all(Load::is_poisson) {
        if has_bursts(scenario) {
            "Only the steady traffic is a Poisson process."
        } else {
            "Poisson arrivals."
        }
    } else if flows.iter().all(|flow| flow.value(&TRAFFIC.jitter_us) > 0.0) {
        "Evenly spaced messages with jitter."
    } else {
        "Evenly spaced messages from perfectly staggered senders, which is the best case; for independent senders, set \
         traffic.arrivals=poisson."
    }
}

fn describe_clock_skew(scenario: &Scenario) -> Option<String> {
    let per_mille = scenario.distribution(key_of(scenario, CLOCKS.skewed_per_mille.path)?).bounds().1;
    if per_mille <= 0 {
        let has_skew = |group: &&Group| max_value(scenario, group.key(&CLOCKS.skewed_per_mille).path) > 0;
        let groups = Vec::from_iter(scenario.network.groups.iter().filter(has_skew).map(|group| group.name));
        return (!groups.is_empty()).then(|| format!("Clock errors in {}.", groups.join(" and ")));
    }
    let percent = per_mille as f64 / 10.0;
    let clocks = match keyword_value(scenario, "clocks.target")?.as_str() {
        "receiver" => "the receiver".to_owned(),
        "all-senders" => "every sender".to_owned(),
        "any" => format!("about {percent}% of all nodes"),
        // The remaining targets are `senders` and `auto`.
        _ => format!("{percent}% of the senders"),
    };
    let (low_ms, high_ms) = scenario.distribution(key_of(scenario, CLOCKS.offset_ms.path)?).bounds();
    if low_ms == 0 && high_ms == 0 {
        return Some(format!("Clock drift at {clocks}."));
    }
    let offset = if low_ms == high_ms { low_ms.to_string() } else { format!("{low_ms} to {high_ms}") };
    Some(format!("Clock skew of {offset} ms at {clocks}."))
}
