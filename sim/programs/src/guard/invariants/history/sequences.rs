//! Tracks the sequences that one receiver has seen from one counter of a sender, so that the invariants can
//! decide whether the guard was right to refuse a message.
//!
//! A sequence is *overtaken* if a higher one came first. The guard then looks it up in its Bloom filter,
//! where it can be a false positive. If enough others follow, a rotation of the filter can also raise the
//! floor above it.
//!
//! A node that upgrades from the legacy release discards the sequences that it saw before, so the highest
//! arrival is tracked for each release.

/// The sequences that one receiver has seen from one counter.
#[derive(Debug, Default)]
pub(super) struct Sequences {
    /// The highest sequence that arrived while the receiver ran the legacy release.
    highest_under_legacy: Option<u64>,
    /// The highest sequence that arrived while the receiver ran the current release.
    highest_under_current: Option<u64>,
    /// The highest sequence that arrived before the receiver's last crash. The floor may have risen to it.
    pub highest_before_boot: Option<u64>,
    /// The highest sequence that this boot has accepted.
    highest_accepted: Option<u64>,
    /// The sequences that this boot has accepted or has not decided yet. Undecided ones count because the
    /// verdicts of one batch are reported in any order. They ascend.
    maybe_accepted: Vec<u64>,
    /// One entry per addition to `maybe_accepted`: the highest sequence added up to then. The arrivals 1, 4,
    /// 2, 5 give 1, 4, 4, 5. It never decreases, so a binary search finds when a sequence was overtaken.
    running_highest: Vec<u64>,
}

impl Sequences {
    /// Records an arrival. `is_legacy` is whether the receiver runs the legacy release.
    pub fn record_arrival(&mut self, sequence: u64, is_legacy: bool) {
        if let Err(index) = self.maybe_accepted.binary_search(&sequence) {
            self.maybe_accepted.insert(index, sequence);
            let highest = self.running_highest.last().copied().unwrap_or(0);
            self.running_highest.push(highest.max(sequence));
        }
        let highest_arrived =
            if is_legacy { &mut self.highest_under_legacy } else { &mut self.highest_under_current };
        *highest_arrived = (*highest_arrived).max(Some(sequence));
    }

    pub fn record_accepted(&mut self, sequence: u64) {
        self.highest_accepted = self.highest_accepted.max(Some(sequence));
    }

    /// Records that every copy of `sequence` that has reached this boot was refused.
    pub fn record_all_copies_refused(&mut self, sequence: u64) {
        if let Ok(index) = self.maybe_accepted.binary_search(&sequence) {
            self.maybe_accepted.remove(index);
        }
    }

    pub fn record_crash(&mut self) {
        self.highest_before_boot = self.highest_under_legacy.max(self.highest_under_current);
        self.highest_accepted = None;
        self.maybe_accepted.clear();
        self.running_highest.clear();
    }

    /// The highest sequence that arrived while the receiver ran the legacy release, or the current one.
    pub fn highest_arrived(&self, is_legacy: bool) -> Option<u64> {
        if is_legacy { self.highest_under_legacy } else { self.highest_under_current }
    }

    /// The part of `running_highest` from the first arrival of `sequence` or a higher one.
    fn running_highest_from(&self, sequence: u64) -> &[u64] {
        let start = self.running_highest.partition_point(|highest| *highest < sequence);
        &self.running_highest[start..]
    }

    /// Whether a higher sequence has been accepted, or arrived earlier and has no verdict yet.
    pub fn is_overtaken(&self, sequence: u64) -> bool {
        let is_higher_accepted = self.highest_accepted > Some(sequence);
        // A higher arrival that was refused has left `maybe_accepted`, and overtakes nothing.
        let may_overtake =
            |highest: &u64| *highest > sequence && self.maybe_accepted.binary_search(highest).is_ok();
        is_higher_accepted || self.running_highest_from(sequence).iter().any(may_overtake)
    }

    /// The number of sequences that this boot may have accepted since `sequence` was overtaken. A rotation
    /// can explain a refusal only if this reaches the capacity of the filter.
    ///
    /// Both lengths are upper bounds, so the lower one applies: `running_highest` still counts refused
    /// sequences, and `maybe_accepted` also holds earlier arrivals.
    pub fn count_since_overtaken(&self, sequence: u64) -> usize {
        self.running_highest_from(sequence).len().min(self.maybe_accepted.len())
    }
}
