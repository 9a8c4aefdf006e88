//! Turns the events that an operator should see into `tracing` events, and limits their volume.
//!
//! Each event has a topic, such as `batch-failed`. Warnings are rate-limited per topic, so that a flood of
//! one kind cannot hide the others. Errors that occur once per opening of a store are always logged.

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

/// One topic's use of its rate limit.
#[derive(Debug)]
struct TopicQuota {
    period_start: Instant,
    lines_written: u32,
    /// The number of events dropped since the last line.
    suppressed: u64,
}

/// The rate-limited log of one machine.
#[derive(Debug, Default)]
pub(super) struct Log {
    topics: Mutex<BTreeMap<&'static str, TopicQuota>>,
}

impl Log {
    /// Logs a protection's event, if it is an alert.
    pub fn report(&self, event: &dyn Reported) {
        if let Some(alert) = event.alert() {
            self.write(alert, format_args!("{}", fmt::from_fn(|out| event.describe_alert(out))));
        }
    }

    /// Logs the failures among the events of the store and its group commit.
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
            // `tracing` omits a field that is `None`.
            let suppressed = (suppressed > 0).then_some(suppressed);
            tracing::warn!(topic, record, peer, suppressed, "{text}");
        }
    }

    /// Takes one line from the topic's quota. Returns the number of events suppressed since its last line, or
    /// `None` if the quota is used up and this event is suppressed too.
    fn take_line(&self, topic: &'static str, now: Instant) -> Option<u64> {
        let mut topics = locked(&self.topics);
        let quota =
            topics.entry(topic).or_insert(TopicQuota { period_start: now, lines_written: 0, suppressed: 0 });
        if now.saturating_duration_since(quota.period_start) >= PERIOD {
            quota.period_start = now;
            quota.lines_written = 0;
        }
        if quota.lines_written == LINES_PER_PERIOD {
            quota.suppressed += 1;
            return None;
        }
        quota.lines_written += 1;
        Some(std::mem::take(&mut quota.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::disk::DiskPath;
    use crate::host::native::NativeMachine;

    #[test]
    fn a_failed_data_flush_is_logged() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let machine = NativeMachine::new(directory.path()).expect("a machine");
            let host = machine.host();
            let file = host.create(&DiskPath::new("a")).await.expect("created");
            host.close(file);
            host.flush_data(file).await.expect_err("the file is closed");
            assert!(locked(&machine.log.topics).contains_key("disk-error"));
        });
    }

    #[test]
    fn a_flood_is_suppressed_and_counted_without_hiding_other_topics() {
        let log = Log::default();
        let start = Instant::now();
        // Of 1,000 events in one period, 10 are logged. The first line of the next period counts the other
        // 990.
        let lines_written = (0..1_000).filter_map(|_| log.take_line("fork", start)).count();
        assert_eq!(lines_written, 10);
        assert_eq!(log.take_line("batch-failed", start), Some(0));
        assert_eq!(log.take_line("fork", start + PERIOD), Some(990));
        assert_eq!(log.take_line("fork", start + PERIOD), Some(0));
    }
}
