//! Explains how a run can pass although it has acted on a message twice.

use crate::format::count;
use crate::totals::Totals;
use groundhog_core::plan::Plan;

/// The invariants that forbid a second act.
const ACTS_ONCE: [&str; 5] = [
    "streams/at-most-once",
    "guard/acted-once",
    "registry/handled-once",
    "receipts/each-attempt-once",
    "program/acted-once",
];

/// What has happened, for each built-in deviation from them.
const EXCUSES: [(&str, &str); 9] = [
    ("cleared-receiver", "an operator had removed a store or cleared a record"),
    ("rolled-back-by-lying-flush", "a disk had lied about a flush"),
    ("forks-by-two-allocators", "a node was copied or restored from a backup"),
    ("clock-excursion", "a record was damaged and a clock set back"),
    ("acted-again-after-rollback", "a lying flush or a restored backup had lost its record"),
    ("acted-again-after-clock-step", "a record was lost and a clock set back"),
    ("handled-again-after-restart", "a restart had emptied the registry"),
    ("handled-again-after-rejection", "its handler had rejected it"),
    ("forgotten-attempt", "its receiver had restarted or evicted it"),
];

/// A clause about a run that has passed with duplicates.
pub(crate) fn explain(plan: &Plan, totals: &Totals) -> String {
    let acts = match totals.account.duplicates {
        1 => "a message was acted on twice".to_owned(),
        duplicates => format!("messages were acted on again {} times", count(duplicates)),
    };
    let mut excuses = Vec::new();
    for deviation in &plan.protection.vocabulary().deviations {
        let excuses_acts = deviation.invariants.iter().any(|invariant| ACTS_ONCE.contains(invariant));
        if excuses_acts && totals.deviations.contains_key(deviation.id) {
            excuses.push(match EXCUSES.iter().find(|(id, _)| *id == deviation.id) {
                Some((_, event)) => format!("because {event}"),
                None => format!("as {}", deviation.id),
            });
        }
    }
    if excuses.is_empty() { acts } else { format!("{acts}, which is excused {}", excuses.join(", or ")) }
}
