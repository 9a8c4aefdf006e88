//! Detects overload from the backlog, the number of messages in progress. It compares the lowest backlog of
//! each quarter of the measured time.

/// To count as overload, the lowest backlog of each quarter of the measured time must exceed that of the
/// previous quarter by at least this number of messages.
const MIN_BACKLOG_RISE: f64 = 2.0;
/// The rise must also be at least this fraction of the lowest backlog in the second quarter.
const MIN_BACKLOG_RISE_SHARE: f64 = 0.05;

/// Whether the lowest backlog rose by more than its noise in each quarter. The first quarter is left out,
/// because the backlog of a healthy system also builds up at first.
pub(super) fn keeps_rising(lowest_by_quarter: [f64; 4]) -> bool {
    let troughs = &lowest_by_quarter[1..];
    // A random queue length fluctuates by about its square root.
    let noise = MIN_BACKLOG_RISE.max(troughs[0] * MIN_BACKLOG_RISE_SHARE).max(troughs[0].sqrt());
    troughs.windows(2).all(|pair| pair[1] - pair[0] >= noise)
}
