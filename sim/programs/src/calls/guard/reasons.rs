//! What must have happened before a guard may refuse a message for each reason.
//!
//! These conditions are necessary, and not sufficient, so they hold for calls that overlap or are cancelled.

use super::OpenGuard;
use crate::calls::call::Input;
use crate::calls::caller::locked;
use crate::calls::submissions::{Submissions, Ticket};
use groundhog_core::units::{Life, SimTime};
use groundhog_engine::CommitError;
use groundhog_engine::guard::{Refusal, limits::NotFresh, window::Seen};
use groundhog_engine::units::WallMs;
use std::collections::BTreeMap;

/// With fewer sequences, a false positive of the filter is less likely than one in 10^11.
const FEWEST_FOR_FALSE_POSITIVE: u64 = 1_000;

/// The number of sequences after which the filter rotates, which raises the floor.
const FILTER_CAPACITY: u64 = 8_000;

struct Sender {
    first_message_at: SimTime,
    messages: u64,
    has_shown_durable_counter: bool,
}

#[derive(Default)]
pub struct Reasons {
    /// By the sender's account.
    submissions: Submissions<u64>,
    senders: BTreeMap<u64, Sender>,
    latest_timestamp: WallMs,
}

impl Reasons {
    pub(super) fn submit(&mut self, input: &Input, life: Life) -> Ticket<u64> {
        let step = &input.step;
        if !step.is_forged() {
            let first = Sender { first_message_at: step.at, messages: 0, has_shown_durable_counter: false };
            let sender = self.senders.entry(input.account).or_insert(first);
            sender.messages += 1;
            sender.has_shown_durable_counter |= !step.with.shows_nothing && !step.with.shows_unproven;
            self.latest_timestamp = self.latest_timestamp.max(input.stamped);
        }
        self.submissions.add(input.account, input.sequence, input.id, life)
    }

    /// Notes a refusal, and returns whether the history confirms it.
    pub(super) fn confirm(
        &mut self,
        ticket: Ticket<u64>,
        input: &Input,
        refusal: &Refusal,
        open: &OpenGuard,
    ) -> bool {
        let OpenGuard { caller, limits, .. } = open;
        self.submissions.refuse(ticket, matches!(refusal, Refusal::NotDurable(_)));
        let clock = caller.clock_since(input.began);
        match refusal {
            Refusal::InvalidSignature(_) => input.step.is_forged(),
            Refusal::NotFresh(NotFresh::Stale { .. }) => {
                *clock.end() > input.stamped.plus_ms(limits.max_age_ms)
            }
            Refusal::NotFresh(NotFresh::Future { .. }) => {
                input.stamped > clock.start().plus_ms(limits.max_skew_ms)
            }
            Refusal::NotDurable(CommitError::Failed(_)) => caller.has_disk_failed(),
            Refusal::NotDurable(CommitError::Overloaded { .. }) => self.submissions.may_have_filled_batch(),
            _ => !input.step.is_forged() && self.confirm_by_tables(input, refusal, open),
        }
    }

    fn confirm_by_tables(
        &self,
        input: &Input,
        refusal: &Refusal,
        OpenGuard { caller, limits, .. }: &OpenGuard,
    ) -> bool {
        let life = caller.peer.life();
        let sender = &self.senders[&input.account];
        let accepted_among = |sequences| {
            self.submissions.within(input.account, sequences).filter(|earlier| earlier.may_count_in(life))
        };
        let known_ms =
            (caller.peer.node.shared().with(|world| world.now()).0 - sender.first_message_at.0) / 1_000_000;
        let may_have_been_idle = known_ms >= limits.max_peer_age_ms;
        let circumstances = locked(&caller.circumstances);
        // A record that cannot be read counts as damaged.
        let may_have_damage = circumstances.disk_failed_in.is_some();
        match refusal {
            Refusal::Seen(Seen::Replay) => {
                accepted_among(input.sequence..=input.sequence).next().is_some()
                    || sender.messages >= FEWEST_FOR_FALSE_POSITIVE
            }
            Refusal::Seen(Seen::Floor { .. }) => {
                let has_lost_filter = may_have_been_idle || sender.messages >= FILTER_CAPACITY;
                input.sequence == 0
                    || accepted_among(input.sequence..=u64::MAX)
                        .any(|higher| has_lost_filter || higher.life < life)
            }
            Refusal::Forgotten { .. } => {
                let was_stale = circumstances.highest_reading() > input.stamped.plus_ms(limits.max_age_ms);
                input.stamped <= self.latest_timestamp && (was_stale || circumstances.has_stepped_back())
            }
            Refusal::Quarantined { .. } => sender.has_shown_durable_counter || may_have_damage,
            Refusal::Unproven => {
                let with = &input.step.with;
                (with.shows_unproven || with.shows_nothing || with.relay > 0)
                    && (sender.has_shown_durable_counter || may_have_damage)
            }
            Refusal::Full { .. } => self.senders.len() > limits.max_peers,
            _ => false,
        }
    }
}
