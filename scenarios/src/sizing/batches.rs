//! Splits the measured time of a large run into *batches*, which serve as separate samples of its refusals and
//! losses. One such run then shows its own spread.

use groundhog_sim::figures::Shape;
use groundhog_sim::outcome::Outcome;

/// The number of batches in a run that is split.
pub const BATCHES: usize = 4;

/// The fewest messages in a batch.
const MIN_MESSAGES: u64 = 2_000;

/// The warm-up is the time in which the system forgets its earlier state. Batches are nearly independent only if
/// they are this many times longer.
const MIN_WARMUPS: u64 = 2;

/// The measured time, in warm-ups, with which a run has batches even if its arrivals are uneven.
pub const WARMUPS_FOR_BATCHES: u64 = BATCHES as u64 * MIN_WARMUPS + 1;

/// The messages that were offered in one batch, by their final outcome.
#[derive(Clone, Copy, Debug, Default)]
pub struct Batch {
    offered: u64,
    refused: u64,
    undelivered: u64,
}

impl Batch {
    /// The value of a metric in percent, if a batch has it.
    pub fn percent(self, metric: &str) -> Option<f64> {
        let count = match metric {
            "refused" | "refused-messages" => self.refused,
            "undelivered" => self.undelivered,
            "delivered" => self.offered.saturating_sub(self.undelivered),
            _ => return None,
        };
        Some(100.0 * count as f64 / self.offered.max(1) as f64)
    }
}

/// The batches of a run with steady traffic. `None` if the run is too small, or has no time series.
pub fn split(outcome: &Outcome) -> Option<[Batch; BATCHES]> {
    let measurements = outcome.readings();
    let Shape::Rates(series) = &measurements.series.throughput?.shape else { return None };
    let offered = series.get("offered")?;
    let measured = measurements.throughput?.offered;
    let warmup = offered.iter().sum::<u64>().checked_sub(measured)?;
    // A batch lasts in proportion to its messages. Without a warm-up, the system's memory is unknown.
    let per_batch = measured / BATCHES as u64;
    if warmup == 0 || per_batch < MIN_MESSAGES.max(MIN_WARMUPS * warmup) {
        return None;
    }
    let count =
        |name, slice: usize| series.get(name).and_then(|counts| counts.get(slice)).copied().unwrap_or(0);
    let mut batches = [Batch::default(); BATCHES];
    let mut offered_before: u64 = 0;
    for (slice, offered) in offered.iter().enumerate() {
        if let Some(measured_before) = offered_before.checked_sub(warmup) {
            let batch = &mut batches[((measured_before / per_batch) as usize).min(BATCHES - 1)];
            batch.offered += offered;
            batch.refused += count("refused", slice);
            batch.undelivered +=
                count("refused", slice) + count("lost", slice) + count("in flight at the end", slice);
        }
        offered_before += offered;
    }
    // Wide slices can leave the batches uneven.
    batches.iter().all(|batch| batch.offered >= per_batch / 2).then_some(batches)
}
