//! `streams/counters`: a node's counters agree with the results that it returned for admissions, reservations
//! and takes.
//!
//! The counters are read when the node crashes, when all faults have ended, and at the end of the run. Each
//! must be at least the number of such results in this boot, and may exceed it only by the calls that are
//! pending or were cancelled. Pending reservations are not observed, so the counters that they affect have
//! only a lower bound.
//!
//! The check is skipped if the node crashes while its engine holds the lock that protects the counters.

use super::available::{CAPACITY, FORGOTTEN, SPENT, UNAVAILABLE};
use super::prelude::*;
use super::stall_ends::CUSTODY_FULL;
use groundhog_engine::streams::Counters as EngineCounters;

/// The engine's reason for a reservation whose sequences would wrap.
pub(super) const EXHAUSTED: &str = "sequence-exhausted";

/// The engine's reason for a take of mail that is not in custody.
pub(super) const NOT_IN_CUSTODY: &str = "not-in-custody";

/// The engine's reason for a call whose batch failed.
const FAILED: &str = "persistence";

/// The allowed excess of a counter that has only a lower bound.
const UNBOUNDED: u64 = u64::MAX;

/// One counter, and the range in which it must be.
struct Comparison {
    name: &'static str,
    /// Only the quota's counters are kept per class.
    class: Option<Class>,
    /// The value of the engine's counter.
    counted: u64,
    /// The number of such results that were returned.
    returned: u64,
    allowed_excess: u64,
}

impl Comparison {
    const fn is_mismatch(&self) -> bool {
        self.counted < self.returned || self.counted > self.returned.saturating_add(self.allowed_excess)
    }
}

/// The calls and results observed at one node in its current boot.
#[derive(Default)]
pub struct Node {
    /// How often each verdict or refusal was returned. Only admissions have a class.
    returned: FxHashMap<(&'static str, Option<Class>), u64>,
    /// The number of admissions requested.
    arrived: u64,
    /// The number of admissions answered.
    answered: u64,
    /// The mail that is being taken. A node takes one at a time.
    taking: Option<TransactionNumber>,
    cancelled_takes: u64,
    /// Whether a mismatch has been reported. Each boot reports at most one.
    is_reported: bool,
}

impl Node {
    fn count_result(&mut self, result: &'static str, class: Option<Class>) {
        *self.returned.entry((result, class)).or_default() += 1;
    }

    /// Counts the result of a take. `NotTaken` also occurs without a take, for example for invalid mail, and
    /// is then ignored.
    fn count_mail_step(&mut self, mail: TransactionNumber, step: MailStep) {
        if step == MailStep::Taking {
            self.taking = Some(mail);
        }
        if self.taking != Some(mail) {
            return;
        }
        match step {
            MailStep::Taken => self.count_result("taken", None),
            MailStep::NotTaken { reason: reason @ (NOT_IN_CUSTODY | FAILED) } => {
                self.count_result(reason, None)
            }
            MailStep::TAKE_CANCELLED => self.cancelled_takes += 1,
            // The take has ended, but no counter records this reason.
            MailStep::NotTaken { .. } => {}
            // Any other step leaves the take in progress.
            _ => return,
        }
        self.taking = None;
    }

    /// The number of admissions without a result. The engine may already have counted them.
    const fn pending_admissions(&self) -> u64 {
        self.arrived - self.answered
    }

    fn times_returned(&self, result: &'static str, class: Option<Class>) -> u64 {
        self.returned.get(&(result, class)).copied().unwrap_or(0)
    }

    /// Describes the first wrong counter, as the rest of a sentence that starts with the node's name.
    fn first_mismatch(&self, counters: &EngineCounters) -> Option<String> {
        let mismatch =
            self.node_counter_mismatch(counters).or_else(|| self.quota_counter_mismatch(counters))?;
        let Comparison { name, class, counted, returned, .. } = mismatch;
        let pending = self.pending_admissions();
        let name = class.map_or_else(|| name.to_owned(), |class| format!("{name} of {class}"));
        Some(format!(
            "counts {counted} for {name}, but returned {returned} such results, and at most {pending} admissions have no result yet"
        ))
    }

    /// The first wrong counter among those that are kept for all classes together.
    fn node_counter_mismatch(&self, counters: &EngineCounters) -> Option<Comparison> {
        let pending = self.pending_admissions();
        let pending_takes = u64::from(self.taking.is_some()) + self.cancelled_takes;
        // Only the results of admissions are kept per class. Those of reservations and takes have no class,
        // and neither has a failed batch.
        let classless = |result| self.times_returned(result, None);
        let admissions = |result| {
            Class::ALL.into_iter().map(|class| self.times_returned(result, Some(class))).sum::<u64>()
        };
        let unavailable = admissions(UNAVAILABLE) + classless(UNAVAILABLE);
        let EngineCounters { stream_capacity_exceeded: table_full, custody, .. } = counters;
        // Each row has a counter's name, its value, the number of returned results, and the allowed excess.
        let rows = [
            ("replay", counters.replay, admissions("replay"), pending),
            ("fork", counters.fork, admissions("fork"), pending),
            ("stale", counters.stale, admissions("stale"), pending),
            ("spent", counters.spent, admissions(SPENT) + admissions(FORGOTTEN), pending),
            ("unavailable-stream", counters.unavailable_stream, unavailable, UNBOUNDED),
            ("stream-capacity-exceeded", table_full.of_receivers(), admissions(CAPACITY), pending),
            ("sender-table-full", table_full.sender_table, classless(CAPACITY), UNBOUNDED),
            ("sequence-exhausted", counters.sequence_exhausted, classless(EXHAUSTED), UNBOUNDED),
            ("redelivered", custody.redelivered, admissions("redelivered"), pending),
            ("relay-custody-full", custody.refused_full, admissions(CUSTODY_FULL), pending),
            ("taken", custody.taken, classless("taken"), pending_takes),
            ("not-in-custody", custody.not_in_custody, classless(NOT_IN_CUSTODY), pending_takes),
            // One failed batch can fail many calls, so they prove only one failure.
            ("persistence-failure", counters.persistence_failure, classless(FAILED).min(1), UNBOUNDED),
        ];
        let mut comparisons = rows.into_iter().map(|(name, counted, returned, allowed_excess)| Comparison {
            name,
            class: None,
            counted,
            returned,
            allowed_excess,
        });
        comparisons.find(Comparison::is_mismatch)
    }

    /// The first wrong counter among those of the quota, which are kept per class.
    fn quota_counter_mismatch(&self, counters: &EngineCounters) -> Option<Comparison> {
        let quota = &counters.quota;
        let quota_counters = [
            ("message-rate-exhausted", quota.message_rate_exhausted),
            ("byte-rate-exhausted", quota.byte_rate_exhausted),
            ("quota-table-capacity-exhausted", quota.table_capacity_exhausted),
            // Despite its name, this counter counts only a clock that went backwards.
            ("quota-clock-regressed", quota.arithmetic_failure),
        ];
        for (name, counts_by_class) in quota_counters {
            for (class, counted) in Class::ALL.into_iter().zip(counts_by_class) {
                let class = Some(class);
                let returned = self.times_returned(name, class);
                let comparison =
                    Comparison { name, class, counted, returned, allowed_excess: self.pending_admissions() };
                if comparison.is_mismatch() {
                    return Some(comparison);
                }
            }
        }
        None
    }
}

/// Compares each node's counters with its observed results. `at(node)` returns a node's entry, and
/// `numbers()` lists the nodes that have one.
pub type Counters = PerNode<Node>;

impl Counters {
    fn check_node(&mut self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        let state = self.at(node);
        // This is `None` if the engine's counters cannot be read now.
        let counters =
            now.view.published_state(node).and_then(|published| published.downcast::<EngineCounters>().ok());
        findings.checked_if(counters.is_some() && !state.is_reported);
        if !state.is_reported
            && let Some(counters) = counters
            && let Some(mismatch) = state.first_mismatch(&counters)
        {
            state.is_reported = true;
            findings.did_wrong(node, mismatch);
        }
    }
}

impl Monitor for Counters {
    reads!(World { Booted Died Quiesced } Seen { Arrived Answered ReserveAnswered Mail });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::World(World::Booted { node, .. }) => *self.at(*node) = Node::default(),
            Event::World(World::Died { node, .. }) => self.check_node(*node, now, findings),
            // All faults have ended, so check every node as at the end of the run.
            Event::World(World::Quiesced) => self.end(now, findings),
            Event::Seen(Observed::Arrived { node, .. }) => self.at(*node).arrived += 1,
            Event::Seen(Observed::Answered { node, transaction, answer, .. }) => {
                let state = self.at(*node);
                let class = Some(transaction.stream.class);
                state.answered += 1;
                match answer {
                    Answer::Verdict(verdict) => state.count_result(verdict.id(), class),
                    Answer::Refused(reason) => state.count_result(reason, class),
                    // The engine has one counter of failed batches for all classes and kinds of call.
                    Answer::FailedBatch => state.count_result(FAILED, None),
                    // The engine was shutting down, and has no counter for that.
                    Answer::Unscheduled => {}
                }
            }
            Event::Seen(Observed::ReserveAnswered { node, refusal: Some(refusal), .. }) => {
                self.at(*node).count_result(refusal, None);
            }
            Event::Seen(Observed::Mail { node, step, .. }) => {
                self.at(*node).count_mail_step(now.transaction(), *step)
            }
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, findings: &mut Found) {
        for node in self.numbers() {
            self.check_node(node, now, findings);
        }
    }
}

#[cfg(test)]
#[path = "counters_tests.rs"]
mod tests;
