//! `streams/stall-ends`: relay custody holds at most 64 deliveries, refuses only while it does, and a stall ends at the first
//! delivery after the earliest of them is spent.
//!
//! Both sides are bounded from what was seen: a refusal needs 64 deliveries that may be in custody by the clock of that
//! arrival, and a new one must not find 64 that are certain to be.

use super::prelude::*;
use crate::protections::streams::model::lifespan::{CLOCK_TOLERANCE_MS, RELAY_INBOX_MAX_MS};
use crate::protections::streams::model::reference_custody::CUSTODY_MAX;

/// The refusal's name.
pub const CUSTODY_FULL: &str = "relay-custody-full";

/// See the module.
#[derive(Default)]
pub struct StallEnds;

/// What is wrong with a refusal of one more delivery in this life, for a full custody.
fn refused(node: NodeId, life: Life, now: &Now<'_>) -> Option<String> {
    let own = now.custody.get(node, now.transaction())?;
    let lifetime_ms = now.plan.config.transaction_lifetime_ms;
    let longest_ms = lifetime_ms + RELAY_INBOX_MAX_MS + 4 * CLOCK_TOLERANCE_MS;
    let (mut may, mut is_too_long) = (0, false);
    let mut in_stream = 0;
    for delivery in now.custody.of_node(node).filter(|delivery| delivery.may_have_entered(life, own.wall)) {
        may += 1;
        in_stream += usize::from(delivery.stream == own.stream);
        is_too_long |= own.wall > delivery.first_wall.plus_ms(longest_ms);
    }
    // What is refused is not in custody itself.
    if own.may_have_entered(life, own.wall) {
        may -= 1;
        in_stream -= 1;
    }
    if may < now.plan.tuning.custody_entries.get() && in_stream < CUSTODY_MAX {
        return Some(format!("it held at most {may} mails"));
    }
    is_too_long.then(|| "some mail in it had stayed longer than allowed".to_owned())
}

impl Monitor for StallEnds {
    reads!(Seen { Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Seen(Seen::Answered { node, life, transaction, passage, answer, .. }) = event else {
            return;
        };
        if !passage.is_from_inbox() {
            return;
        }
        let named = || now.names.transaction(transaction);
        if *answer == Answer::Refused(CUSTODY_FULL) {
            found.checked();
            let wrong = refused(*node, *life, now);
            let saw = |wrong| format!("{node} refused {} because custody was full, but {wrong}", named());
            found.broken(*node, wrong.map(saw));
        } else if answer.admits() {
            let Some(own) = now.custody.get(*node, now.transaction()) else { return };
            found.checked();
            let held = now.custody.of_node(*node).filter(|delivery| delivery.is_held(own.wall)).count();
            if !own.is_held(own.wall) && held >= now.plan.tuning.custody_entries.get() {
                let saw = format!("from its relay inbox, but custody was full with {held} mails");
                found.broken(*node, format!("{node} admitted {} {saw}", named()));
            }
        }
    }
}

#[cfg(test)]
#[path = "stall_ends_tests.rs"]
mod tests;
