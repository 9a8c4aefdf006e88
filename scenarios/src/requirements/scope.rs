//! Metrics of only some of the messages, such as `p99{from=7,class=control}`.
//!
//! They are computed from the same records as `messages.csv`, which a run keeps only if it has such a metric.

use super::metrics::{Metrics, is_named};
use groundhog_core::latency::{LADDER, Latency};
use groundhog_core::metrics::record::{MessageLog, MessageRecord};
use groundhog_core::outcome::account::FailureKind;
use groundhog_core::plan::groups::{HUBS, NodeRole, OTHERS, Roles, SPOKES};
use groundhog_core::plan::script::NodeName;
use groundhog_core::plan::traffic::Flow;
use groundhog_core::quantity::{Number, Unit, parse_duration};
use groundhog_sim::metrics::REFUSED_MESSAGES;
use groundhog_sim::plan::{Plan, Scenario};
use groundhog_sim::units::{NodeId, SimTime};
use hdrhistogram::Histogram;
use std::collections::BTreeSet;

/// With more latencies than this, a percentile is known only within a bucket of its histogram.
const MAX_EXACT_LATENCIES: usize = 1_000_000;

/// `KEY=VALUE`, or `KEY!=VALUE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Condition<T> {
    value: T,
    is_negated: bool,
}

impl<T> Condition<T> {
    fn holds(&self, matches: impl FnOnce(&T) -> bool) -> bool {
        matches(&self.value) != self.is_negated
    }
}

/// The conditions that a message must all meet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scope {
    from: Option<Condition<NodeName>>,
    via: Option<Condition<NodeName>>,
    to: Option<Condition<NodeName>>,
    flow: Option<Condition<String>>,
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
            let is_negated = key.ends_with('!');
            let key = key.strip_suffix('!').unwrap_or(key).trim_end();
            if keys.contains(&key) {
                return Err(format!("the scope has `{key}` twice"));
            }
            keys.push(key);
            let node = || parse_node(key, value).map(|value| Some(Condition { value, is_negated }));
            match key {
                "from" => scope.from = node()?,
                "via" => scope.via = node()?,
                "to" => scope.to = node()?,
                "flow" => scope.flow = Some(Condition { value: value.to_owned(), is_negated }),
                "class" | "at" if is_negated => return Err(format!("`{key}` takes no `!=`")),
                "class" => scope.class = Some(value.to_owned()),
                "at" => scope.parse_period(value).map_err(|why| format!("`at={value}`: {why}"))?,
                _ => {
                    return Err(format!(
                        "unknown key `{key}` in the scope: expected from, via, to, flow, class or at"
                    ));
                }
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

    fn nodes(&self) -> impl Iterator<Item = Condition<NodeName>> {
        [self.from, self.via, self.to].into_iter().flatten()
    }

    /// Whether a run needs to know the group of each node.
    pub fn names_role(&self) -> bool {
        self.nodes().any(|node| node.value.group().is_some())
    }

    /// Fails for a flow or a node of a group that none of `runs` has.
    pub fn check_names(&self, runs: &[&Metrics]) -> Result<(), String> {
        let flows = runs.iter().flat_map(|run| &run.flows).map(|flow| flow.name);
        let groups = runs.iter().flat_map(|run| &run.network.groups).map(|(name, used)| (*name, used.nodes));
        self.check_among(flows.collect(), &Vec::from_iter(groups))
    }

    /// Like [`Self::check_names`], before any run.
    pub fn check_names_in(&self, scenario: &Scenario) -> Result<(), String> {
        let size_of = |name| scenario.network.groups.iter().find(|group| group.name == name)?.nodes;
        let names = scenario.network.group_names().into_iter();
        let groups = names.map(|name| (name, size_of(name).map_or(u64::MAX, u64::from)));
        self.check_among(scenario.flows.iter().map(|flow| flow.name).collect(), &Vec::from_iter(groups))
    }

    /// `groups` has the number of nodes of each. The hubs of a scenario may differ between seeds.
    fn check_among(&self, flows: BTreeSet<&str>, groups: &[(&'static str, u64)]) -> Result<(), String> {
        if let Some(Condition { value: flow, .. }) = &self.flow
            && !flows.contains(flow.as_str())
        {
            let known = if flows.is_empty() {
                "the scenario has none".to_owned()
            } else {
                format!("expected {}", Vec::from_iter(flows).join(", "))
            };
            return Err(format!("unknown flow `{flow}`: {known}"));
        }
        for Condition { value: name, is_negated } in self.nodes() {
            let Some(group) = name.group().filter(|group| is_negated || ![HUBS, SPOKES].contains(group))
            else {
                continue;
            };
            let index = if let NodeName::Member(_, index) = name { Some(index) } else { None };
            if !groups.iter().any(|(known, nodes)| *known == group && u64::from(index.unwrap_or(0)) < *nodes)
            {
                let mut known = Vec::from_iter(BTreeSet::from_iter(groups.iter().map(|(known, _)| *known)));
                known.retain(|known| *known != OTHERS);
                let expected =
                    NodeName::fixed_syntax(if known.is_empty() { &[HUBS, SPOKES] } else { &known });
                return Err(format!("there is no `{}`: expected {expected}", NodeRole { group, index }));
            }
        }
        Ok(())
    }

    /// Whether a flow's messages can meet the conditions on the flow and the class.
    pub fn admits(&self, flow: &Flow) -> bool {
        self.flow.as_ref().is_none_or(|condition| condition.holds(|name| name == flow.name))
            && self.class.as_ref().zip(flow.class).is_none_or(|(name, class)| is_named(class.id(), name))
    }

    /// Whether a message meets the conditions other than the period.
    fn selects(&self, record: &MessageRecord, roles: &Roles) -> bool {
        let is_named_node = |condition: Option<Condition<NodeName>>, node: Option<NodeId>| {
            let is_node = |name: &NodeName| node.is_some_and(|node| name.includes(node, roles));
            condition.is_none_or(|condition| condition.holds(is_node))
        };
        // Held mail is in two classes: `mail`, and the one in which it was sent.
        let is_in_class =
            |class: &String| is_named(record.class, class) || is_named(record.offered_class, class);
        is_named_node(self.from, Some(record.from))
            && is_named_node(self.via, record.via)
            && is_named_node(self.to, Some(record.to))
            && self.flow.as_ref().is_none_or(|flow| flow.holds(|name| record.flow == Some(name)))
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
    let id = value.strip_prefix('n').filter(|id| id.parse::<u16>().is_ok());
    let expected = || format!("`{key}={value}`: expected a node's number from 0, a group, all or GROUP-N");
    NodeName::parse_fixed(id.unwrap_or(value)).ok_or_else(expected)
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
        let roles = plan.roles();
        for record in log.records().filter(|record| self.scope.selects(record, &roles)) {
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
