//! Exports latencies in the formats of HdrHistogram: `.hgrm` for its plotter and `.hlog` for its log
//! analyzer, both in milliseconds.
//!
//! *Corrected* latency is measured from the intended send time, so it includes the time by which a sender
//! fell behind (coordinated omission). *Uncorrected* latency is measured from the actual send time.

use crate::format::{file_stem, reserve_unique_name};
use crate::report::Report;
use base64::prelude::{BASE64_STANDARD, Engine};
use groundhog_core::figures::Shape;
use groundhog_core::latency::Latency;
use hdrhistogram::Histogram;
use hdrhistogram::serialization::Deserializer;
use hdrhistogram::serialization::V2DeflateSerializer;
use hdrhistogram::serialization::interval_log::{IntervalLogIterator, LogEntry};
use hdrhistogram::serialization::interval_log::{IntervalLogWriterBuilder, Tag};
use std::collections::BTreeSet;
use std::time::Duration;

/// Returns file names and contents: a log per scenario, and a corrected and an uncorrected distribution per
/// message class.
pub(crate) fn histograms(report: &Report<'_>) -> Vec<(String, String)> {
    let mut files = Vec::new();
    let mut stems = BTreeSet::new();
    for scenario in report.scenarios {
        let stem = reserve_unique_name(&mut stems, file_stem(&scenario.totals.scenario));
        // The report of a single run has only one scenario, so its file names need no prefix.
        let prefix = if report.run.is_some() { String::new() } else { format!("{stem}-") };
        // Only the latency metrics have histograms.
        for (id, total) in &scenario.totals.figures {
            let Shape::Latency(latencies) = &total.figure.shape else { continue };
            let series = non_empty_series(latencies.iter().map(|(class, latency)| (*class, latency)));
            for NamedHistogram { name, histogram } in &series {
                files.push((format!("{prefix}{id}-{name}.hgrm"), percentile_distribution(histogram)));
            }
            if !series.is_empty() {
                let mut all_classes = Latency::default();
                latencies.values().for_each(|class| all_classes.add(class));
                let simulated_ns = scenario.totals.covered_ns;
                let log = interval_log(&all_classes.from_intended, &series, simulated_ns);
                files.push((format!("{prefix}{id}.hlog"), log));
            }
        }
    }
    files
}

struct NamedHistogram<'t> {
    name: String,
    histogram: &'t Histogram<u64>,
}

/// The corrected and the uncorrected histogram of each message class, except for empty ones.
fn non_empty_series<'t>(classes: impl Iterator<Item = (&'t str, &'t Latency)>) -> Vec<NamedHistogram<'t>> {
    let mut series = Vec::new();
    for (class, latency) in classes {
        series.push(NamedHistogram { name: class.to_owned(), histogram: &latency.from_intended });
        series.push(NamedHistogram { name: format!("{class}-uncorrected"), histogram: &latency.from_sent });
    }
    series.retain(|named| !named.histogram.is_empty());
    series
}

/// Formats a log with one interval that spans all runs. It has a tagged line for each of `series`, and an
/// untagged one for `all_classes`, which HistogramLogProcessor reads by default.
fn interval_log(all_classes: &Histogram<u64>, series: &[NamedHistogram<'_>], simulated_ns: u128) -> String {
    let mut text = Vec::new();
    let mut serializer = V2DeflateSerializer::new();
    let interval_length = Duration::from_nanos(u64::try_from(simulated_ns).unwrap_or(u64::MAX));
    let mut builder = IntervalLogWriterBuilder::new();
    builder.add_comment("[Histogram log format version 1.3]").with_max_value_divisor(NS_PER_MS);
    let mut log = builder.begin_log_with(&mut text, &mut serializer).expect("writing to memory cannot fail");
    let tagged = series.iter().map(|named| (Some(tag(&named.name)), named.histogram));
    for (tag, histogram) in tagged.chain([(None, all_classes)]) {
        let normalised = with_minimal_capacity(histogram);
        log.write_histogram(&normalised, Duration::ZERO, interval_length, tag.as_deref().and_then(Tag::new))
            .expect("the histogram can be serialized");
    }
    String::from_utf8(text).expect("the log is UTF-8")
}

/// A tag cannot contain commas or white space, but the name of a third party's class can.
fn tag(name: &str) -> String {
    name.replace(|letter: char| letter == ',' || letter.is_whitespace(), "-")
}

/// The histogram of one class, or else of all, in a log that [`interval_log`] has written. `None` if it is missing or
/// malformed.
pub(crate) fn read_interval_log(text: &str, class: Option<&str>) -> Option<Histogram<u64>> {
    let wanted = class.map(tag);
    // The parser accepts neither blank lines nor a last line without its end.
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let text: String = lines.flat_map(|line| [line, "\n"]).collect();
    let encoded = IntervalLogIterator::new(text.as_bytes()).find_map(|entry| match entry {
        Ok(LogEntry::Interval(interval)) if interval.tag().as_deref() == wanted.as_deref() => {
            Some(interval.encoded_histogram())
        }
        _ => None,
    })?;
    let bytes = BASE64_STANDARD.decode(encoded).ok()?;
    Deserializer::new().deserialize(&mut bytes.as_slice()).ok().filter(|histogram| !histogram.is_empty())
}

/// Copies a histogram into one that just fits its values. The log encodes a histogram's capacity, which would
/// otherwise depend on the order in which the values were recorded.
fn with_minimal_capacity(histogram: &Histogram<u64>) -> Histogram<u64> {
    const LOWER_BOUND: u64 = 1;
    // HdrHistogram requires an upper bound of at least twice the lower bound.
    let upper_bound = histogram.max().max(2 * LOWER_BOUND);
    let mut copy = Histogram::new_with_bounds(LOWER_BOUND, upper_bound, histogram.sigfig())
        .expect("the bounds are valid");
    copy.add(histogram).expect("the bounds cover the maximum");
    copy
}

/// The number of rows from 0 % to 50 %, from 50 % to 75 %, and so on. This is HdrHistogram's default.
const TICKS_PER_HALF_DISTANCE: u32 = 5;

const NS_PER_MS: f64 = 1_000_000.0;

/// The distribution of `nanoseconds`, in milliseconds. An empty histogram gives a table without rows.
fn percentile_distribution(nanoseconds: &Histogram<u64>) -> String {
    // Values are printed with as many decimals as the histogram has significant digits.
    let digits = usize::from(nanoseconds.sigfig());
    let mut text = "       Value     Percentile TotalCount 1/(1-Percentile)\n\n".to_owned();
    let mut samples_so_far = 0;
    for step in nanoseconds.iter_quantiles(TICKS_PER_HALF_DISTANCE) {
        samples_so_far += step.count_since_last_iteration();
        let value = to_ms(step.value_iterated_to());
        let quantile = step.quantile_iterated_to();
        text.push_str(&format!("{value:12.digits$} {quantile:.12} {samples_so_far:10}"));
        // The row for 100 % omits the fourth column, which would be infinite.
        if quantile < 1.0 {
            text.push_str(&format!(" {:14.2}", 1.0 / (1.0 - quantile)));
        }
        text.push('\n');
    }
    debug_assert_eq!(samples_so_far, nanoseconds.len(), "every sample is in one row");
    append_statistics(&mut text, nanoseconds, digits);
    text
}

/// Appends the three comment lines that end a `.hgrm` file. Values have `digits` decimals.
fn append_statistics(text: &mut String, nanoseconds: &Histogram<u64>, digits: usize) {
    let mean = nanoseconds.mean() / NS_PER_MS;
    let deviation = nanoseconds.stdev() / NS_PER_MS;
    text.push_str(&format!("#[Mean    = {mean:12.digits$}, StdDeviation   = {deviation:12.digits$}]\n"));
    let max = to_ms(nanoseconds.max());
    let count = nanoseconds.len();
    text.push_str(&format!("#[Max     = {max:12.digits$}, Total count    = {count:12}]\n"));
    // HdrHistogram rounds 2 x 10^digits up to a power of two.
    let sub_buckets = (2 * 10_u64.pow(nanoseconds.sigfig().into())).next_power_of_two();
    let buckets = nanoseconds.buckets();
    text.push_str(&format!("#[Buckets = {buckets:12}, SubBuckets     = {sub_buckets:12}]\n"));
}

#[expect(clippy::cast_precision_loss, reason = "only displayed, to a thousandth")]
fn to_ms(ns: u64) -> f64 {
    ns as f64 / NS_PER_MS
}

#[cfg(test)]
mod tests {
    use super::*;
    use hdrhistogram::serialization::interval_log::{IntervalLogIterator, LogEntry};

    const SIGNIFICANT_DIGITS: u8 = 3;

    struct Row {
        value_ms: f64,
        percentile: f64,
        total: u64,
        /// The column `1/(1-Percentile)`.
        inverse: Option<f64>,
    }

    /// Splits a `.hgrm` file into its rows and its comment lines.
    fn parse(text: &str) -> (Vec<Row>, Vec<&str>) {
        let mut lines = text.lines();
        assert_eq!(lines.next(), Some("       Value     Percentile TotalCount 1/(1-Percentile)"));
        assert_eq!(lines.next(), Some(""));
        let (comments, rows): (Vec<_>, Vec<_>) = lines.partition(|line| line.starts_with('#'));
        let rows = rows.into_iter().map(|line| {
            let fields: Vec<&str> = line.split_whitespace().collect();
            assert!((3..=4).contains(&fields.len()), "{line}");
            Row {
                value_ms: fields[0].parse().unwrap(),
                percentile: fields[1].parse().unwrap(),
                total: fields[2].parse().unwrap(),
                inverse: fields.get(3).map(|field| field.parse().unwrap()),
            }
        });
        (rows.collect(), comments)
    }

    #[test]
    fn the_text_parses_back_to_what_was_recorded() {
        let mut histogram = Histogram::<u64>::new(SIGNIFICANT_DIGITS).unwrap();
        // One sample at each microsecond up to 10 ms.
        for value in 1..=10_000_u64 {
            histogram.record(value * 1_000).unwrap();
        }
        let text = percentile_distribution(&histogram);
        let (rows, comments) = parse(&text);
        assert!(rows.len() > 40, "{} rows", rows.len());
        for pair in rows.windows(2) {
            assert!(pair[0].value_ms <= pair[1].value_ms && pair[0].total <= pair[1].total);
            assert!(pair[0].percentile < pair[1].percentile);
        }
        for row in &rows {
            let value_ns = (row.value_ms * NS_PER_MS).round() as u64;
            // The printed value is rounded to a microsecond, so allow for that much error.
            let counted = histogram.count_between(0, value_ns.saturating_sub(1_000));
            assert!(counted <= row.total && row.total <= histogram.len(), "at {} ms", row.value_ms);
            if let Some(inverse) = row.inverse {
                let expected = 1.0 / (1.0 - row.percentile);
                assert!((inverse - expected).abs() <= 0.01 + expected * 1e-6, "{inverse} for {expected}");
            }
        }
        let last = rows.last().unwrap();
        assert_eq!((last.total, last.inverse), (10_000, None));
        assert_eq!(format!("{:.3}", last.percentile), "1.000");
        assert_eq!(comments.len(), 3);
        assert!(comments[1].ends_with("Total count    =        10000]"), "{}", comments[1]);
        assert!(comments[2].ends_with("SubBuckets     =         2048]"), "{}", comments[2]);
    }

    #[test]
    fn a_log_reads_back_to_what_was_recorded() {
        let mut histogram = Histogram::<u64>::new(SIGNIFICANT_DIGITS).unwrap();
        // 40 samples of 7 ms, over 6.5 s of simulated time.
        histogram.record_n(7_000_000, 40).unwrap();
        let series = [NamedHistogram { name: "end to,end".to_owned(), histogram: &histogram }];
        let text = interval_log(&histogram, &series, 6_500_000_000);
        let entry = IntervalLogIterator::new(text.as_bytes()).next().unwrap();
        let Ok(LogEntry::Interval(interval)) = entry else { panic!("{text}") };
        assert_eq!(
            (interval.tag().unwrap().as_str(), interval.duration()),
            ("end-to-end", Duration::from_millis(6_500))
        );
        let last = IntervalLogIterator::new(text.as_bytes()).last().unwrap();
        assert!(matches!(last, Ok(LogEntry::Interval(all)) if all.tag().is_none()), "{text}");
        assert!((interval.max() - 7.0).abs() < 0.01, "{text}");
    }

    #[test]
    fn an_empty_histogram_has_no_rows() {
        let text = percentile_distribution(&Histogram::<u64>::new(SIGNIFICANT_DIGITS).unwrap());
        let (rows, comments) = parse(&text);
        assert_eq!((rows.len(), comments.len()), (0, 3));
        assert!(!text.contains("NaN"), "{text}");
    }
}
