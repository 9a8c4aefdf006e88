//! Tests with common filter designs and their typical bugs.

mod filters;
mod guarantees;
mod messages;
mod right;
mod shared;
mod wrong;

use groundhog_filter::{check, Filter, Promise};
use std::panic::{catch_unwind, AssertUnwindSafe};

/// The panic message of `work`.
fn complaint(work: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(work)).expect_err("nothing was found");
    panic
        .downcast::<String>()
        .map_or_else(|panic| panic.downcast::<&str>().unwrap().to_string(), |text| *text)
}

/// The first line of the failure that `check` reports.
fn sentence<F: Filter>(promise: Promise, make: impl Fn() -> F) -> String {
    complaint(|| check(promise, make)).lines().next().expect("a text has a first line").to_owned()
}
