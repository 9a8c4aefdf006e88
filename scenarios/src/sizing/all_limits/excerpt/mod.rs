//! An *excerpt* is the part of a large log in which its limits are fullest and its resources busiest. Runs play it instead of the log.
//!
//! Arithmetic only selects the messages, and the engine judges them. They keep their times, because idle time costs a
//! run almost nothing. If the first runs contradict the selection, the whole log is played after all.

mod peaks;
mod selection;
mod work;

pub use peaks::{stream_count, stream_of};

use super::{advice, refill};
use crate::input::steady_state::{Lengths, has_script};
use crate::requirements::metrics::Metrics;
use crate::sizing::levels::{History, Series};
use crate::sizing::limit::{SizedLimit, find, sender_table};
use crate::sizing::rise::sender_lifetime_s;
use groundhog_core::plan::cycles::{Load, Reach};
use groundhog_core::plan::series;
use groundhog_core::plan::traffic::log::{Log, Resolution, Row, scaled, sender_nodes};
use groundhog_core::protection::limit::{Content, Driver, Tokens};
use groundhog_core::words::count;
use groundhog_sim::plan::Scenario;
use groundhog_sim::protection::Usage;
use peaks::{Peak, STEPS};
use selection::{Kept, Period, Selection};
use serde::Serialize;
use std::collections::BTreeSet;
use std::sync::Arc;
use work::Work;

/// A log with fewer messages is played whole.
const MIN_MESSAGES: u64 = 50_000;

/// Queues and waits follow the busiest periods of these lengths.
const WINDOWS_S: [f64; 6] = [0.001, 0.01, 0.1, 1.0, 10.0, 60.0];

/// A resource that is busier than this in the longest window may fall behind for longer than any window.
const MAX_BUSY_SHARE: f64 = 0.5;

/// The windows only approximate the peak of a queue, so its limit must be this many times what it seems to need.
const QUEUE_MARGIN: u64 = 2;

/// A higher latency may come from an overload that goes on for longer than any window.
const MAX_P99_9_NS: u64 = 500_000_000;

/// A few messages may wait longer. After a gap, a node removes at once all the records that have expired in it.
const MAX_LATENCY_NS: u64 = 2_000_000_000;

/// A run must fill a table to this share of its computed peak. The headroom then covers all of that peak.
const MIN_SHARE_OF_PEAK: f64 = 0.9;

/// The fields are those of docs/summary.schema.json.
#[derive(Serialize)]
pub struct Excerpt {
    messages: u64,
    log_messages: u64,
    periods: Vec<Period>,
    #[serde(skip)]
    pub log: Arc<Log>,
    #[serde(skip)]
    scale: u64,
    #[serde(skip)]
    table: Option<Table>,
}

/// The table of senders or of ids.
struct Table {
    path: &'static str,
    /// An upper bound on its entries, because some may expire sooner than others.
    peak: Peak,
    /// Whether the log outlasts an entry. If not, the first messages fill the table as the whole log does.
    has_expiry: bool,
}

impl Excerpt {
    /// `None` if the whole log must be played. The refill rates of `limits` must have their recommended values.
    pub fn select(scenario: &Scenario, limits: &[SizedLimit]) -> Option<Self> {
        let log = scenario.log.as_ref().filter(|log| is_suitable(log, scenario, limits))?;
        let load = Load::of(scenario);
        let windows = |length_s: f64| peaks::windows(log, (length_s * 1e6) as u64);
        let mut selection = Selection::new(log);
        let mut table = None;
        if let Some((senders, lifetime_s)) = sender_table(limits).zip(sender_lifetime_s(limits)) {
            let peak = windows(lifetime_s).streams;
            let has_expiry = lifetime_s * 1e6 < log.length_us as f64;
            if has_expiry {
                selection.add(peak.rows.clone(), Kept::LastOfEachSender);
            }
            table = Some(Table { path: senders.path, peak, has_expiry });
        }
        let ids = limits.iter().find(|limit| limit.facts.content == Content::Ids);
        let mut lengths_s = WINDOWS_S.to_vec();
        for cycle in load.cycles() {
            if let Some(ids) = ids.filter(|ids| ids.gauge().is_some_and(|id| cycle.metrics.contains(&id))) {
                let peak = windows(cycle.fill_s).messages;
                selection.add(peak.rows.clone(), Kept::All);
                table = Some(Table { path: ids.path, peak, has_expiry: true });
            } else if cycle.reach == Reach::Everything && cycle.fill_s > 0.0 {
                lengths_s.push(cycle.fill_s);
            }
        }
        for fullest in lengths_s.into_iter().map(windows) {
            for peak in [fullest.messages, fullest.streams, fullest.messages_of_one_stream] {
                selection.add(peak.rows, Kept::All);
            }
        }
        add_busiest_resources(&mut selection, log, &load, limits)?;
        add_emptiest_buckets(&mut selection, log, &load, limits);
        let scale = scaled(scenario, 1);
        let (part, periods) = selection.finish();
        let [messages, log_messages] = [part.messages, log.messages].map(|messages| scale * messages);
        let excerpt = Self { messages, log_messages, periods, log: Arc::new(part), scale, table };
        (2 * messages <= log_messages).then_some(excerpt)
    }

    /// Whether the runs with lifted limits have shown all that the whole log would.
    pub fn suffices(&self, limits: &[SizedLimit], metrics: &Metrics, scenario: &Scenario) -> bool {
        let fills_table = self.table.as_ref().is_none_or(|Table { path, peak, .. }| {
            let table = find(limits, path).expect("it was selected from these limits");
            table.measured as f64 >= MIN_SHARE_OF_PEAK * (self.scale * peak.level).min(table.highest) as f64
        });
        // A raised lifetime would need other periods.
        let keeps_lifetimes = limits.iter().all(|limit| limit.lost_share <= 0.0);
        let is_within =
            |per_mille, max_ns| metrics.latency_of_delivered(per_mille).is_some_and(|ns| ns <= max_ns);
        let is_prompt = is_within(999, MAX_P99_9_NS) && is_within(1_000, MAX_LATENCY_NS);
        let has_room = queues(limits)
            .all(|queue| queue.present.is_none_or(|room| QUEUE_MARGIN * queue.needed() <= room));
        fills_table && keeps_lifetimes && is_prompt && has_room && advice::holds_full_tables(limits, scenario)
    }

    /// Gives each gauge that follows the table the course that it has in the whole log, up to its measured peak. Its
    /// own would rise in the selected period, as if the load did.
    pub fn complete(&self, series: &mut Series, limits: &[SizedLimit]) {
        let Some(Table { peak, has_expiry: true, .. }) = &self.table else { return };
        let step_s = self.log.length_us as f64 / 1e6 / STEPS as f64;
        let followers = limits.iter().filter(|limit| limit.facts.content != Content::Other);
        for gauge in followers.filter_map(SizedLimit::gauge) {
            let Some(history) = series.gauges.get_mut(gauge) else { continue };
            let most = history.values.iter().copied().max().unwrap_or(0);
            let values = peak.levels.iter().map(|level| level * most / peak.level).collect();
            *history = History::of_traffic(values, step_s);
        }
    }

    pub fn describe(&self) -> String {
        let time = |s: u64| format!("{}:{:02}:{:02}", s / 3_600, s / 60 % 60, s % 60);
        let span = |period: &Period| format!("{}-{}", time(period.from_s), time(period.until_s));
        let mut parts = Vec::new();
        for periods in self.periods.chunk_by(|one, next| one.kept == next.kept) {
            let messages = match periods[0].kept {
                Kept::All => "every message",
                Kept::LastOfEachSender => "the last message of each sender",
                Kept::BusiestSender => "the messages of the busiest sender",
            };
            parts.push(format!("{messages} in {}", Vec::from_iter(periods.iter().map(span)).join(", ")));
        }
        format!(
            "{} of the log's {} messages, which bring the most work. They are {}; and the first message of each \
             sender. Times count from the log's start. To play everything, add --set traffic.warmup_ms=0.",
            count(self.messages),
            count(self.log_messages),
            parts.join("; ")
        )
    }
}

/// Adds the periods that bring the most work to each resource. `None` if a resource is too busy for an excerpt.
fn add_busiest_resources(
    selection: &mut Selection<'_>,
    log: &Log,
    load: &Load<'_>,
    limits: &[SizedLimit],
) -> Option<()> {
    let senders = load.senders() as u64;
    let may_have_relays = limits.iter().any(|limit| limit.facts.driver == Driver::Relays);
    let shares_links = may_have_relays || sender_nodes(senders) < senders;
    // With one size, the periods with the most messages have the most work.
    let has_one_size = log.rows.iter().all(|row| row.bytes == log.rows[0].bytes);
    let [shorter_s @ .., longest_s] = WINDOWS_S;
    for work in Work::of_resources(load, shares_links) {
        let busiest = |length_s: f64| peaks::busiest_window(log, (length_s * 1e6) as u64, work);
        let (rows, work_ns) = busiest(longest_s);
        if work_ns as f64 > MAX_BUSY_SHARE * longest_s * 1e9 {
            return None;
        }
        if !has_one_size {
            selection.add(rows, Kept::All);
            shorter_s.into_iter().for_each(|length_s| selection.add(busiest(length_s).0, Kept::All));
        }
    }
    Some(())
}

/// Adds the messages that empty each rate limit's bucket most, at every rate that a run may have.
fn add_emptiest_buckets(selection: &mut Selection<'_>, log: &Log, load: &Load<'_>, limits: &[SizedLimit]) {
    for limit in limits {
        let Usage::Refill(tokens) = limit.usage else { continue };
        let alternative = limit.recommended.max(Some(refill::alternative_rate(tokens, load)));
        for refill_per_s in
            BTreeSet::from_iter([limit.present, limit.recommended, alternative].into_iter().flatten())
        {
            if tokens == Tokens::Introductions {
                let share = scaled(load.scenario(), 1) as f64 * refill::share_of_introductions(load);
                selection.add(peaks::emptiest_bucket(log, refill_per_s as f64, |_| (0, share)), Kept::All);
            } else {
                let cost = refill::cost(tokens, load);
                let take = |row: &Row| (stream_of(row), cost(row.bytes));
                selection.add(peaks::emptiest_bucket(log, refill_per_s as f64, take), Kept::BusiestSender);
            }
        }
    }
}

/// The measured limits that are neither a table nor the burst of a rate limit, which follows that.
fn queues(limits: &[SizedLimit]) -> impl Iterator<Item = &SizedLimit> {
    let is_burst = |index: usize| index > 0 && matches!(limits[index - 1].usage, Usage::Refill(_));
    let others = (0..limits.len()).filter(move |index| !is_burst(*index)).map(|index| &limits[index]);
    others.filter(|limit| limit.usage == Usage::Lifted && limit.facts.content == Content::Other)
}

/// Whether the log is large, is played once, and is all that happens.
fn is_suitable(log: &Log, scenario: &Scenario, limits: &[SizedLimit]) -> bool {
    let is_played_once = Lengths::of(&Load::of(scenario)).whole_ms() as u64 * 1_000 == log.length_us;
    // A fraction merges senders, and would merge others in an excerpt.
    let has_whole_scale = scaled(scenario, log.messages) == scaled(scenario, 1) * log.messages;
    scaled(scenario, log.messages) >= MIN_MESSAGES
        && limits.iter().any(declares_what_fills_it)
        && log.resolution != Resolution::Counts
        && (log.senders.is_some() || sender_table(limits).is_none())
        && is_played_once
        && has_whole_scale
        && !has_script(scenario)
        && series::Series::all(scenario).is_empty()
}

/// Without such a declaration, a protection may have state that any message of the log adds to.
fn declares_what_fills_it(limit: &SizedLimit) -> bool {
    matches!(limit.facts.content, Content::Ids | Content::Senders) || matches!(limit.usage, Usage::Refill(_))
}
