//! Metrics of only some of the messages, such as `p99{from=7,class=control}`.
//!
//! They are computed from the same records as `messages.csv`, which a run keeps only if it has such a metric.

use super::metrics::is_named;
use groundhog_core::latency::{LADDER, Latency};
use groundhog_core::metrics::record::{MessageLog, MessageRecord};
use groundhog_core::outcome::account::FailureKind;
use groundhog_core::plan::script::NodeName;
use groundhog_core::quantity::{Number, Unit, parse_duration};
use groundhog_sim::metrics::REFUSED_MESSAGES;
use groundhog_sim::plan::Plan;
use groundhog_sim::units::{NodeId, SimTime};
use hdrhistogram::Histogram;

/// With more latencies than this, a percentile is known only within a bucket of its histogram.
const MAX_EXACT_LATENCIES: usize = 1_000_000;

/// The conditions that a message must all meet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scope {
    from: Option<NodeName>,
    to: Option<NodeName>,
    /// In lower case.
    pub class: Option<String>,
    /// The period of the offer. It includes its start, but not its end.
    start: SimTime,
    end: Option<SimTime>,
}

impl Scope {
    /// Parses the text between the braces, in lower case.
    fn parse(text: &str) -> Result<Self, String> {
        let mut scope = Self::default();
        let mut keys = Vec::new();
        for condition in text.split(',') {
            let parts = condition.split_once('=').map(|(key, value)| (key.trim(), value.trim()));
            let Some((key, value)) = parts.filter(|(_, value)| !value.is_empty()) else {
                return Err("expected KEY=VALUE in the scope, as in {from=7,at=16s..19s}".to_owned());
            };
            if keys.contains(&key) {
                return Err(format!("the scope has `{key}` twice"));
            }
            keys.push(key);
            match key {
                "from" => scope.from = Some(parse_node(key, value)?),
                "to" => scope.to = Some(parse_node(key, value)?),
                "class" => scope.class = Some(value.to_owned()),
                "at" => scope.parse_period(value).map_err(|why| format!("`at={value}`: {why}"))?,
                _ => return Err(format!("unknown key `{key}` in the scope: expected from, to, class or at")),
            }
        }
        Ok(scope)
    }

    fn parse_period(&mut self, text: &str) -> Result<(), String> {
        reject_three_dots(text)?;
        let parse_time = |text: &str| match text.trim() {
            "" => Ok(None),
            "0" => Ok(Some(SimTime(0))),
            text => match parse_duration(text) {
                Ok(time) => Ok(Some(SimTime(time.as_nanos() as u64))),
                Err(cause) => Err(cause.to_string()),
            },
        };
        let (start, end) = text.split_once("..").ok_or("expected a period, such as 16s..19s")?;
        self.end = parse_time(end)?;
        // In `16..19s`, the unit of the end applies to the start too.
        let shared_unit = match (Number::split(start), Number::split(end)) {
            (Ok((_, "")), Ok((_, unit))) if Unit::SECONDS.suffix_size(unit).is_ok() => unit,
            _ => "",
        };
        self.start = parse_time(&format!("{start}{shared_unit}"))?.unwrap_or_default();
        if self.end.is_some_and(|end| end <= self.start) {
            return Err("the period must end after its start".to_owned());
        }
        Ok(())
    }

    /// Whether its period has an end, so that a longer run adds no message to it.
    pub const fn has_end(&self) -> bool {
        self.end.is_some()
    }

    /// Removes the end of its period, if that is later than `last`.
    pub fn open_if_after(&mut self, last: SimTime) {
        self.end.take_if(|end| *end > last);
    }

    /// The length of its period, if that has an end.
    pub fn length_ns(&self) -> Option<u64> {
        Some(self.end?.0 - self.start.0)
    }

    /// Whether a run needs to know its hubs and spokes.
    pub fn names_role(&self) -> bool {
        self.from.into_iter().chain(self.to).any(NodeName::is_role)
    }

    /// Whether a message meets the conditions other than the period.
    fn selects(&self, record: &MessageRecord, plan: &Plan) -> bool {
        let is_named_node = |name: Option<NodeName>, node: NodeId| {
            name.is_none_or(|name| name.includes(node, plan.nodes[node.index()].role))
        };
        // Held mail is in two classes: `mail`, and the one in which it was sent.
        let is_in_class =
            |class: &String| is_named(record.class, class) || is_named(record.offered_class, class);
        is_named_node(self.from, record.from)
            && is_named_node(self.to, record.to)
            && self.class.as_ref().is_none_or(is_in_class)
    }

    fn contains(&self, at: SimTime) -> bool {
        self.start <= at && self.end.is_none_or(|end| at < end)
    }
}

/// The third dot of `0...5` would be read as a decimal point.
pub fn reject_three_dots(range: &str) -> Result<(), String> {
    if range.contains("...") {
        return Err("a range has two dots, not three".to_owned());
    }
    Ok(())
}

/// Also reads `n7`, as reports print it.
fn parse_node(key: &str, value: &str) -> Result<NodeName, String> {
    let name = NodeName::parse_fixed(value.strip_prefix('n').unwrap_or(value));
    name.ok_or_else(|| format!("`{key}={value}`: expected {}", NodeName::FIXED_SYNTAX))
}

/// What is measured of the messages in a scope.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Quantity {
    Offered,
    Delivered,
    Undelivered,
    /// The refused messages, or those with this reason.
    Refused(Option<String>),
    /// The messages with this outcome in `messages.csv`.
    Outcome(FailureKind),
    /// The undelivered messages with this cause.
    Losses(String),
    Latency,
}

pub fn is_latency(metric: &str) -> bool {
    Quantity::of(metric) == Some(Quantity::Latency)
}

impl Quantity {
    fn of(metric: &str) -> Option<Self> {
        match metric.split_once('.') {
            Some((REFUSED_MESSAGES, reason)) => return Some(Self::Refused(Some(reason.to_owned()))),
            Some(("losses", cause)) => return Some(Self::Losses(cause.to_owned())),
            _ => {}
        }
        match metric {
            "offered" => Some(Self::Offered),
            "delivered" => Some(Self::Delivered),
            "undelivered" | "losses" => Some(Self::Undelivered),
            "refused" | REFUSED_MESSAGES => Some(Self::Refused(None)),
            "lost" => Some(Self::Outcome(FailureKind::Lost)),
            "unsent" => Some(Self::Outcome(FailureKind::Unsent)),
            "waiting" => Some(Self::Outcome(FailureKind::Waiting)),
            "p95" | "max" => Some(Self::Latency),
            _ => LADDER.iter().any(|percentile| percentile.label == metric).then_some(Self::Latency),
        }
    }

    fn counts(&self, record: &MessageRecord) -> bool {
        match (self, &record.failure) {
            (Self::Offered, _) | (Self::Delivered, None) | (Self::Undelivered, Some(_)) => true,
            (Self::Refused(reason), Some(failure)) => {
                failure.kind == FailureKind::Refused
                    && reason.as_ref().is_none_or(|reason| is_named(failure.reason, reason))
            }
            (Self::Outcome(kind), Some(failure)) => *kind == failure.kind,
            (Self::Losses(cause), Some(failure)) => is_named(failure.loss, cause),
            _ => false,
        }
    }
}

/// A metric with a scope.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScopedMetric {
    /// The name without the scope.
    pub base: String,
    /// The scope with its braces, and without white space.
    pub suffix: String,
    pub quantity: Quantity,
    pub scope: Scope,
}

impl ScopedMetric {
    /// Returns `None` for a name without a scope.
    pub fn parse(name: &str) -> Result<Option<Self>, String> {
        let Some((base, rest)) = name.split_once('{') else { return Ok(None) };
        let base = base.trim();
        // A reason keeps its spelling, because `size` names a column after it.
        let base = match base.split_once('.') {
            Some((id, detail)) => format!("{}.{detail}", id.to_ascii_lowercase()),
            None => base.to_ascii_lowercase(),
        };
        let conditions = rest.strip_suffix('}').ok_or("expected `}` at the end of the scope")?;
        let quantity = Quantity::of(&base).ok_or_else(|| {
            format!(
                "`{base}` is unknown or takes no scope; offered, delivered, undelivered, refused, lost, unsent, \
                 waiting, refused-messages.REASON, losses.CAUSE, max and percentiles such as p99 do"
            )
        })?;
        let scope = Scope::parse(&conditions.to_ascii_lowercase())?;
        let suffix = format!("{{{}}}", String::from_iter(conditions.split_whitespace()));
        Ok(Some(Self { base, suffix, quantity, scope }))
    }

    /// If only the records of messages count the metric `name`: that count for all messages.
    pub fn of_all_messages(name: &str) -> Option<Self> {
        let base = name.to_ascii_lowercase();
        let quantity = Quantity::of(&base).filter(|quantity| matches!(quantity, Quantity::Outcome(_)))?;
        Some(Self { base, suffix: String::new(), quantity, scope: Scope::default() })
    }

    pub fn name(&self) -> String {
        format!("{}{}", self.base, self.suffix)
    }

    /// Measures one run, which lasted until `run_end`.
    pub fn measure(&self, plan: &Plan, log: &MessageLog, run_end: SimTime) -> ScopedTotal {
        let Scope { start, end, .. } = self.scope;
        let mut total = ScopedTotal {
            metric: self.clone(),
            messages: 0,
            counted: 0,
            undelivered: 0,
            period_ns: end.map_or(0, |end| end.min(run_end).0.saturating_sub(start.0)).into(),
            latencies: Latency::default().from_intended,
            exact_latencies_ns: Some(Vec::new()),
            completed: 0,
            fastest_ns: u64::MAX,
        };
        for record in log.records().filter(|record| self.scope.selects(record, plan)) {
            let latency_ns = record.ended_at.0 - record.offered_at.0;
            if record.failure.is_none() {
                total.completed += u64::from(self.scope.contains(record.ended_at));
                total.fastest_ns = total.fastest_ns.min(latency_ns);
            }
            if !self.scope.contains(record.offered_at) {
                continue;
            }
            total.messages += 1;
            total.undelivered += u64::from(record.failure.is_some());
            total.counted += u64::from(self.quantity.counts(record));
            if self.quantity == Quantity::Latency && record.failure.is_none() {
                total.latencies.record(latency_ns).expect("the histogram resizes itself");
                total.add_exact_latencies(Some(&[latency_ns]));
            }
        }
        total
    }
}

/// What one or more runs have measured for a [`ScopedMetric`].
#[derive(Clone, Debug)]
pub struct ScopedTotal {
    pub metric: ScopedMetric,
    /// The messages in the scope.
    pub messages: u64,
    /// Those of them that the metric counts.
    pub counted: u64,
    /// Those of them that never arrived.
    pub undelivered: u64,
    /// The part of the period that was simulated, or 0 if the period has no end.
    pub period_ns: u128,
    /// Those of the delivered messages, if the metric is a latency.
    pub latencies: Histogram<u64>,
    /// The same, unless there are too many.
    pub exact_latencies_ns: Option<Vec<u64>>,
    /// The deliveries inside the period, whenever their messages were offered.
    pub completed: u64,
    /// The lowest latency at any time.
    pub fastest_ns: u64,
}

impl ScopedTotal {
    fn add_exact_latencies(&mut self, added_ns: Option<&[u64]>) {
        match (&mut self.exact_latencies_ns, added_ns) {
            (Some(known_ns), Some(added_ns)) if known_ns.len() + added_ns.len() <= MAX_EXACT_LATENCIES => {
                known_ns.extend(added_ns);
            }
            _ => self.exact_latencies_ns = None,
        }
    }
}

/// Adds the totals of other seeds. Each list is empty, or has the same metrics in the same order.
pub fn add_totals(totals: &mut Vec<ScopedTotal>, others: Vec<ScopedTotal>) {
    if totals.is_empty() {
        *totals = others;
        return;
    }
    for (total, other) in totals.iter_mut().zip(others) {
        total.messages += other.messages;
        total.counted += other.counted;
        total.undelivered += other.undelivered;
        total.period_ns += other.period_ns;
        total.completed += other.completed;
        total.fastest_ns = total.fastest_ns.min(other.fastest_ns);
        total.add_exact_latencies(other.exact_latencies_ns.as_deref());
        total.latencies.add(other.latencies).expect("the histogram resizes itself");
    }
}
