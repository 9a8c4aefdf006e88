//! `streams/stall-ends`: custody holds at most `custody_entries` mails, 64 by default, and refuses mail only
//! while it is full. Mail leaves custody at the latest when it is spent, which makes room for the next one
//! and ends the custody stall.
//!
//! The observed events do not always show whether a mail is in custody, so the check uses two bounds. A
//! refusal is right only if the mails that *may* be in custody (`may_have_entered`) reach the limit. An
//! admission is right only if those that *certainly* are (`is_held`) stay below it.
//!
//! Both bounds are taken at the node's clock at the latest arrival of the mail that is being answered.

use super::prelude::*;
use crate::model::lifespan::{CLOCK_TOLERANCE_MS, RELAY_INBOX_MAX_MS};
use crate::model::reference_custody::CUSTODY_MAX;

/// The engine's reason for refusing mail because custody is full.
pub const CUSTODY_FULL: &str = "relay-custody-full";

/// Checks each answer to mail against the custody model.
#[derive(Default)]
pub(crate) struct StallEnds;

/// Describes why refusing the current mail for full custody is wrong, if it is.
fn check_refusal(node: NodeId, life: Life, now: &Now<'_>) -> Option<String> {
    let current = now.custody.get(node, now.transaction())?;
    let lifetime_ms = now.plan.config.transaction_lifetime_ms;
    // Counted from its timestamp, mail is spent after its lifetime, the longest stay in an inbox, and twice
    // the clock tolerance. The sender's clock, which set that timestamp, can be ahead of this node's by twice
    // the tolerance again. Mail that stays any longer prolongs the stall beyond its bound.
    let longest_stay_ms = lifetime_ms + RELAY_INBOX_MAX_MS + 4 * CLOCK_TOLERANCE_MS;
    let mut possibly_held = 0;
    let mut has_overstayed = false;
    let mut possibly_held_in_stream = 0;
    // The engine refuses mail when it arrives, but the answer can wait for a batch in which other mail is taken.
    let deliveries = now.custody.before_takes_since(node, now.transaction());
    for delivery in deliveries.filter(|delivery| delivery.may_have_entered(life, current.wall)) {
        possibly_held += 1;
        possibly_held_in_stream += usize::from(delivery.stream == current.stream);
        has_overstayed |= current.wall > delivery.first_wall.plus_ms(longest_stay_ms);
    }
    // The refused mail itself does not count.
    if current.may_have_entered(life, current.wall) {
        possibly_held -= 1;
        possibly_held_in_stream -= 1;
    }
    // Custody has the limit `custody_entries` for the node, and `CUSTODY_MAX` for each stream's record.
    if possibly_held < now.plan.config.options.custody_entries.get() && possibly_held_in_stream < CUSTODY_MAX
    {
        return Some(format!("it held at most {possibly_held} mails"));
    }
    has_overstayed.then(|| "some mail in it had stayed longer than allowed".to_owned())
}

impl Monitor for StallEnds {
    reads!(Seen { Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let Event::Seen(Observed::Answered { node, life, transaction, passage, answer, .. }) = event else {
            return;
        };
        if !passage.is_from_inbox() {
            return;
        }
        let name = || now.names.transaction(transaction);
        if *answer == Answer::Refused(CUSTODY_FULL) {
            findings.checked();
            if let Some(mistake) = check_refusal(*node, *life, now) {
                let description =
                    format!("{node} refused {} because custody was full, but {mistake}", name());
                findings.violation(*node, description);
            }
        } else if answer.admits() {
            let Some(current) = now.custody.get(*node, now.transaction()) else { return };
            findings.checked();
            // Setting the clock back does not bring back an entry that has expired.
            let highest_clock = now.lifespans.latest(*node);
            let certainly_held =
                now.custody.of_node(*node).filter(|delivery| delivery.is_held(highest_clock)).count();
            // Mail that is in custody already needs no further room.
            if !current.is_held(current.wall)
                && certainly_held >= now.plan.config.options.custody_entries.get()
            {
                let detail =
                    format!("from its relay inbox, but custody was full with {certainly_held} mails");
                findings.did_wrong(*node, format!("admitted {} {detail}", name()));
            }
        }
    }
}

#[cfg(test)]
#[path = "stall_ends_tests.rs"]
mod tests;
