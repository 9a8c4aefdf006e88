//! What the reader of a traffic log has left out, changed or found doubtful.

use super::times::SECOND_US;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::words::{count, counted};
use groundhog_reports::format::first_of;
use std::ops::RangeInclusive;

pub const MAX_LISTED: usize = 5;

pub const PATTERN_ADVICE: &str = "set traffic.pattern, with the groups `time` and `sender`";

/// The end of summer time moves a clock back by an hour, less the gap between two rows. A server writes its
/// rows slightly out of order, which can add to it.
const CLOCK_CHANGE_US: RangeInclusive<i64> = 1_800 * SECOND_US..=3_720 * SECOND_US;

/// Fewer counts can rise by chance.
pub const MIN_RISING_COUNTS: usize = 20;

/// Each list holds line numbers.
#[derive(Default)]
pub struct Remarks {
    pub skipped: Vec<usize>,
    pub stray_quotes: Vec<usize>,
    pub joined_rows: Vec<usize>,
    pub totals: Vec<usize>,
    /// The rows that were read although a cell says `Total`.
    pub named_like_totals: Vec<usize>,
    /// Whether the counts have gaps that were taken as idle.
    pub omits_intervals: bool,
    pub rows_outside_period: usize,
    /// The fields with addresses, if none is the sender.
    pub address_fields: Vec<String>,
    /// Whether a time looks like `1.250`, in a unit so small that the point may separate thousands.
    pub has_grouped_time: bool,
    pub zero_sizes: u64,
    pub missing_counts: u64,
    pub missing_sizes: u64,
    /// The number of messages without a sender, if they are few.
    pub missing_senders: u64,
    /// Their number, if they are so many that no sender is used.
    pub unknown_senders: Option<u64>,
    /// A value for `traffic.pattern`, and the number of the first lines that it reads.
    pub tried_pattern: Option<(String, usize)>,
    /// The column that would be the count, but numbers the rows.
    pub row_counter: Option<String>,
    /// The column of the counts, if they only rise.
    pub rising_counts: Option<String>,
    /// The same, if the user has named that column.
    pub stated_rising_counts: Option<String>,
    other_doubts: String,
    forward: Steps,
    backward: Steps,
}

/// The steps in one direction between the times of consecutive rows.
#[derive(Default)]
struct Steps {
    all: usize,
    long: usize,
    /// The line of the first step that could be a change of the clock.
    clock_change: Option<usize>,
    first_long: Option<usize>,
}

impl Remarks {
    pub fn doubt(&mut self, sentences: &str) {
        self.other_doubts += &format!(" {sentences}");
    }

    /// Records the step from one time without a zone to the next.
    pub fn step(&mut self, line: usize, step_us: i64) {
        let steps = if step_us < 0 { &mut self.backward } else { &mut self.forward };
        steps.all += usize::from(step_us != 0);
        if step_us.abs() >= *CLOCK_CHANGE_US.start() {
            steps.long += 1;
            steps.first_long.get_or_insert(line);
        }
        if CLOCK_CHANGE_US.contains(&step_us.abs()) {
            steps.clock_change.get_or_insert(line);
        }
    }

    /// The steps against the order of the log. An unsorted log has too many long ones to conclude anything.
    fn against_order(&self) -> Option<&Steps> {
        let is_newest_first = self.backward.all > self.forward.all;
        let (with_order, against_order) =
            if is_newest_first { (&self.backward, &self.forward) } else { (&self.forward, &self.backward) };
        (against_order.long <= 1 + with_order.all / 20).then_some(against_order)
    }

    /// Sentences about what was changed, each after a space.
    pub fn describe(&self) -> String {
        let mut text = String::new();
        if !self.address_fields.is_empty() {
            let fields = first_of(&self.address_fields, MAX_LISTED);
            text +=
                &format!(" Found addresses in {fields}; choose the sender with traffic.columns=sender=NAME.");
        }
        if !self.totals.is_empty() {
            text += &format!(" Left out the total in line {}.", first_of(&self.totals, MAX_LISTED));
        }
        if !self.stray_quotes.is_empty() {
            text +=
                &format!(" Took an open quote as text in line {}.", first_of(&self.stray_quotes, MAX_LISTED));
        }
        if !self.joined_rows.is_empty() {
            text +=
                &format!(" A quoted cell spans lines from line {}.", first_of(&self.joined_rows, MAX_LISTED));
        }
        if let Some(column) = &self.row_counter {
            text += &format!(" {column} numbers the rows, so each is one message.");
        }
        if let Some(column) = &self.stated_rising_counts {
            text += &format!(" Took the rising counts in {column} as a ramp, and not as a running total.");
        }
        if self.missing_senders > 0 {
            text +=
                &format!(" Took {} without a sender as from one.", counted(self.missing_senders, "message"));
        }
        if let Some(missing) = self.unknown_senders {
            text +=
                &format!(" Found no sender for {}, so the senders are unknown.", counted(missing, "message"));
        }
        if self.missing_counts > 0 {
            text += &format!(" Took {} as 0.", counted(self.missing_counts, "missing count"));
        }
        if self.missing_sizes > 0 {
            text +=
                &format!(" Took {} as {}.", counted(self.missing_sizes, "missing size"), TRAFFIC.bytes.path);
        }
        if self.zero_sizes > 0 {
            text += &format!(" Took {} of 0 as 1 byte.", counted(self.zero_sizes, "size"));
        }
        text
    }

    /// Sentences about what may make a result wrong, each after a space. `rows` were read.
    pub fn doubts(&self, rows: usize, has_pattern: bool) -> String {
        let mut text = String::new();
        let skipped = self.skipped.len();
        let all = rows + self.rows_outside_period + skipped;
        // A pattern also filters, so it is doubtful only if nearly nothing matches.
        let tolerated_percent = if has_pattern { 99 } else { 1 };
        if skipped * 100 > all * tolerated_percent {
            let percent = 100.0 * skipped as f64 / all as f64;
            let filter = if has_pattern { "" } else { ", or select the others with traffic.pattern" };
            let [skipped, all] = [skipped, all].map(|rows| count(rows as u64));
            text += &format!(
                " {skipped} of the log's {all} rows ({percent:.1} %) were skipped, so the real load may be higher. \
                 If they hold no messages, remove them{filter}."
            );
        }
        if let Some(line) = self.against_order().and_then(|steps| steps.clock_change) {
            text += &format!(
                " The log's times have no zone and step back by about an hour in line {line}, as at the end of summer \
                 time. That hour then has twice its load; export the times in UTC."
            );
        } else if let Some(line) = self.against_order().and_then(|steps| steps.first_long) {
            text += &format!(
                " The log's times go back by half an hour or more in line {line}. If that is because their date was \
                 missed or misread, set traffic.time_format or traffic.pattern. If not, sort the rows."
            );
        }
        if let Some(column) = &self.rising_counts {
            text += &format!(
                " The counts in {column} never fall. If they are a running total, the real load is lower; export their \
                 differences. If not, name their column with traffic.columns=count=NAME."
            );
        }
        if (1..rows).contains(&self.named_like_totals.len()) {
            text += &format!(
                " Line {} of the log was read as traffic. If it is a total, the real load is lower; remove it. If \
                 not, rename its cell.",
                first_of(&self.named_like_totals, MAX_LISTED)
            );
        }
        text + &self.other_doubts
    }
}
