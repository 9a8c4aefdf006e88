//! Builds the [`MessageAccount`] of results that have none: those of 0.1.13 and earlier, and those of a protection without an
//! instrument. They count messages by one property at a time, so a class or a kind of fault is unknown.

use crate::metrics::{FailureKind, OTHER_CAUSES, REFUSED_MESSAGES, THROUGHPUT};
use crate::outcome::account::{Loss, MessageAccount, Offer, Period};
use std::collections::BTreeMap;

const UNKNOWN: &str = "unknown";

const OUTCOMES: &str = "groundhog-outcomes";
const REASONS: &str = "groundhog-reasons";
/// It counts the messages of the warm-up.
pub const WARMUP: &str = "groundhog-warm-up";
const WARMUP_REFUSALS: &str = "groundhog-warm-up-refusals";

/// The figures that held the account in those releases.
pub const OLDER_FIGURES: [&str; 5] =
    [OUTCOMES, REASONS, WARMUP, WARMUP_REFUSALS, "groundhog-undelivered-classes"];

type Counts = BTreeMap<&'static str, u64>;

impl MessageAccount {
    /// `losses` has the undelivered messages by cause, and `figure` returns the counts of the figure with an id.
    pub fn of_counts(offered: u64, losses: &Counts, figure: impl Fn(&str) -> Option<Counts>) -> Self {
        let count = |id: &str, name: &str| figure(id)?.get(name).copied();
        let mut account = Self {
            duplicates: count(OUTCOMES, "duplicated").unwrap_or(0),
            admitted_mail: count(OUTCOMES, "admitted-mail").unwrap_or(0),
            ..Self::default()
        };
        let in_warmup = count(WARMUP, "offered").unwrap_or(0);
        let measured = count(THROUGHPUT, "offered").unwrap_or(offered);
        let later = offered.saturating_sub(in_warmup + measured);
        for (period, messages) in
            [(Period::WarmUp, in_warmup), (Period::Measured, measured), (Period::AfterTraffic, later)]
        {
            if messages > 0 {
                account.offered.insert(Offer { period, class: UNKNOWN }, messages);
            }
        }

        let mut reasons = figure(REASONS).unwrap_or_else(|| losses.clone());
        let mut untraced = figure(OTHER_CAUSES).unwrap_or_else(|| reasons.clone());
        let mut add = |account: &mut Self, period, outcome, reason, messages| {
            let loss =
                Loss { period, class: UNKNOWN, is_mail: false, outcome, reason, cause: reason, fault: None };
            let without_fault = take(&mut untraced, reason, messages);
            for (fault, messages) in [(None, without_fault), (Some(UNKNOWN), messages - without_fault)] {
                if messages > 0 {
                    *account.undelivered.entry(Loss { fault, ..loss }).or_default() += messages;
                }
            }
        };
        // Only the refusals are known by period. The other losses fill what each period has left.
        for (period, id) in [(Period::WarmUp, WARMUP_REFUSALS), (Period::Measured, REFUSED_MESSAGES)] {
            for (reason, refused) in figure(id).unwrap_or_default() {
                let listed_as = if reasons.contains_key(reason) { reason } else { "refused" };
                take(&mut reasons, listed_as, refused);
                add(&mut account, period, FailureKind::Refused, reason, refused);
            }
        }
        for (period, undelivered) in [
            (Period::WarmUp, count(WARMUP, "undelivered").unwrap_or(0)),
            (Period::Measured, measured.saturating_sub(count(THROUGHPUT, "delivered").unwrap_or(0))),
            (Period::AfterTraffic, later),
        ] {
            for reason in Vec::from_iter(reasons.keys().copied()) {
                let room = undelivered.saturating_sub(account.undelivered(|loss| loss.period == period));
                add(&mut account, period, FailureKind::Lost, reason, take(&mut reasons, reason, room));
            }
        }
        account
    }
}

/// Removes up to `most` from one of the counts, and returns how many that were.
fn take(counts: &mut Counts, name: &str, most: u64) -> u64 {
    let Some(count) = counts.get_mut(name) else { return 0 };
    let taken = most.min(*count);
    *count -= taken;
    taken
}
