//! Turns the events that an operator should see into `tracing` events, and limits their volume.

use crate::host::disk::{DiskError, DiskErrorKind};
use crate::host::observe::{Alert, BatchNumber, CommitEvent, Reported};
use crate::locked;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Mutex;
use std::time::{Duration, Instant};
use tracing::field::display;

/// Each topic gets this many lines per [`PERIOD`].
const LINES_PER_PERIOD: u32 = 10;
const PERIOD: Duration = Duration::from_mins(1);

#[derive(Debug)]
struct Allowance {
    period_began: Instant,
    lines: u32,
    suppressed: u64,
}

#[derive(Debug, Default)]
pub(super) struct Log {
    topics: Mutex<BTreeMap<&'static str, Allowance>>,
}

impl Log {
    pub fn report(&self, event: &dyn Reported) {
        if let Some(alert) = event.alert() {
            self.write(alert, format_args!("{}", fmt::from_fn(|out| event.describe_alert(out))));
        }
    }

    pub fn observe(&self, event: CommitEvent<'_>) {
        match event {
            CommitEvent::BatchFailed { batch: BatchNumber(batch), undone, .. } => self.write(
                Alert::new("batch-failed"),
                format_args!("batch {batch} could not be written; operations rolled back: {undone}"),
            ),
            CommitEvent::LoadFailed { reason } => {
                self.write(Alert::new("open-failed"), format_args!("the store cannot be opened: {reason}"));
            }
            _ => {}
        }
    }

    /// Logs the cause of a failed batch or of an unreadable record.
    pub fn disk_error(&self, error: &DiskError) {
        // The store provokes these two to learn whether a name exists.
        if !matches!(error.kind, DiskErrorKind::NotFound | DiskErrorKind::AlreadyExists) {
            self.write(Alert::new("disk-error"), format_args!("{error}"));
        }
    }

    fn write(&self, Alert { topic, record, peer, is_once_per_open }: Alert, text: fmt::Arguments<'_>) {
        let record = record.map(display);
        let peer = peer.map(display);
        if is_once_per_open {
            tracing::error!(topic, record, peer, "{text}");
        } else if let Some(suppressed) = self.take_line(topic, Instant::now()) {
            let suppressed = (suppressed > 0).then_some(suppressed);
            tracing::warn!(topic, record, peer, suppressed, "{text}");
        }
    }

    /// Returns the number of events suppressed since the topic's last line, or `None` if this one is suppressed too.
    fn take_line(&self, topic: &'static str, now: Instant) -> Option<u64> {
        let mut topics = locked(&self.topics);
        let allowance =
            topics.entry(topic).or_insert(Allowance { period_began: now, lines: 0, suppressed: 0 });
        if now.saturating_duration_since(allowance.period_began) >= PERIOD {
            allowance.period_began = now;
            allowance.lines = 0;
        }
        if allowance.lines == LINES_PER_PERIOD {
            allowance.suppressed += 1;
            return None;
        }
        allowance.lines += 1;
        Some(std::mem::take(&mut allowance.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_suppressed_and_counted_without_hiding_other_topics() {
        let log = Log::default();
        let start = Instant::now();
        assert_eq!((0..1_000).filter_map(|_| log.take_line("fork", start)).count(), 10);
        assert_eq!(log.take_line("batch-failed", start), Some(0));
        assert_eq!(log.take_line("fork", start + PERIOD), Some(990));
        assert_eq!(log.take_line("fork", start + PERIOD), Some(0));
    }
}
