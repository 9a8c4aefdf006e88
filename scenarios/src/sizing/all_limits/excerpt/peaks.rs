//! Finds the rows of a log in which a table, a resource or a rate limit is fullest. Each row must be one message.

use super::work::Work;
use groundhog_core::plan::traffic::log::{Log, Row};
use groundhog_engine::streams::key::Class;
use std::ops::Range;

/// The levels of a table are kept for this many parts of a log.
pub const STEPS: u64 = 256;

/// Identifies the messages of one sender and class. It is below [`stream_count`].
pub fn stream_of(row: &Row) -> usize {
    row.sender_number() as usize * Class::ALL.len() + row.class.unwrap_or(Class::Application).index()
}

pub fn stream_count(log: &Log) -> usize {
    log.senders.unwrap_or(1) as usize * Class::ALL.len()
}

/// The highest level of something, and the rows that build it up.
#[derive(Clone)]
pub struct Peak {
    pub rows: Range<usize>,
    /// The highest level in each of [`STEPS`] parts of the log.
    pub levels: Vec<u64>,
    pub level: u64,
}

impl Peak {
    fn new() -> Self {
        Self { rows: 0..0, levels: vec![0; STEPS as usize], level: 0 }
    }

    fn observe(&mut self, rows: Range<usize>, step: usize, level: u64) {
        self.levels[step] = self.levels[step].max(level);
        if level > self.level {
            self.level = level;
            self.rows = rows;
        }
    }
}

/// The fullest windows of one length.
pub struct Windows {
    pub messages: Peak,
    pub streams: Peak,
    pub messages_of_one_stream: Peak,
}

pub fn windows(log: &Log, length_us: u64) -> Windows {
    let mut fullest =
        Windows { messages: Peak::new(), streams: Peak::new(), messages_of_one_stream: Peak::new() };
    let mut messages_by_stream = vec![0_u32; stream_count(log)];
    let mut streams = 0;
    let mut first = 0;
    for (last, row) in log.rows.iter().enumerate() {
        while log.rows[first].at_us + length_us < row.at_us {
            let messages = &mut messages_by_stream[stream_of(&log.rows[first])];
            *messages -= 1;
            streams -= u64::from(*messages == 0);
            first += 1;
        }
        let messages = &mut messages_by_stream[stream_of(row)];
        streams += u64::from(*messages == 0);
        *messages += 1;
        let rows = first..last + 1;
        let step = (row.at_us * STEPS / log.length_us) as usize;
        fullest.messages.observe(rows.clone(), step, rows.len() as u64);
        fullest.streams.observe(rows.clone(), step, streams);
        fullest.messages_of_one_stream.observe(rows, step, u64::from(*messages));
    }
    fullest
}

/// The window of this length that brings the most work to a resource, and that work in nanoseconds.
pub fn busiest_window(log: &Log, length_us: u64, work: Work) -> (Range<usize>, u64) {
    let resource_of = |row: &Row| if work.is_per_sender { row.sender_number() as usize } else { 0 };
    let mut work_ns = vec![0; log.senders.unwrap_or(1) as usize];
    let mut busiest = (0..1, 0);
    let mut first = 0;
    for (last, row) in log.rows.iter().enumerate() {
        while log.rows[first].at_us + length_us < row.at_us {
            work_ns[resource_of(&log.rows[first])] -= work.ns(&log.rows[first]);
            first += 1;
        }
        let in_window_ns = &mut work_ns[resource_of(row)];
        *in_window_ns += work.ns(row);
        if *in_window_ns > busiest.1 {
            busiest = (first..last + 1, *in_window_ns);
        }
    }
    busiest
}

#[derive(Clone, Copy, Default)]
struct Bucket {
    missing_tokens: f64,
    at_us: u64,
    /// The row that last found it full.
    first_row: usize,
}

/// The rows from the last moment at which a token bucket was full to that at which it lacks the most tokens. `take`
/// returns the bucket of a row, which is below [`stream_count`], and the tokens that the row takes.
pub fn emptiest_bucket(log: &Log, refill_per_s: f64, take: impl Fn(&Row) -> (usize, f64)) -> Range<usize> {
    let mut buckets = vec![Bucket::default(); stream_count(log)];
    let mut most_missing = 0.0;
    let mut rows = 0..1;
    for (index, row) in log.rows.iter().enumerate() {
        let (bucket, tokens) = take(row);
        let bucket = &mut buckets[bucket];
        bucket.missing_tokens -= refill_per_s * (row.at_us - bucket.at_us) as f64 / 1e6;
        if bucket.missing_tokens <= 0.0 {
            bucket.missing_tokens = 0.0;
            bucket.first_row = index;
        }
        bucket.missing_tokens += tokens;
        bucket.at_us = row.at_us;
        if bucket.missing_tokens > most_missing {
            most_missing = bucket.missing_tokens;
            rows = bucket.first_row..index + 1;
        }
    }
    rows
}
