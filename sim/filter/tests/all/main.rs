//! Tests of the checker, with common filter designs and their typical bugs. The `filters` module holds the
//! examples.

mod buggy;
mod correct;
mod filters;
mod guarantees;
mod messages;
mod shared;

use groundhog_filter::{Filter, Promise, check};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The panic message of `work`.
fn panic_message(work: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(work)).expect_err("expected a panic");
    match panic.downcast::<String>() {
        Ok(message) => *message,
        Err(panic) => panic.downcast::<&str>().unwrap().to_string(),
    }
}

/// The first line of the failure that `check` reports.
fn failure_summary<F: Filter>(promise: Promise, make: impl Fn() -> F) -> String {
    panic_message(|| check(promise, make)).lines().next().expect("a text has a first line").to_owned()
}
