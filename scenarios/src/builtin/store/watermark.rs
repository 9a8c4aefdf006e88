//! What `groundhog store` shows of a wrong clock, and `store clear DIR watermark`.

use super::describe::format_time;
use super::directory;
use crate::error::Result;
use crate::process::print::text::{self, width, wrapped};
use crate::results::exit::print_answer;
use groundhog_core::words::counted;
use groundhog_engine::RecordName;
use groundhog_engine::guard::inspect::{Content, inspect};
use groundhog_engine::store::inspect::StoreContents;
use groundhog_engine::store::watermark::Watermark;
use groundhog_engine::streams::record::{Stored, decode};
use groundhog_engine::units::WallMs;
use groundhog_reports::Exit;
use serde_json::{Value, json};
use std::path::Path;

/// What `store clear` takes for the watermark.
pub const NAME: &str = "watermark";

const CLEAR_WARNING: &str = "The node can no longer recognise the messages that it has forgotten. They can be replayed \
    while they are valid: when true time reaches their timestamps, or if the clock is set back. Correct the clocks first.";

/// The times in a store that a wrong clock can have left.
pub struct Times {
    watermark: Watermark,
    now: WallMs,
    /// The records with a message that was issued after `now`, each with the latest such time.
    ahead: Vec<(RecordName, WallMs)>,
}

impl Times {
    pub fn of(files: &StoreContents) -> Self {
        let now = WallMs(u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or(0));
        let peers = inspect(files).into_iter().filter_map(|record| match record.finding {
            Ok(Content::Peer(_, _, stamped_before)) => Some((record.record, stamped_before)),
            _ => None,
        });
        let streams = files.scan.records.iter().filter_map(|stored| match decode(&stored.record.value) {
            Ok(Stored::Receiver { issued, .. }) => Some((stored.name, issued)),
            _ => None,
        });
        let ahead = peers.chain(streams).filter(|(_, issued)| *issued > now).collect();
        Self { watermark: files.scan.watermark, now, ahead }
    }

    /// `null` if the node has forgotten nothing, and nothing lies ahead.
    pub fn json(&self) -> Value {
        let Watermark { issued, spent, own_spent } = self.watermark;
        let ahead = self
            .ahead
            .iter()
            .map(|(record, issued)| json!({ "record": record.to_string(), "issued_ms": issued }));
        if self.watermark == Watermark::default() && self.ahead.is_empty() {
            return Value::Null;
        }
        json!({
            "issued_ms": issued,
            "spent_ms": spent,
            "own_spent_ms": own_spent,
            "refuses_new_messages": issued > self.now,
            "records_ahead": Vec::from_iter(ahead),
        })
    }

    pub fn print(&self) {
        let issued = self.watermark.issued;
        if issued > self.now {
            print_wrapped(&format!(
                "the watermark lies ahead, so new messages are refused until {}. `groundhog store clear DIR {NAME}` lifts it",
                format_time(issued)
            ));
        } else if issued > WallMs(0) {
            print_wrapped(&format!("the watermark covers messages from before {}", format_time(issued)));
        }
        if self.ahead.is_empty() {
            return;
        }
        let records = counted(self.ahead.len() as u64, "record");
        print_wrapped(&format!(
            "{records} with timestamps ahead of this clock, kept until those have expired:"
        ));
        for (record, issued) in &self.ahead {
            text::out(&format!("  {record}  {}\n", format_time(*issued)));
        }
    }
}

fn print_wrapped(sentence: &str) {
    text::out(&format!("{}\n", wrapped(sentence, width(), 0)));
}

/// Removes the watermark. The records that lie ahead can stay, because the node does not forget them early.
pub fn clear(files: &StoreContents, path: &Path, is_confirmed: bool) -> Result<Exit> {
    if files.scan.watermark == Watermark::default() {
        return Err(format!("{} has no watermark; see `groundhog store list`", path.display()).into());
    }
    Times::of(files).print();
    print_wrapped(CLEAR_WARNING);
    if !is_confirmed {
        return Err("nothing was changed; pass --yes to clear it".into());
    }
    directory::clear_watermark(path)?;
    print_answer("\nremoved the watermark\n")
}
