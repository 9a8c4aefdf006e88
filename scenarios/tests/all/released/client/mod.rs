//! Uses each protection near its limits, and prints one line of the form `CASE: RESULT` for each case.

mod guard;
mod receipts;
mod registry;
mod store;
mod streams;

use futures_util::FutureExt;
use groundhog_engine::host::memory::MemoryMachine;
use std::collections::BTreeMap;
use std::pin::pin;

type Results = Vec<(&'static str, String)>;

pub(crate) fn output() -> String {
    let parts = [
        ("streams", streams::results()),
        ("guard", guard::results()),
        ("registry", registry::results()),
        ("receipts", receipts::results()),
        ("store", store::results()),
    ];
    let mut output = String::new();
    for (part, results) in parts {
        for (case, result) in results {
            output += &format!("{part}, {case}: {result}\n");
        }
    }
    output
}

/// Runs `work` and the machine's tasks, while its clocks stand still.
fn finish<T>(machine: &MemoryMachine, work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    for _ in 0..100_000 {
        if let Some(result) = work.as_mut().now_or_never() {
            return result;
        }
        machine.settle();
    }
    panic!("the engine does not answer");
}

/// Counts equal outcomes, as in `32 held, 28 refused`.
fn tally(outcomes: impl IntoIterator<Item = &'static str>) -> String {
    let mut counts = BTreeMap::<_, u32>::new();
    for outcome in outcomes {
        *counts.entry(outcome).or_default() += 1;
    }
    let counts: Vec<_> = counts.iter().map(|(outcome, count)| format!("{count} {outcome}")).collect();
    counts.join(", ")
}
