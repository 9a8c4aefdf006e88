//! Formats a failure as a one-line summary and as Rust calls to paste into a test.

use crate::promise::Promise;
use crate::reference::{Expected, Reason};
use crate::run::{Failure, Step, Wrong};
use crate::shrink::TRIES;
use crate::Item;

/// Formats a failure that reproduced in `times` of [`TRIES`] runs.
pub(crate) fn text(promise: &Promise, failure: &Failure, times: usize) -> String {
    let groups = groups(&failure.steps);
    let (words, mut calls): (Vec<_>, Vec<_>) = groups.iter().map(|group| group.describe(promise)).unzip();
    let (what, answer) = match &failure.wrong {
        Wrong::Accepted(Reason::Duplicate) => ("accepted twice", "returned true".to_owned()),
        Wrong::Accepted(Reason::Expired) => ("accepted an expired item", "returned true".to_owned()),
        Wrong::Accepted(Reason::Forged) => ("accepted a forged item", "returned true".to_owned()),
        Wrong::RefusedNew => ("refused a new item", "returned false".to_owned()),
        Wrong::Panicked(panic) => ("panicked", format!("panicked: {panic}")),
    };
    if let Some(last) = calls.last_mut() {
        *last += &format!(" // {answer}");
    }
    let mut text =
        format!("{what}: {}\n\n    let mut filter = make();{}\n", words.join(", "), calls.concat());
    if times < TRIES {
        text += &format!("\nThis fails in {times} of {TRIES} runs.\n");
    }
    match failure.steps[..] {
        [(Step::Offer(_, Item { number, .. }), Expected::Accepted)]
            if [promise.first, promise.last].contains(&number) =>
        {
            text + &format!("\nIf no sender uses {number}, set the valid range with .numbers(FIRST..=LAST)\n")
        }
        _ => text,
    }
}

/// One step, or a run of items that differ only in their consecutive numbers.
struct Group {
    first: Step,
    length: u64,
    expected: Expected,
}

/// The shortest run that is printed as a range.
const SHORTEST_RANGE: usize = 4;

fn groups(steps: &[(Step, Expected)]) -> Vec<Group> {
    let mut groups = Vec::new();
    let mut rest = steps;
    while let Some(((first, expected), others)) = rest.split_first() {
        // The failing step is the last, and is never part of a range.
        let others = &others[..others.len().saturating_sub(1)];
        let follow =
            others.iter().zip(1..).take_while(|(next, above)| **next == (raised(*first, *above), *expected));
        let length = match 1 + follow.count() {
            short if short < SHORTEST_RANGE => 1,
            length => length,
        };
        groups.push(Group { first: *first, length: length as u64, expected: *expected });
        rest = &rest[length..];
    }
    groups
}

/// The same step with its number increased by `by`. Restarts and wrapped items are returned unchanged.
fn raised(step: Step, by: u64) -> Step {
    match step {
        Step::Offer(sender, item) if item.position == item.number => {
            let number = item.number.saturating_add(by);
            Step::Offer(sender, Item { position: number, number, ..item })
        }
        step => step,
    }
}

impl Group {
    /// Returns the summary and the corresponding assertion.
    fn describe(&self, promise: &Promise) -> (String, String) {
        let (sender, item) = match self.first {
            Step::Offer(sender, item) => (sender, item),
            Step::Restart => return ("restart".to_owned(), "\n    filter.restart();".to_owned()),
        };
        let last = item.number + (self.length - 1);
        let mut words =
            if item.authentic { item.number.to_string() } else { format!("forged {}", item.number) };
        if self.length > 1 {
            words += &format!("..={last}");
        }
        if promise.senders > 1 {
            words += &format!(" from sender {sender}");
        }
        if item.epoch > 0 {
            words += &format!(" in epoch {}", item.epoch);
        }
        if item.now_ms > promise.start_ms() {
            words += &format!(" after {} ms", item.now_ms - promise.start_ms());
        }
        if item.issued_ms > item.now_ms {
            words += &format!(" dated {} ms ahead", item.issued_ms - item.now_ms);
        }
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
        let number = if self.length > 1 { "number".to_owned() } else { item.position.to_string() };
        let new = match fields.as_str() {
            "" => format!("Item::new({number})"),
            fields => format!("Item {{ {fields}..Item::new({number}) }}"),
        };
        let offer = if promise.senders > 1 {
            format!("filter.accepts_from({sender}, &{new})")
        } else {
            format!("filter.accepts(&{new})")
        };
        let mut call = match self.expected {
            Expected::Accepted => format!("assert!({offer});"),
            Expected::Refused(_) => format!("assert!(!{offer});"),
            Expected::Either => format!("let _either = {offer};"),
        };
        if self.length > 1 {
            call = format!("for number in {}..={last} {{ {call} }}", item.number);
        }
        (words, format!("\n    {call}"))
    }
}
