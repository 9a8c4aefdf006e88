//! Presents the record of each message, as `messages.csv` and in words.

use crate::csv::csv;
use crate::overview::format_period;
use groundhog_core::metrics::record::{MessageLog, MessageRecord};
use groundhog_core::outcome::account::FailureKind;
use groundhog_core::outcome::measurements::Stage;
use groundhog_core::units::SimTime;

const COLUMNS: [&str; 12] = [
    "message",
    "from",
    "to",
    "class",
    "offered_us",
    "outcome",
    "reason",
    "fault",
    "latency_us",
    "times_acted",
    "duplicated_by",
    "last_reason",
];

pub(crate) fn outcome(record: &MessageRecord) -> &'static str {
    record.failure.as_ref().map_or("delivered", |failure| failure.kind.id())
}

/// `None` unless the message was delivered.
pub(crate) fn latency_ns(record: &MessageRecord) -> Option<u64> {
    record.failure.is_none().then(|| record.ended_at.0 - record.offered_at.0)
}

pub(crate) fn fault_kind(log: &MessageLog, record: &MessageRecord) -> Option<&'static str> {
    record.fault.map(|fault| log.fault(fault).0)
}

pub(crate) fn messages_csv(log: &MessageLog) -> String {
    let row = |record: &MessageRecord| {
        let duplicated_by = Vec::from_iter(record.duplicated_by.iter().map(|fault| log.fault(*fault).0));
        let stages = record
            .stages
            .as_us()
            .map(|us| if record.failure.is_none() { us.to_string() } else { String::new() });
        let mut cells = vec![
            record.message.to_string(),
            record.from.0.to_string(),
            record.to.0.to_string(),
            record.class.to_owned(),
            record.offered_at.as_us().to_string(),
            outcome(record).to_owned(),
            record.failure.as_ref().map_or("", |failure| failure.reason).to_owned(),
            fault_kind(log, record).unwrap_or_default().to_owned(),
            latency_ns(record).map_or_else(String::new, |ns| SimTime(ns).as_us().to_string()),
            record.times_acted.to_string(),
            duplicated_by.join(" "),
            record.last_reason.unwrap_or_default().to_owned(),
        ];
        cells.extend(stages);
        cells.push(record.flow.unwrap_or_default().to_owned());
        cells.push(record.via.map_or_else(String::new, |relay| relay.0.to_string()));
        cells
    };
    let stages = Stage::columns();
    csv(
        &[&COLUMNS[..], &stages.each_ref().map(String::as_str), &["flow", "via"]].concat(),
        log.records().map(row),
    )
}

/// One sentence that says what became of a message and why. `time_spent` says where it waited.
pub(crate) fn sentence(log: &MessageLog, record: &MessageRecord, time_spent: &str) -> String {
    let MessageRecord { message, from, to, offered_at, ended_at, times_acted, .. } = record;
    let elapsed = match ended_at.0 - offered_at.0 {
        0 => "at once".to_owned(),
        ns if record.was_retried => format!("and was given up after {} ({time_spent})", format_period(ns)),
        ns => format!("after {} ({time_spent})", format_period(ns)),
    };
    let result = match record.failure.as_ref().map(|failure| (failure.kind, failure.reason)) {
        None => format!("was delivered {elapsed}"),
        Some((FailureKind::Refused, reason)) => format!("was refused as {reason} {elapsed}"),
        Some((FailureKind::Lost, reason)) => format!("was lost to {reason} {elapsed}"),
        Some((FailureKind::Unsent, reason)) => format!("was never sent ({reason})"),
        Some((FailureKind::Waiting, _)) => format!("was still waiting when the run ended {elapsed}"),
    };
    let is_delivered = record.failure.is_none();
    let cause = match record.fault.map(|fault| &log.fault(fault).1) {
        Some(fault) => {
            let link = if is_delivered { "delayed by" } else { "because of" };
            format!(", {link} the fault at {} ({})", fault.from, fault.label)
        }
        None if is_delivered => String::new(),
        None => ", which is traced to no fault".to_owned(),
    };
    let acts = match (is_delivered, times_acted) {
        (true, 2..) => format!(", and was acted on {times_acted} times"),
        (false, 1..) => ", but an attacker's copy of it was acted on".to_owned(),
        _ => String::new(),
    };
    let last_copy =
        record.last_reason.map(|reason| format!(" Its last copy failed as {reason}.")).unwrap_or_default();
    format!("Message {message} from {from} to {to} {result}{cause}{acts}.{last_copy}")
}
