//! The chapter that lists single messages, each with the command that follows it.

use crate::effects::label;
use crate::format::count;
use crate::messages::{fault_kind, latency_ns, outcome};
use crate::overview::format_period;
use crate::report::FollowCommand;
use groundhog_core::metrics::record::{MessageLog, MessageRecord};
use maud::{Html, html};

const MAX_SLOWEST: usize = 5;
const MAX_PER_CAUSE: usize = 3;

/// The undelivered messages that share their outcome, their reason and their kind of fault.
struct Group<'a> {
    cause: (&'static str, &'static str, Option<&'static str>),
    messages: u64,
    earliest: Vec<&'a MessageRecord>,
}

impl Group<'_> {
    fn title(&self) -> String {
        let (outcome, reason, fault) = self.cause;
        let fault = fault.map_or_else(|| "no fault".to_owned(), label);
        format!("{} {outcome}: {reason}, traced to {fault}", count(self.messages))
    }
}

pub(super) fn chapter(log: &MessageLog, command: FollowCommand<'_>) -> Html {
    let mut slowest: Vec<&MessageRecord> = Vec::new();
    let mut groups: Vec<Group<'_>> = Vec::new();
    for record in log.records() {
        let Some(failure) = &record.failure else {
            slowest.insert(slowest.partition_point(|other| latency_ns(other) >= latency_ns(record)), record);
            slowest.truncate(MAX_SLOWEST);
            continue;
        };
        let cause = (outcome(record), failure.reason, fault_kind(log, record));
        let mut group = match groups.iter().position(|group| group.cause == cause) {
            Some(index) => groups.remove(index),
            None => Group { cause, messages: 0, earliest: Vec::new() },
        };
        group.messages += 1;
        let index = group.earliest.partition_point(|other| other.offered_at <= record.offered_at);
        group.earliest.insert(index, record);
        group.earliest.truncate(MAX_PER_CAUSE);
        // The largest group comes first.
        groups.insert(groups.partition_point(|other| other.messages >= group.messages), group);
    }
    let list = |title: &str, records: &[&MessageRecord]| {
        html! {
            h3 { (title) }
            ul.messages {
                @for record in records { li { span { (describe(log, record)) } code { (command(record.message)) } } }
            }
        }
    };
    html! {
        p.note {
            "The first undelivered messages of each cause, and the slowest delivered ones. Each command shows what \
             happened to its message, and " code { "messages.csv" } " lists them all."
        }
        @for group in &groups { (list(&group.title(), &group.earliest)) }
        @if !slowest.is_empty() { (list("Slowest", &slowest)) }
    }
}

fn describe(log: &MessageLog, record: &MessageRecord) -> String {
    let offer = format!("n{} \u{2192} n{} at {}", record.from.0, record.to.0, record.offered_at);
    let Some(latency) = latency_ns(record).map(format_period) else { return offer };
    match fault_kind(log, record) {
        Some(kind) => format!("{latency} ({}), {offer}", label(kind)),
        None => format!("{latency}, {offer}"),
    }
}
