//! `streams/stall-ends`: custody holds at most 64 mails and refuses mail only while it is full. A stall
//! therefore ends with the first delivery after the earliest of them is spent.
//!
//! Observed events give only bounds. A refusal requires 64 mails that are possibly in custody by the clock at
//! its arrival, and an admission requires fewer than 64 that are certainly in custody.

use super::prelude::*;
use crate::protections::streams::model::lifespan::{CLOCK_TOLERANCE_MS, RELAY_INBOX_MAX_MS};
use crate::protections::streams::model::reference_custody::CUSTODY_MAX;

/// The engine's reason for refusing mail because custody is full.
pub const CUSTODY_FULL: &str = "relay-custody-full";

/// Checks each answer to mail against the custody model.
#[derive(Default)]
pub struct StallEnds;

/// Describes why refusing the current mail for full custody is wrong, if it is.
fn check_refusal(node: NodeId, life: Life, now: &Now<'_>) -> Option<String> {
    let current = now.custody.get(node, now.transaction())?;
    let lifetime_ms = now.plan.config.transaction_lifetime_ms;
    let longest_ms = lifetime_ms + RELAY_INBOX_MAX_MS + 4 * CLOCK_TOLERANCE_MS;
    let mut possibly_held = 0;
    let mut is_too_long = false;
    let mut in_stream = 0;
    for delivery in now.custody.of_node(node).filter(|delivery| delivery.may_have_entered(life, current.wall))
    {
        possibly_held += 1;
        in_stream += usize::from(delivery.stream == current.stream);
        is_too_long |= current.wall > delivery.first_wall.plus_ms(longest_ms);
    }
    // The refused mail itself does not count.
    if current.may_have_entered(life, current.wall) {
        possibly_held -= 1;
        in_stream -= 1;
    }
    if possibly_held < now.plan.tuning.custody_entries.get() && in_stream < CUSTODY_MAX {
        return Some(format!("it held at most {possibly_held} mails"));
    }
    is_too_long.then(|| "some mail in it had stayed longer than allowed".to_owned())
}

impl Monitor for StallEnds {
    reads!(Seen { Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Seen(Observed::Answered { node, life, transaction, passage, answer, .. }) = event else {
            return;
        };
        if !passage.is_from_inbox() {
            return;
        }
        let named = || now.names.transaction(transaction);
        if *answer == Answer::Refused(CUSTODY_FULL) {
            found.checked();
            let wrong = check_refusal(*node, *life, now);
            let saw = |wrong| format!("{node} refused {} because custody was full, but {wrong}", named());
            found.violation(*node, wrong.map(saw));
        } else if answer.admits() {
            let Some(current) = now.custody.get(*node, now.transaction()) else { return };
            found.checked();
            let held = now.custody.of_node(*node).filter(|delivery| delivery.is_held(current.wall)).count();
            if !current.is_held(current.wall) && held >= now.plan.tuning.custody_entries.get() {
                let saw = format!("from its relay inbox, but custody was full with {held} mails");
                found.violation(*node, format!("{node} admitted {} {saw}", named()));
            }
        }
    }
}

#[cfg(test)]
#[path = "stall_ends_tests.rs"]
mod tests;
