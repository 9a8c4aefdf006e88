//! Builds the [`Explanation`] of a violation from the record of what faults did.

use super::effects::{ClockSpan, Effect, Explanation};
use super::view::View;
use crate::plan::Death;
use crate::units::{MessageId, NodeId, SimTime};
use crate::words::{count, time};

/// An explanation lists only this many of the latest effects on files.
const MAX_EFFECTS: usize = 4;

/// What a violation at a node is about, and which parts of the record concern it.
pub(crate) struct ViolationSubject {
    pub node: NodeId,
    name: String,
    effects: Vec<(SimTime, String)>,
    crash_since: Option<SimTime>,
    clocks_since: Option<SimTime>,
}

impl ViolationSubject {
    pub const fn new(node: NodeId, name: String) -> Self {
        Self { node, name, effects: Vec::new(), crash_since: None, clocks_since: None }
    }

    pub fn message(node: NodeId, message: MessageId) -> Self {
        Self::new(node, format!("message {message} at {node}"))
    }

    /// Adds effects on one file, which the sentences refer to as `file`.
    pub fn with_file<'e>(mut self, file: &str, effects: impl IntoIterator<Item = &'e Effect>) -> Self {
        self.effects.extend(effects.into_iter().map(|effect| (effect.at, effect.describe(file))));
        self
    }

    /// Adds effects on any files, which the sentences refer to by their paths.
    pub fn with_paths<'e>(self, effects: impl IntoIterator<Item = &'e Effect>) -> Self {
        effects.into_iter().fold(self, |subject, effect| subject.with_file(effect.path.as_str(), [effect]))
    }

    /// Adds something that an attacker did.
    pub fn with_attack(mut self, at: SimTime, sentence: String) -> Self {
        self.effects.push((at, sentence));
        self
    }

    /// Adds the node's latest crash, unless it was before `since`.
    pub const fn with_crash(mut self, since: SimTime) -> Self {
        self.crash_since = Some(since);
        self
    }

    /// Adds the errors of the node's clocks from `since` on.
    pub const fn with_clocks(mut self, since: SimTime) -> Self {
        self.clocks_since = Some(since);
        self
    }

    pub fn explain(self, view: &dyn View, now: SimTime) -> Explanation {
        let Self { node, name, mut effects, crash_since, clocks_since } = self;
        effects.sort_by_key(|(at, _)| *at);
        effects.dedup();
        effects.drain(..effects.len().saturating_sub(MAX_EFFECTS));
        if let Some((at, death)) = view.last_crash(node)
            && crash_since.is_some_and(|since| since <= at)
        {
            let crash = match death {
                Death::Process => format!("the process of {node} crashed (t={at})"),
                Death::Power => format!("{node} lost power (t={at})"),
            };
            effects.insert(effects.partition_point(|(earlier, _)| *earlier < at), (at, crash));
        }
        let mut sentences: Vec<String> = effects.into_iter().map(|(_, sentence)| sentence).collect();
        let clocks = clocks_since.and_then(|since| describe_clocks(node, view.clock_span(node, since, now)));
        sentences.extend(clocks.clone());
        Explanation { clocks, ..Explanation::new(name, sentences) }
    }
}

fn describe_clocks(node: NodeId, span: ClockSpan) -> Option<String> {
    let errors = [
        (span.ahead_ms, format!("up to {} ms ahead", count(span.ahead_ms))),
        (span.behind_ms, format!("up to {} ms behind", count(span.behind_ms))),
        (span.fast_ppm, format!("up to {} ppm fast", count(span.fast_ppm))),
        (span.slow_ppm, format!("up to {} ppm slow", count(span.slow_ppm))),
        (span.paused_ns, format!("paused for {}", time(span.paused_ns / 1_000))),
    ];
    let errors: Vec<String> =
        errors.into_iter().filter(|(size, _)| *size > 0).map(|(_, text)| text).collect();
    (!errors.is_empty()).then(|| format!("the clock of {node} was {}", errors.join(", ")))
}
