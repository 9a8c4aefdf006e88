//! Keeps a thinned set of the delivered messages, which the chart of latency draws as dots.
//!
//! Of the messages of one class that arrive in one slice with similar latencies, only the slowest is kept. Every
//! outlier therefore appears, however much traffic there is.

use crate::figures::Span;
use crate::sorted::SharedSort;
use crate::units::SimTime;

struct Sample {
    class: &'static str,
    delivered_at: SimTime,
    latency_ns: u64,
}

/// Latencies are similar if they agree in their two highest bits, and so differ by less than a half.
fn magnitude(latency_ns: u64) -> u64 {
    let ignored_bits = latency_ns.max(2).ilog2() - 1;
    latency_ns >> ignored_bits << ignored_bits
}

#[derive(Default)]
pub(super) struct LatencySamples {
    samples: Vec<Sample>,
    slice: usize,
    /// The index of the first sample of that slice.
    slice_start: usize,
}

impl LatencySamples {
    /// Records a delivery. `slice` must not decrease between calls.
    pub fn record(&mut self, slice: usize, class: &'static str, delivered_at: SimTime, latency_ns: u64) {
        if slice != self.slice {
            self.slice = slice;
            self.slice_start = self.samples.len();
        }
        let sample = Sample { class, delivered_at, latency_ns };
        let is_similar =
            |kept: &&mut Sample| magnitude(kept.latency_ns) == magnitude(latency_ns) && kept.class == class;
        match self.samples[self.slice_start..].iter_mut().find(is_similar) {
            Some(kept) if kept.latency_ns < latency_ns => *kept = sample,
            Some(_) => {}
            None => self.samples.push(sample),
        }
    }

    pub fn into_spans(self) -> Vec<Span> {
        let span = |Sample { class, delivered_at, latency_ns }| Span {
            label: class.to_owned(),
            from: SimTime(delivered_at.0 - latency_ns),
            until: delivered_at,
        };
        let mut spans = Vec::from_iter(self.samples.into_iter().map(span));
        spans.order_by_key(|span| span.from);
        spans
    }
}
