//! The outline that all systematic sequences share: four phases of positions. A variation adds a restart,
//! forgeries, a new epoch or waits, if the promise covers them.

use super::builder::{SequenceBuilder, round_down};
use crate::promise::{Lifetime, Promise};
use crate::run::Step;

/// The outline of a systematic sequence.
pub(super) struct Pattern {
    /// The positions to offer in each phase. If the filter is a sliding window, the phases fill it, jump, and
    /// scan it twice. If it is a log, they offer a batch, replay it, offer a second batch, and replay both.
    pub phases: [Vec<u64>; 4],
    pub variation: Variation,
    /// The index of the phase that the restart follows, if the variation is a restart.
    pub restart_after_phase: usize,
}

/// What a pattern adds to its phases.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Variation {
    Plain,
    /// The filter restarts between two phases.
    Restart,
    /// Each item is preceded by two forgeries, one far ahead and one with the same number.
    Forged,
    /// Repeats all phases in the next epoch, then the last phase in both epochs.
    Epoch,
    /// This many milliseconds pass after each phase.
    Wait(u64),
}

/// The variations that this promise covers.
pub(super) fn variations(promise: &Promise) -> Vec<Variation> {
    let mut all = vec![Variation::Plain];
    if promise.restart_keeps.is_some() {
        all.push(Variation::Restart);
    }
    if promise.forged {
        all.push(Variation::Forged);
    }
    if promise.epochs {
        all.push(Variation::Epoch);
    }
    if let Some(Lifetime { ms: lifetime_ms, unit_ms }) = promise.lifetime {
        let third_ms = round_down(lifetime_ms / 3, unit_ms);
        let half_ms = round_down(lifetime_ms / 2, unit_ms);
        // A pattern waits three times between its four phases. If each wait is just over a third of the
        // lifetime, the items of the first phase are still valid in the next two, and have expired in the
        // last. A log that they fill therefore has room again only in the last phase.
        let waits_ms =
            [unit_ms, third_ms + unit_ms, half_ms, lifetime_ms - unit_ms, lifetime_ms, lifetime_ms + unit_ms];
        all.extend(waits_ms.map(Variation::Wait));
    }
    all
}

impl Pattern {
    pub(super) fn steps(&self, promise: &Promise) -> Vec<Step> {
        let mut builder = SequenceBuilder::new(promise);
        builder.adds_forgeries = self.variation == Variation::Forged;
        for (phase, positions) in self.phases.iter().enumerate() {
            builder.offer_all(positions);
            match self.variation {
                Variation::Restart if phase == self.restart_after_phase => builder.steps.push(Step::Restart),
                Variation::Wait(ms) => builder.now_ms += ms,
                _ => {}
            }
        }
        if self.variation == Variation::Epoch {
            builder.epoch = 1;
            self.phases.iter().for_each(|positions| builder.offer_all(positions));
            let [.., last_phase] = &self.phases;
            for epoch in [0, 1] {
                builder.epoch = epoch;
                builder.offer_all(last_phase);
            }
        }
        builder.steps
    }
}
