//! How well a measured number is known: exactly, within a range, or only as a lower bound.

/// Probes are accurate to a twentieth of a recovery, or to a few latencies of a message if that is more.
const NARROW_DIVISOR: u64 = 20;
const NARROW_NS: u64 = 10_000_000;

/// The range in which the longest recovery of one or more runs has ended: after the last message that failed, and by
/// the next that was served.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TimeRange {
    pub at_least_ns: u64,
    /// The top, unless the time is a lower bound.
    pub at_most_ns: u64,
    /// Whether probes have found the time to be longer than the workload showed.
    pub is_probed: bool,
    /// Whether a sender was still not served when its probes ended.
    pub is_never_served: bool,
}

impl TimeRange {
    /// A range that no probe has changed.
    pub fn between(at_least_ns: u64, at_most_ns: u64) -> Self {
        Self { at_least_ns, at_most_ns: at_most_ns.max(at_least_ns), ..Self::default() }
    }

    /// Whether its ends differ by more than the error of probes, so that no single number can stand for it.
    pub fn is_wide(&self) -> bool {
        self.at_most_ns.saturating_sub(self.at_least_ns) > NARROW_NS.max(self.at_most_ns / NARROW_DIVISOR)
    }
}

/// The [`TimeRange`]s of one or more runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RangeTotal {
    pub at_least_ns: u64,
    pub at_most_ns: u64,
    pub probed_runs: u64,
    pub never_served_runs: u64,
}

impl From<TimeRange> for RangeTotal {
    fn from(TimeRange { at_least_ns, at_most_ns, is_probed, is_never_served }: TimeRange) -> Self {
        Self {
            at_least_ns,
            at_most_ns,
            probed_runs: is_probed.into(),
            never_served_runs: is_never_served.into(),
        }
    }
}

impl RangeTotal {
    pub fn add(&mut self, other: Self) {
        self.at_least_ns = self.at_least_ns.max(other.at_least_ns);
        self.at_most_ns = self.at_most_ns.max(other.at_most_ns);
        self.probed_runs += other.probed_runs;
        self.never_served_runs += other.never_served_runs;
    }

    pub const fn range(&self) -> TimeRange {
        TimeRange {
            at_least_ns: self.at_least_ns,
            at_most_ns: self.at_most_ns,
            is_probed: self.probed_runs > 0,
            is_never_served: self.never_served_runs > 0,
        }
    }
}

/// A measured number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Estimate {
    pub value: u64,
    /// Only runs that probe their recoveries have one.
    pub range: Option<TimeRange>,
    /// Whether a run did not see its end.
    pub is_lower_bound: bool,
}

impl Estimate {
    pub const fn new(value: u64, range: Option<TimeRange>, is_lower_bound: bool) -> Self {
        Self { value, range, is_lower_bound }
    }

    pub(crate) fn full_range(&self) -> TimeRange {
        self.range.unwrap_or(TimeRange::between(self.value, self.value))
    }

    /// The least and the most that it can be. A narrow range counts as exact, and a lower bound has no top.
    pub fn bounds(&self) -> (u64, Option<u64>) {
        let range =
            self.range.filter(TimeRange::is_wide).unwrap_or(TimeRange::between(self.value, self.value));
        (range.at_least_ns, (!self.is_lower_bound).then_some(range.at_most_ns))
    }

    pub fn is_exact(&self) -> bool {
        self.bounds() == (self.value, Some(self.value))
    }

    /// Words such as `3 s`, `1 s to 3 s` or `over 3 s`.
    pub fn describe(&self, format: impl Fn(u64) -> String) -> String {
        match self.bounds() {
            (0, None) => "not seen".to_owned(),
            (least, None) => format!("over {}", format(least)),
            (least, Some(most)) if least == most => format(most),
            (0, Some(most)) => format!("up to {}", format(most)),
            (least, Some(most)) => format!("{} to {}", format(least), format(most)),
        }
    }
}
