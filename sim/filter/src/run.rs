//! Runs one sequence against a fresh filter.

use crate::promise::Promise;
use crate::reference::{Expected, Reason, Reference};
use crate::{Filter, Item};
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

/// Creates a fresh filter for each sequence.
pub(crate) type Make<'m, 'f> = dyn Fn() -> Box<dyn Filter + 'f> + 'm;

/// One step of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// A sender and its item.
    Offer(u32, Item),
    Restart,
}

/// A wrong answer and the steps that led to it, each with its expected answer.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub steps: Vec<(Step, Expected)>,
    pub wrong: Wrong,
}

/// What was wrong with the last answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Wrong {
    Accepted(Reason),
    RefusedNew,
    Panicked(String),
}

impl Wrong {
    /// Whether two failures are of the same kind. Panic messages are ignored because they may contain numbers.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self == other || matches!((self, other), (Self::Panicked(_), Self::Panicked(_)))
    }
}

/// Runs the steps until an answer is wrong, skipping items that the promise excludes. Returns the steps that ran.
pub(crate) fn run(
    promise: &Promise,
    make: &Make<'_, '_>,
    steps: &[Step],
) -> Result<Vec<(Step, Expected)>, Failure> {
    let mut done = Vec::with_capacity(steps.len());
    let ended = panic::catch_unwind(AssertUnwindSafe(|| first_wrong(promise, make, steps, &mut done)));
    let wrong = ended.unwrap_or_else(|panic| {
        let text =
            panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref().copied());
        Some(Wrong::Panicked(text.unwrap_or("no message").to_owned()))
    });
    match wrong {
        Some(wrong) => Err(Failure { steps: done, wrong }),
        None => Ok(done),
    }
}

/// Runs the steps and returns the first wrong answer. Appends each step to `done` before it runs, so that
/// `done` is complete even if the filter panics.
fn first_wrong(
    promise: &Promise,
    make: &Make<'_, '_>,
    steps: &[Step],
    done: &mut Vec<(Step, Expected)>,
) -> Option<Wrong> {
    let mut reference = Reference::new(promise, steps.len());
    let mut filter = make();
    for step in steps {
        match step {
            Step::Offer(sender, item) if reference.may_arrive(*sender, item) => {
                let expected = reference.expected(*sender, item);
                done.push((*step, expected));
                let accepted = filter.accepts_from(*sender, item);
                match expected {
                    Expected::Accepted if !accepted => return Some(Wrong::RefusedNew),
                    Expected::Refused(because) if accepted => return Some(Wrong::Accepted(because)),
                    _ => reference.record(*sender, item, accepted),
                }
            }
            Step::Offer(..) => {}
            Step::Restart => {
                done.push((*step, Expected::Either));
                filter.restart();
                reference.restart();
            }
        }
    }
    None
}

thread_local!(static QUIET: Cell<bool> = const { Cell::new(false) });

/// Suppresses panic messages on this thread, because shrinking may trigger hundreds of them.
pub(crate) fn quietly<T>(work: impl FnOnce() -> T) -> T {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous_hook = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            if !QUIET.with(Cell::get) {
                previous_hook(panic);
            }
        }));
    });
    QUIET.with(|quiet| quiet.set(true));
    let done = work();
    QUIET.with(|quiet| quiet.set(false));
    done
}
