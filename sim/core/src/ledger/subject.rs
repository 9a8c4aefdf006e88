//! Builds the [`Explanation`] of a violation from what faults really did.
//!
//! An invariant names what the violation is about in a [`ViolationSubject`], and adds the effects on files,
//! the crash and the clock errors that could be relevant. Reports print the resulting sentences as the
//! `cause`.

use super::effects::{ClockSpan, Effect, Explanation};
use super::view::View;
use crate::plan::Death;
use crate::sorted::SharedSort;
use crate::units::{MessageId, NodeId, SimTime};
use crate::words::{count, time};

/// An explanation lists only this many of the latest effects on files.
const MAX_EFFECTS: usize = 4;

/// A sentence about an effect, and the time at which the effect happened.
#[derive(PartialEq, Clone)]
struct TimedSentence {
    at: SimTime,
    text: String,
}

/// What a violation at a node is about, and which effects of faults concern it.
#[derive(Clone)]
pub struct ViolationSubject {
    pub node: NodeId,
    /// A noun phrase, such as `message 3#0 at node 1`.
    name: String,
    effects: Vec<TimedSentence>,
    /// If set, the explanation mentions the latest crash from this time on.
    crash_since: Option<SimTime>,
    /// If set, the explanation mentions clock errors from this time on.
    clocks_since: Option<SimTime>,
}

impl ViolationSubject {
    pub const fn new(node: NodeId, name: String) -> Self {
        Self { node, name, effects: Vec::new(), crash_since: None, clocks_since: None }
    }

    /// The subject of a violation about one message at `node`.
    pub fn message(node: NodeId, message: MessageId) -> Self {
        Self::new(node, format!("message {message} at {node}"))
    }

    /// Adds effects on one file, which the sentences refer to as `file`.
    pub fn with_file<'e>(mut self, file: &str, effects: impl IntoIterator<Item = &'e Effect>) -> Self {
        let describe = |effect: &Effect| TimedSentence { at: effect.at, text: effect.describe(file) };
        self.effects.extend(effects.into_iter().map(describe));
        self
    }

    /// Adds effects on any files, which the sentences refer to by their paths.
    pub fn with_paths<'e>(self, effects: impl IntoIterator<Item = &'e Effect>) -> Self {
        effects.into_iter().fold(self, |subject, effect| subject.with_file(effect.path.as_str(), [effect]))
    }

    /// Adds something that an attacker did.
    pub fn with_attack(mut self, at: SimTime, sentence: String) -> Self {
        self.effects.push(TimedSentence { at, text: sentence });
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

    /// Lists the latest effects and the crash in order of time, and then the clock errors.
    pub fn explain(self, view: &dyn View, now: SimTime) -> Explanation {
        let Self { node, name, mut effects, crash_since, clocks_since } = self;
        keep_latest(&mut effects);
        if let Some((at, death)) = view.last_crash(node)
            && crash_since.is_some_and(|since| since <= at)
        {
            let position = effects.partition_point(|effect| effect.at < at);
            effects.insert(position, TimedSentence { at, text: describe_crash(node, at, death) });
        }
        let mut sentences: Vec<String> = effects.into_iter().map(|effect| effect.text).collect();
        let clocks = clocks_since.and_then(|since| describe_clocks(node, view.clock_span(node, since, now)));
        if let Some(sentence) = &clocks {
            sentences.push(sentence.clone());
        }
        Explanation { clocks, ..Explanation::new(name, sentences) }
    }
}

/// Sorts effects by time, and keeps the latest `MAX_EFFECTS` after removing consecutive duplicates.
fn keep_latest(effects: &mut Vec<TimedSentence>) {
    effects.order_by_key(|effect| effect.at);
    effects.dedup();
    let excess = effects.len().saturating_sub(MAX_EFFECTS);
    effects.drain(..excess);
}

fn describe_crash(node: NodeId, at: SimTime, death: Death) -> String {
    match death {
        Death::Process => format!("the process of {node} crashed (t={at})"),
        Death::Power => format!("{node} lost power (t={at})"),
    }
}

/// A sentence that lists the errors of a node's clocks, or `None` if there were none.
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
    if errors.is_empty() {
        return None;
    }
    Some(format!("the clock of {node} was {}", errors.join(", ")))
}
