//! Runs one sequence of steps against a fresh filter, and compares each answer with the reference model.

use crate::promise::Promise;
use crate::reference::{Expected, Reason, Reference};
use crate::{Filter, Item};
use std::any::Any;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

/// Creates a fresh filter for each sequence.
pub(crate) type MakeFilter<'m, 'f> = dyn Fn() -> Box<dyn Filter + 'f> + 'm;

/// One step of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Passes an item from the sender with this index to the filter.
    Offer {
        sender: u32,
        item: Item,
    },
    Restart,
}

/// A step that has run, and the answer that the reference model required.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ExecutedStep {
    pub step: Step,
    pub expected: Expected,
}

/// A wrong answer and the steps that led to it.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub steps: Vec<ExecutedStep>,
    pub violation: Violation,
}

/// What was wrong with the last answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Violation {
    /// The filter accepted an item that it had to refuse for this reason.
    Accepted(Reason),
    /// The filter refused a new item that it had to accept.
    RefusedNew,
    /// The filter panicked with this message.
    Panicked(String),
}

impl Violation {
    /// Whether two failures are of the same kind. Panic messages are ignored because they may contain
    /// numbers.
    pub(crate) fn is_same_kind(&self, other: &Self) -> bool {
        self == other || matches!((self, other), (Self::Panicked(_), Self::Panicked(_)))
    }
}

/// Runs the steps until an answer is wrong, and returns the steps that ran. The `promise` states the filter's
/// guarantees. An item is skipped if the promise does not allow it to arrive at that point.
pub(crate) fn run(
    promise: &Promise,
    make: &MakeFilter<'_, '_>,
    steps: &[Step],
) -> Result<Vec<ExecutedStep>, Failure> {
    let mut executed = Vec::with_capacity(steps.len());
    let outcome =
        panic::catch_unwind(AssertUnwindSafe(|| first_violation(promise, make, steps, &mut executed)));
    let violation = match outcome {
        Ok(violation) => violation,
        Err(payload) => Some(Violation::Panicked(panic_message(&*payload).to_owned())),
    };
    match violation {
        Some(violation) => Err(Failure { steps: executed, violation }),
        None => Ok(executed),
    }
}

fn panic_message(payload: &(dyn Any + Send)) -> &str {
    match payload.downcast_ref::<String>() {
        Some(message) => message.as_str(),
        None => payload.downcast_ref::<&str>().copied().unwrap_or("no message"),
    }
}

/// Runs the steps and returns the first wrong answer. Appends each step to `executed` before it runs, so that
/// `executed` is complete even if the filter panics.
fn first_violation(
    promise: &Promise,
    make: &MakeFilter<'_, '_>,
    steps: &[Step],
    executed: &mut Vec<ExecutedStep>,
) -> Option<Violation> {
    let mut reference = Reference::new(promise, steps.len());
    let mut filter = make();
    for step in steps {
        match step {
            Step::Offer { sender, item } if reference.may_arrive(*sender, item) => {
                let expected = reference.expected(*sender, item);
                executed.push(ExecutedStep { step: *step, expected });
                let accepted = filter.accepts_from(*sender, item);
                match expected {
                    Expected::Accepted if !accepted => return Some(Violation::RefusedNew),
                    Expected::Refused(reason) if accepted => return Some(Violation::Accepted(reason)),
                    _ => reference.record(*sender, item, accepted),
                }
            }
            Step::Offer { .. } => {}
            Step::Restart => {
                executed.push(ExecutedStep { step: *step, expected: Expected::Either });
                filter.restart();
                reference.restart();
            }
        }
    }
    None
}

thread_local!(static SUPPRESS_PANICS: Cell<bool> = const { Cell::new(false) });

/// Runs `work` without printing the panics of this thread, because shrinking may trigger hundreds of them.
pub(crate) fn without_panic_messages<T>(work: impl FnOnce() -> T) -> T {
    static HOOK: Once = Once::new();
    // The hook is global and other tests may run in parallel, so it is installed once and reads a flag per
    // thread.
    HOOK.call_once(|| {
        let previous_hook = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            if !SUPPRESS_PANICS.with(Cell::get) {
                previous_hook(panic);
            }
        }));
    });
    SUPPRESS_PANICS.with(|suppress| suppress.set(true));
    let result = work();
    SUPPRESS_PANICS.with(|suppress| suppress.set(false));
    result
}
