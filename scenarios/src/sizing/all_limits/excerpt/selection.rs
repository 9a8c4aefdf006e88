//! The messages of a log that an excerpt keeps.

use super::peaks::{stream_count, stream_of};
use groundhog_core::plan::traffic::log::Log;
use serde::Serialize;
use std::ops::Range;

const SECOND_US: u64 = 1_000_000;

/// Which messages of a period are kept.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kept {
    All,
    LastOfEachSender,
    /// Those of the stream that has the last row.
    BusiestSender,
}

/// The fields are those of docs/summary.schema.json.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Period {
    pub kept: Kept,
    pub from_s: u64,
    pub until_s: u64,
}

pub struct Selection<'a> {
    log: &'a Log,
    is_kept: Vec<bool>,
    periods: Vec<Period>,
}

impl<'a> Selection<'a> {
    /// Keeps the first message of each stream, so that senders appear when they really did, and get the same nodes and
    /// relays. The last message shows whether a lifetime ends during the log.
    pub fn new(log: &'a Log) -> Self {
        let mut selection = Self { log, is_kept: vec![false; log.rows.len()], periods: Vec::new() };
        selection.keep_one_of_each_stream(0..log.rows.len());
        selection.is_kept[log.rows.len() - 1] = true;
        selection
    }

    fn keep_one_of_each_stream(&mut self, indices: impl Iterator<Item = usize>) {
        let mut is_seen = vec![false; stream_count(self.log)];
        for index in indices {
            self.is_kept[index] |= !std::mem::replace(&mut is_seen[stream_of(&self.log.rows[index])], true);
        }
    }

    /// Adds the seconds of some rows, and one more at each end, whose messages may be in progress with theirs.
    pub fn add(&mut self, indices: Range<usize>, kept: Kept) {
        let rows = &self.log.rows;
        let last = &rows[indices.end - 1];
        let from_s = (rows[indices.start].at_us / SECOND_US).saturating_sub(1);
        let until_s = (last.at_us / SECOND_US + 2).min(self.log.length_us / SECOND_US);
        let [start, end] =
            [from_s, until_s].map(|second| rows.partition_point(|row| row.at_us < second * SECOND_US));
        match kept {
            Kept::All => self.is_kept[start..end].fill(true),
            Kept::LastOfEachSender => self.keep_one_of_each_stream((start..end).rev()),
            Kept::BusiestSender => {
                for (is_kept, row) in self.is_kept[start..end].iter_mut().zip(&rows[start..end]) {
                    *is_kept |= stream_of(row) == stream_of(last);
                }
            }
        }
        self.periods.push(Period { kept, from_s, until_s });
    }

    /// A log with the kept messages at their own times, and the periods without overlaps.
    pub fn finish(mut self) -> (Log, Vec<Period>) {
        self.periods.sort_unstable();
        self.periods.dedup_by(|next, previous| {
            let overlaps = next.kept == previous.kept && next.from_s <= previous.until_s;
            if overlaps {
                previous.until_s = previous.until_s.max(next.until_s);
            }
            overlaps
        });
        let mut log = Log::default();
        let kept_rows = self.log.rows.iter().zip(self.is_kept).filter(|(_, is_kept)| *is_kept);
        log.rows = kept_rows.map(|(row, _)| *row).collect();
        log.messages = log.rows.len() as u64;
        log.resolution = self.log.resolution;
        log.length_us = self.log.length_us;
        log.senders = self.log.senders;
        (log, self.periods)
    }
}
