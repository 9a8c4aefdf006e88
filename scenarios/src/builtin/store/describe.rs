//! Formats the records of a streams store for `groundhog store`, as text or JSON.

use crate::process::print::text::{self, width, wrapped};
use groundhog_core::words::count;
use groundhog_engine::streams::Introducer;
use groundhog_engine::streams::inspect::Inspected;
use groundhog_engine::streams::key::Table;
use groundhog_engine::streams::record::Stored;
use groundhog_engine::units::WallMs;
use serde_json::{Value, json};

/// The width of the first column of a record's summary line.
const LABEL_WIDTH: usize = 10;

const fn table_name(table: Table) -> &'static str {
    match table {
        Table::Sender => "sender",
        Table::Receiver => "receiver",
    }
}

/// Describes a record in a few lines: a summary of its content, its stream, and its file.
pub fn record_text(inspected: &Inspected) -> String {
    let Inspected { record, file_bytes, is_marked, finding, spells: recovered_key } = inspected;
    let summary = match finding {
        Ok(stored) => content_summary(stored),
        Err(error) => format!("{:<LABEL_WIDTH$}{}", "BAD", wrapped(&error.to_string(), width(), LABEL_WIDTH)),
    };
    let stream_lines = match recovered_key {
        None => "  stream  unknown: its key cannot be recovered\n".to_owned(),
        Some((table, stream)) => {
            let endpoints = format!("  from    {}\n  to      {}\n", stream.origin, stream.destination);
            // The summary of a healthy record already shows the table and the class.
            if finding.is_ok() {
                endpoints
            } else {
                format!("  key     {} {}\n{endpoints}", table_name(*table), stream.class)
            }
        }
    };
    let size = file_bytes.map_or("no file".to_owned(), |bytes| format!("{} bytes", count(bytes)));
    let in_custody = match finding {
        Ok(Stored::Receiver { custody, .. }) => custody.len(),
        _ => 0,
    };
    let custody = if in_custody == 0 { String::new() } else { format!(", {in_custody} in custody") };
    let marker = if *is_marked { "" } else { ", no marker yet" };
    format!("{summary}\n{stream_lines}  record  {record}  {size}{custody}{marker}\n")
}

/// The table, class and state of a healthy record, in one line.
fn content_summary(stored: &Stored) -> String {
    let state = match stored {
        Stored::Sender { leased, .. } => format!("sequence numbers reserved up to {leased}"),
        Stored::Receiver { window, introducer, spent: expires_at, .. } => {
            format!(
                "newest {}, {}, expires {}",
                window.high(),
                introducer_name(*introducer),
                format_time(*expires_at)
            )
        }
    };
    format!("{:<8}  {:<11}  {state}", table_name(stored.table()), stored.key().class.id())
}

/// Names an introducer.
pub fn introducer_name(introducer: Introducer) -> String {
    match introducer {
        Introducer::Slot(slot) => slot.to_string(),
        Introducer::Inbox => "inbox".to_owned(),
        Introducer::Own => "self".to_owned(),
        Introducer::Slotless => "no slot".to_owned(),
    }
}

/// Formats a wall-clock time as a UTC date, or in milliseconds if it is beyond the calendar's range.
pub fn format_time(WallMs(unix_ms): WallMs) -> String {
    match i64::try_from(unix_ms).map(jiff::Timestamp::from_millisecond) {
        Ok(Ok(timestamp)) => timestamp.strftime("%F %T UTC").to_string(),
        _ => format!("at {unix_ms} ms"),
    }
}

/// The consequences of clearing a record of `table`, which is `None` if it is unknown.
pub fn consequences_of_clearing(table: Option<Table>) -> &'static str {
    match table {
        Some(Table::Receiver) => {
            "This resets the stream's replay window: its unexpired transactions may be admitted once more. \
         No other stream changes."
        }
        Some(Table::Sender) => {
            "The stream restarts at sequence 0. Its messages are lost until the sequence passes the \
         destination's high watermark: the destination rejects them as stale below its window, and as a \
         fork inside it, with signed evidence against this node. No other stream changes."
        }
        None => {
            "The record's table is unknown. If it is a receiver record, the stream's unexpired transactions \
         may be admitted once more. If it is a sender record, the stream restarts at sequence 0, and its \
         messages are rejected (as stale, then as a fork by this node) and lost until the sequence \
         passes the destination's high watermark."
        }
    }
}

/// Describes a record for `--json`.
pub fn record_json(inspected: &Inspected) -> Value {
    let mut object = match &inspected.finding {
        Ok(Stored::Sender { leased, .. }) => json!({ "leased": leased }),
        Ok(Stored::Receiver { window, custody, introducer, spent, .. }) => json!({
            "high": window.high(),
            "introducer": introducer_name(*introducer),
            "spent_ms": spent.0,
            "custody": custody.len(),
        }),
        Err(error) => json!({ "bad": error.id(), "why": error.to_string() }),
    };
    if let Some((table, stream)) = &inspected.spells {
        object["table"] = json!(table_name(*table));
        object["network_id"] = json!(stream.network_id);
        object["origin"] = json!(stream.origin);
        object["destination"] = json!(stream.destination);
        object["class"] = json!(stream.class);
    }
    object["record"] = json!(inspected.record.to_string());
    object["bytes"] = json!(inspected.file_bytes);
    object["marked"] = json!(inspected.is_marked);
    object
}

/// Prints the numbers of harmless irregularities: records without a presence marker, temporary files, and
/// `foreign` files that do not belong to the store.
pub fn print_leftovers(unmarked: usize, temporaries: usize, foreign: &[String]) {
    let first = foreign.first().map_or("", String::as_str);
    let other_names = format!("with unknown names, such as {first:?}; the store ignores them");
    for (number, explanation) in [
        (unmarked, "without a presence marker; opening the store creates it"),
        (temporaries, "left over from an interrupted write; opening the store removes them"),
        (foreign.len(), &other_names),
    ] {
        if number > 0 {
            text::out(&format!("{}\n", wrapped(&format!("{number} {explanation}"), width(), 2)));
        }
    }
}
