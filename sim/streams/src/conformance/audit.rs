//! Carries the results of comparisons with reference models from the nodes' tasks to the checkers.
//!
//! A run has one [`Audit`]. Each reference model holds an [`Auditor`], through which it compares the engine's
//! results with its own. The audit counts the comparisons, and queues the first mismatch of each component
//! until the checkers take it.

use crate::coverage::CoveragePoint;
use groundhog_core::invariants::{InvariantKind, InvariantSelection};
use groundhog_core::units::NodeId;
use groundhog_core::words::plain;
use groundhog_core::world::panics::last_panic;
use std::fmt::{Arguments, Debug};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};

/// A component that has a reference model.
#[derive(Clone, Copy, Debug)]
pub enum Component {
    /// The choice of the lane that sends a connection's next frame.
    Scheduler,
    /// The tables that let a frame refer to a delegation that was sent earlier.
    References,
    /// The reassembly of a message from its chunks.
    Reassembly,
    /// The rejection of malformed frames, chunks and mail.
    Framing,
    /// The application that has its own replay protection.
    Namespace,
    /// The carriers that store mail.
    RelayInbox,
    /// The checks of signatures and lifetimes.
    Verification,
    /// The signed evidence of forks.
    Evidence,
    /// The submission of a lane's frames for admission, which must not wait for the disk.
    Pipeline,
    /// A node's passes over its relay inbox.
    MailDrain,
    /// The engine's default configuration and fixed limits.
    Defaults,
}

impl Component {
    /// The id of the invariant that its mismatches violate.
    pub const fn invariant(self) -> &'static str {
        INVARIANTS[self as usize]
    }
}

/// In the order of [`Component`].
const INVARIANTS: [&str; 11] = [
    "links/scheduler",
    "links/reference-tables",
    "links/reassembly",
    "links/framing",
    "streams/namespace-window",
    "streams/relay-inbox",
    "streams/verification",
    "streams/fork-evidence",
    "links/pipeline",
    "streams/mail-drain",
    "streams/defaults",
];

/// The comparisons of one component, over all nodes.
#[derive(Debug)]
struct Tally {
    invariant: &'static str,
    is_selected: bool,
    comparisons: AtomicU64,
    /// Whether a mismatch has been queued. Only the first one is.
    has_diverged: AtomicBool,
}

/// A result for the checker of one invariant.
#[derive(Debug)]
pub enum AuditResult {
    /// A component differs from its reference model.
    Mismatch { invariant: &'static str, node: NodeId, description: String },
    /// The number of comparisons in the whole run.
    Compared { invariant: &'static str, count: u64 },
    /// A reference model has reached a coverage point.
    Reached { invariant: &'static str, point: CoveragePoint },
}

/// The comparisons of one run.
#[derive(Debug)]
pub struct Audit {
    tallies: [Tally; INVARIANTS.len()],
    /// The mismatches and coverage points that the checkers have not taken yet.
    unreported: Mutex<Vec<AuditResult>>,
    /// Lets the checkers poll for mismatches at every event without taking the lock.
    has_unreported: AtomicBool,
}

impl Audit {
    pub fn new(selection: &InvariantSelection) -> Arc<Self> {
        let tallies = INVARIANTS.map(|invariant| Tally {
            invariant,
            is_selected: selection.takes(invariant, InvariantKind::Mechanism),
            comparisons: AtomicU64::new(0),
            has_diverged: AtomicBool::new(false),
        });
        Arc::new(Self { tallies, unreported: Mutex::default(), has_unreported: AtomicBool::new(false) })
    }

    pub fn auditor(self: &Arc<Self>, component: Component, node: NodeId) -> Auditor {
        Auditor { audit: Arc::clone(self), component, node }
    }

    /// Whether [`take_mismatches`](Self::take_mismatches) would return any.
    #[inline]
    pub fn has_mismatches(&self) -> bool {
        self.has_unreported.load(Relaxed)
    }

    /// Takes the mismatches and coverage points found since the previous call.
    pub fn take_mismatches(&self) -> Vec<AuditResult> {
        self.has_unreported.store(false, Relaxed);
        std::mem::take(&mut self.unreported.lock().expect("the lock is not poisoned"))
    }

    /// The number of comparisons for each invariant.
    pub fn totals(&self) -> impl Iterator<Item = AuditResult> {
        self.tallies.iter().map(|tally| AuditResult::Compared {
            invariant: tally.invariant,
            count: tally.comparisons.load(Relaxed),
        })
    }
}

/// Reports the comparisons of one component at one node.
#[derive(Clone, Debug)]
pub struct Auditor {
    audit: Arc<Audit>,
    component: Component,
    node: NodeId,
}

impl Auditor {
    /// Whether the run checks this component. Expensive predictions can be left out otherwise.
    pub fn is_selected(&self) -> bool {
        self.tally().is_selected
    }

    /// Compares the engine's value of `subject` with the model's.
    #[inline]
    pub fn compare<T: PartialEq + Debug>(&self, subject: &str, actual: T, expected: T) {
        self.compare_in_words(subject, actual, expected, |value| plain(&value));
    }

    /// Checks a condition. `mistake` is a clause that says what has happened otherwise.
    #[inline]
    pub fn require(&self, holds: bool, mistake: &str) {
        self.count_comparison();
        if !holds {
            self.report_mismatch(format_args!("{mistake}"));
        }
    }

    /// Checks that the engine has `accepted` the `subject` if and only if it `is_valid`.
    #[inline]
    pub fn require_if_valid(&self, subject: &str, accepted: bool, is_valid: bool) {
        self.count_comparison();
        if accepted != is_valid {
            let mistake =
                if accepted { "accepted, although it is invalid" } else { "refused, although it is valid" };
            self.report_mismatch(format_args!("{subject} was {mistake}"));
        }
    }

    /// Checks that the engine has `deleted` the `mail` from its carriers if and only if it `must_delete` it.
    pub fn require_deletion(&self, mail: &str, deleted: bool, must_delete: bool) {
        self.count_comparison();
        if deleted != must_delete {
            let mistake = if deleted { "deleted too early" } else { "left on its carriers" };
            self.report_mismatch(format_args!("{mail} was {mistake}"));
        }
    }

    #[inline]
    fn count_comparison(&self) {
        // Only the run's one thread uses the counter, so a load and a store can replace a slower `fetch_add`.
        let comparisons = &self.tally().comparisons;
        comparisons.store(comparisons.load(Relaxed) + 1, Relaxed);
    }

    /// Like [`compare`](Self::compare), for values that need a wording of their own.
    #[inline]
    pub fn compare_in_words<T: PartialEq>(
        &self,
        subject: &str,
        actual: T,
        expected: T,
        describe: impl Fn(T) -> String,
    ) {
        self.count_comparison();
        if actual != expected {
            let actual = describe(actual);
            let expected = describe(expected);
            self.report_mismatch(format_args!(
                "{subject} is {actual}, but the reference model expects {expected}"
            ));
        }
    }

    /// Calls engine code from the simulated world, where a panic would otherwise be blamed on the simulator.
    /// If the code panics, this reports a mismatch and returns `None`.
    #[inline]
    pub fn call<T>(&self, engine_code: impl FnOnce() -> T) -> Option<T> {
        match catch_unwind(AssertUnwindSafe(engine_code)) {
            Ok(result) => Some(result),
            // No invariant would report the panic, so it must not be swallowed.
            Err(panic) if !self.tally().is_selected => resume_unwind(panic),
            Err(_) => {
                self.report_mismatch(format_args!("the engine panicked: {}", last_panic()));
                None
            }
        }
    }

    /// Queues a mismatch. Only a component's first is kept, because later ones usually follow from it.
    #[cold]
    fn report_mismatch(&self, difference: Arguments<'_>) {
        let tally = self.tally();
        if !tally.is_selected || tally.has_diverged.swap(true, Relaxed) {
            return;
        }
        let node = self.node;
        let description = format!("at {node}, {difference}");
        self.queue(AuditResult::Mismatch { invariant: tally.invariant, node, description });
    }

    /// Counts a coverage point.
    pub fn reached(&self, point: CoveragePoint) {
        self.queue(AuditResult::Reached { invariant: self.tally().invariant, point });
    }

    fn queue(&self, result: AuditResult) {
        self.audit.unreported.lock().expect("the lock is not poisoned").push(result);
        self.audit.has_unreported.store(true, Relaxed);
    }

    fn tally(&self) -> &Tally {
        &self.audit.tallies[self.component as usize]
    }
}

/// Runs `history` with an auditor for `component`, and returns the ids of the invariants that it violates.
#[cfg(test)]
pub fn violated_by(component: Component, history: impl FnOnce(Auditor)) -> Vec<&'static str> {
    let audit = Audit::new(&InvariantSelection::All);
    history(audit.auditor(component, NodeId(0)));
    let invariant_of = |result: AuditResult| match result {
        AuditResult::Mismatch { invariant, .. } => Some(invariant),
        AuditResult::Compared { .. } | AuditResult::Reached { .. } => None,
    };
    audit.take_mismatches().into_iter().filter_map(invariant_of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_in_engine_code_is_a_violation() {
        let violated =
            violated_by(Component::Scheduler, |auditor| _ = auditor.call::<()>(|| panic!("a bug")));
        assert_eq!(violated, ["links/scheduler"]);
    }

    #[test]
    fn only_the_first_difference_of_a_selected_invariant_is_reported() {
        for (selection, reported) in [(InvariantSelection::All, 1), (InvariantSelection::None, 0)] {
            let audit = Audit::new(&selection);
            let mut mismatches = Vec::new();
            // 0 matches the expected value, and 1 and 2 both differ from it.
            for actual in 0..3 {
                audit.auditor(Component::Framing, NodeId(0)).compare("a number", actual, 0);
                mismatches.extend(audit.take_mismatches());
            }
            assert_eq!(mismatches.len(), reported);
        }
    }
}
