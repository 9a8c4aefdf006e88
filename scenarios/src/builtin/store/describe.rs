//! Describes a store record as text or JSON.

use crate::support::print::text::{self, width, wrapped};
use groundhog_engine::streams::inspect::Inspected;
use groundhog_engine::streams::key::Table;
use groundhog_engine::streams::record::{Introducer, Stored};
use groundhog_engine::units::WallMs;
use groundhog_reports::count;
use serde_json::{Value, json};

/// `sender` or `receiver`.
const fn table(table: Table) -> &'static str {
    match table {
        Table::Sender => "sender",
        Table::Receiver => "receiver",
    }
}

/// A record in four lines.
pub fn entry(inspected: &Inspected) -> String {
    let Inspected { record, file_bytes, is_marked, finding, spells } = inspected;
    let (head, custody) = match finding {
        Ok(stored) => {
            let (holds, custody) = match stored {
                Stored::Sender { leased, .. } => (format!("sequence numbers reserved up to {leased}"), 0),
                Stored::Receiver { window, introducer, spent, custody, .. } => {
                    let (by, expires) = (charged_to(*introducer), instant(*spent));
                    (format!("newest {}, {by}, expires {expires}", window.high()), custody.len())
                }
            };
            (format!("{:<8}  {:<11}  {holds}", table(stored.table()), stored.key().class.id()), custody)
        }
        Err(why) => (format!("{:<10}{}", "BAD", wrapped(&why.to_string(), width(), 10)), 0),
    };
    let stream =
        spells.map_or("  stream  unknown: its key cannot be recovered\n".to_owned(), |(of, stream)| {
            let ends = format!("  from    {}\n  to      {}\n", stream.origin, stream.destination);
            if finding.is_ok() { ends } else { format!("  key     {} {}\n{ends}", table(of), stream.class) }
        });
    let bytes = file_bytes.map_or("no file".to_owned(), |bytes| format!("{} bytes", count(bytes)));
    let custody = if custody == 0 { String::new() } else { format!(", {custody} in custody") };
    let marker = if *is_marked { "" } else { ", no marker yet" };
    format!("{head}\n{stream}  record  {record}  {bytes}{custody}{marker}\n")
}

/// Whose share of the limits a stream counts against.
pub fn charged_to(introducer: Introducer) -> String {
    match introducer {
        Introducer::Slot(slot) => slot.to_string(),
        Introducer::Inbox => "inbox".to_owned(),
        Introducer::Own => "self".to_owned(),
        Introducer::Slotless => "no slot".to_owned(),
    }
}

/// An instant of a wall clock, as far as it is one of a calendar.
fn instant(at: WallMs) -> String {
    let milliseconds = i64::try_from(at.0).ok();
    let stamp = milliseconds.and_then(|at| jiff::Timestamp::from_millisecond(at).ok());
    stamp.map_or_else(|| format!("at {} ms", at.0), |stamp| stamp.strftime("%F %T UTC").to_string())
}

/// The consequences of clearing a record.
pub fn cost(of: Option<Table>) -> &'static str {
    match of {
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

/// A record as data.
pub fn data(inspected: &Inspected) -> Value {
    let mut of = match &inspected.finding {
        Ok(Stored::Sender { leased, .. }) => json!({ "leased": leased }),
        Ok(Stored::Receiver { window, custody, introducer, spent, .. }) => json!({
            "high": window.high(), "introducer": charged_to(*introducer), "spent_ms": spent.0, "custody": custody.len(),
        }),
        Err(why) => json!({ "bad": why.id(), "why": why.to_string() }),
    };
    if let Some((of_table, stream)) = &inspected.spells {
        (of["table"], of["network_id"]) = (json!(table(*of_table)), json!(stream.network_id));
        (of["origin"], of["destination"]) = (json!(stream.origin), json!(stream.destination));
        of["class"] = json!(stream.class);
    }
    of["record"] = json!(inspected.record.to_string());
    (of["bytes"], of["marked"]) = (json!(inspected.file_bytes), json!(inspected.is_marked));
    of
}

/// Prints the irregularities that do no harm.
pub fn print_leftovers(unmarked: usize, temporaries: usize, foreign: &[String]) {
    let first = foreign.first().map_or("", String::as_str);
    let other_names = format!("with unknown names, such as {first:?}; the store ignores them");
    for (number, what) in [
        (unmarked, "without a presence marker; opening the store creates it"),
        (temporaries, "left over from an interrupted write; opening the store removes them"),
        (foreign.len(), &other_names),
    ] {
        if number > 0 {
            text::out(&format!("{}\n", wrapped(&format!("{number} {what}"), width(), 2)));
        }
    }
}
