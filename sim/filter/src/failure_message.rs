//! Formats a failure as a one-line summary and as Rust calls to paste into a test:
//!
//! ```text
//! refused a new item: 0, 64
//!
//!     let mut filter = make();
//!     assert!(filter.accepts(&Item::new(0)));
//!     assert!(filter.accepts(&Item::new(64))); // returned false
//! ```

use crate::Item;
use crate::promise::Promise;
use crate::reference::{Expected, Reason};
use crate::run::{ExecutedStep, Failure, Step, Violation};
use crate::shrink::RELIABILITY_RUNS;

/// Formats a failure that reproduced in `failing_runs` of [`RELIABILITY_RUNS`] runs.
pub(crate) fn failure_message(promise: &Promise, failure: &Failure, failing_runs: usize) -> String {
    let groups = group_steps(&failure.steps);
    let summaries: Vec<String> = groups.iter().map(|group| group.summary(promise)).collect();
    let mut calls: Vec<String> =
        groups.iter().map(|group| format!("\n    {}", group.rust_statement(promise))).collect();
    let (headline, actual_result) = match &failure.violation {
        Violation::Accepted(Reason::Duplicate) => ("accepted twice", "returned true".to_owned()),
        Violation::Accepted(Reason::Expired) => ("accepted an expired item", "returned true".to_owned()),
        Violation::Accepted(Reason::Forged) => ("accepted a forged item", "returned true".to_owned()),
        Violation::RefusedNew => ("refused a new item", "returned false".to_owned()),
        Violation::Panicked(panic) => ("panicked", format!("panicked: {panic}")),
    };
    if let Some(failing_call) = calls.last_mut() {
        *failing_call += &format!(" // {actual_result}");
    }
    let mut text =
        format!("{headline}: {}\n\n    let mut filter = make();{}\n", summaries.join(", "), calls.concat());
    if failing_runs < RELIABILITY_RUNS {
        text += &format!("\nThis fails in {failing_runs} of {RELIABILITY_RUNS} runs.\n");
    }
    if let Some(number) = refused_end_of_range(promise, failure) {
        text += &format!("\nIf no sender uses {number}, set the valid range with .numbers(FIRST..=LAST)\n");
    }
    text
}

/// The first or last valid number, if a fresh filter fails to accept it as its only item. Such a filter
/// probably has a smaller range than the promise.
fn refused_end_of_range(promise: &Promise, failure: &Failure) -> Option<u64> {
    let number = match failure.steps[..] {
        [ExecutedStep { step: Step::Offer { item, .. }, expected: Expected::Accepted }] => item.number,
        _ => return None,
    };
    [promise.first, promise.last].contains(&number).then_some(number)
}

/// One step, or a run of items that differ only in their consecutive numbers.
struct Group {
    first: Step,
    length: u64,
    expected: Expected,
}

/// The shortest run that is printed as a range.
const SHORTEST_RANGE: usize = 4;

/// Merges consecutive items into groups, so that filling a window or log takes one line.
fn group_steps(steps: &[ExecutedStep]) -> Vec<Group> {
    let mut groups = Vec::new();
    let mut rest = steps;
    while let Some((&ExecutedStep { step: first, expected }, later)) = rest.split_first() {
        // The failing step is the last, and is never part of a range.
        let later = &later[..later.len().saturating_sub(1)];
        let mut length = 1;
        for next in later {
            if next.step != with_higher_number(first, length as u64) || next.expected != expected {
                break;
            }
            length += 1;
        }
        if length < SHORTEST_RANGE {
            length = 1;
        }
        groups.push(Group { first, length: length as u64, expected });
        rest = &rest[length..];
    }
    groups
}

/// The step that would come `increase` steps after this one in a range. A range prints one value for both
/// `number` and `position`, so it cannot describe a wrapped item. Such an item, like a restart, is returned
/// unchanged.
fn with_higher_number(step: Step, increase: u64) -> Step {
    match step {
        Step::Offer { sender, item } if item.position == item.number => {
            let number = item.number.saturating_add(increase);
            Step::Offer { sender, item: Item { position: number, number, ..item } }
        }
        step => step,
    }
}

impl Group {
    /// The group's part of the summary line, such as `0..=7 from sender 1 after 2000 ms`.
    fn summary(&self, promise: &Promise) -> String {
        let (sender, item) = match self.first {
            Step::Offer { sender, item } => (sender, item),
            Step::Restart => return "restart".to_owned(),
        };
        let last = item.number + (self.length - 1);
        let mut summary =
            if item.authentic { item.number.to_string() } else { format!("forged {}", item.number) };
        if self.length > 1 {
            summary += &format!("..={last}");
        }
        if promise.senders > 1 {
            summary += &format!(" from sender {sender}");
        }
        if item.epoch > 0 {
            summary += &format!(" in epoch {}", item.epoch);
        }
        if item.now_ms > promise.start_ms() {
            summary += &format!(" after {} ms", item.now_ms - promise.start_ms());
        }
        if item.issued_ms > item.now_ms {
            summary += &format!(" dated {} ms ahead", item.issued_ms - item.now_ms);
        }
        summary
    }

    /// A statement that makes the group's calls and asserts their expected answers.
    fn rust_statement(&self, promise: &Promise) -> String {
        let (sender, item) = match self.first {
            Step::Offer { sender, item } => (sender, item),
            Step::Restart => return "filter.restart();".to_owned(),
        };
        // A range becomes a loop whose variable is `number`.
        let argument = if self.length > 1 { "number".to_owned() } else { item.position.to_string() };
        let item_code = item_expression(&item, &argument);
        let call_code = if promise.senders > 1 {
            format!("filter.accepts_from({sender}, &{item_code})")
        } else {
            format!("filter.accepts(&{item_code})")
        };
        let mut statement = match self.expected {
            Expected::Accepted => format!("assert!({call_code});"),
            Expected::Refused(_) => format!("assert!(!{call_code});"),
            // Both answers are legal, so there is nothing to assert.
            Expected::Either => format!("let _either = {call_code};"),
        };
        if self.length > 1 {
            let last = item.number + (self.length - 1);
            statement = format!("for number in {}..={last} {{ {statement} }}", item.number);
        }
        statement
    }
}

/// A Rust expression for `item`: `Item::new(argument)`, with the fields that differ from it overridden.
fn item_expression(item: &Item, argument: &str) -> String {
    let plain = Item::new(item.position);
    let mut fields = String::new();
    for (name, value, default) in [
        ("number", item.number, plain.number),
        ("epoch", item.epoch.into(), plain.epoch.into()),
        ("issued_ms", item.issued_ms, plain.issued_ms),
        ("now_ms", item.now_ms, plain.now_ms),
    ] {
        if value != default {
            fields += &format!("{name}: {value}, ");
        }
    }
    if !item.authentic {
        fields += "authentic: false, ";
    }
    if fields.is_empty() {
        format!("Item::new({argument})")
    } else {
        format!("Item {{ {fields}..Item::new({argument}) }}")
    }
}
