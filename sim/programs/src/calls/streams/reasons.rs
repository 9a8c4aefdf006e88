//! What must have happened before a streams node may refuse a message for each reason.
//!
//! These conditions are necessary, and not sufficient, so they hold for calls that overlap or are cancelled.

use super::{RELAY_INBOX_MS, Receiver, held_at, lifetime_ms};
use crate::calls::call::Input;
use crate::calls::caller::locked;
use crate::calls::submissions::{Submissions, Ticket};
use groundhog_core::units::{Life, MessageId};
use groundhog_engine::streams::inbox::WitnessError;
use groundhog_engine::streams::node::{ReceiveError, Step};
use groundhog_engine::streams::quota::{LaneQuota, QuotaError};
use groundhog_engine::streams::slots::{CapacityLimit, SlotLimits};
use groundhog_engine::streams::verify::VerifyError;
use groundhog_engine::streams::{AdmitError, Introducer, Refusal, TakeError};
use groundhog_engine::units::{MonotonicNs, WallMs};
use groundhog_engine::{CommitError, StoreError};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

pub(super) const WINDOW: u64 = 32;
pub(super) const CLOCK_TOLERANCE_MS: u64 = 3_000;
const MAX_LIFETIME_MS: u64 = 6_000_000;

/// The most mail of one stream in custody.
const CUSTODY_OF_STREAM: usize = 64;

/// More than a record with a full window and full custody.
const MAX_RECORD_BYTES: u64 = 8_192;

/// The settings of a node that can refuse a message.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub quota: Option<LaneQuota>,
    pub slots: SlotLimits,
    pub capacity: usize,
    pub custody: usize,
    pub store_bytes: u64,
}

/// Each stream also has a quota of its own, because all other nodes are one destination here.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Stream {
    kind: u64,
    account: u64,
    is_for_other_node: bool,
}

impl Stream {
    fn of(Input { step, account, .. }: &Input) -> Self {
        Self { kind: step.with.kind, account: *account, is_for_other_node: step.with.for_other_node }
    }
}

/// The most that a token bucket can lack, if it has paid for every submission. The unit is a billionth of a token.
#[derive(Default)]
struct Debt {
    amount: u128,
    at: MonotonicNs,
}

impl Debt {
    /// Charges `cost`, and returns whether the bucket may have had too little for it.
    fn charge(&mut self, cost: u64, per_s: u64, burst: u64, now: MonotonicNs) -> bool {
        const TOKEN: u128 = 1_000_000_000;
        let refilled = now.since(self.at).as_nanos() * u128::from(per_s);
        *self = Self { amount: self.amount.saturating_sub(refilled) + u128::from(cost) * TOKEN, at: now };
        self.amount > u128::from(burst) * TOKEN
    }
}

#[derive(Default)]
struct Debts {
    messages: Debt,
    bytes: Debt,
}

/// A frame or a mail, while the node works on it.
pub(super) struct Tracked {
    pub input: Input,
    admission: Option<Admission>,
}

impl Tracked {
    pub const fn new(input: Input) -> Self {
        Self { input, admission: None }
    }
}

struct Admission {
    ticket: Ticket<Stream>,
    introducer: Introducer,
    may_lack_message_token: bool,
    may_lack_bytes: bool,
}

#[derive(Default)]
pub struct Reasons {
    submissions: Submissions<Stream>,
    streams: BTreeSet<Stream>,
    introduced: BTreeMap<Introducer, BTreeSet<Stream>>,
    own_streams: BTreeSet<Stream>,
    /// By boot and by kind of message.
    debts: BTreeMap<(Life, u64), BTreeMap<Stream, Debts>>,
    /// How often the application has tried to take each mail that was submitted.
    takes: BTreeMap<MessageId, u32>,
}

impl Reasons {
    pub(super) fn add_own_stream(&mut self, input: &Input) {
        self.own_streams.insert(Stream::of(input));
    }

    pub(super) fn add_take(&mut self, mail: &Input) {
        *self.takes.entry(mail.id).or_default() += 1;
    }

    /// Whether no submission can have used the message's sequence, or made it stale.
    pub(super) fn certainly_fits_window(&self, input: &Input) -> bool {
        [input.sequence..=input.sequence, input.sequence + WINDOW..=u64::MAX]
            .into_iter()
            .all(|sequences| self.submissions.within(Stream::of(input), sequences).next().is_none())
    }
}

fn expiry(input: &Input) -> WallMs {
    input.stamped.plus_ms(lifetime_ms(input))
}

/// The time after which no copy of the message can be valid. An application message may be held as mail.
fn spent(input: &Input) -> WallMs {
    let as_mail_ms = if input.step.with.kind == 0 { RELAY_INBOX_MS + CLOCK_TOLERANCE_MS } else { 0 };
    expiry(input).plus_ms(CLOCK_TOLERANCE_MS + as_mail_ms)
}

pub(super) fn is_valid_at(input: &Input, now: WallMs) -> bool {
    lifetime_ms(input) <= MAX_LIFETIME_MS
        && now <= expiry(input)
        && input.stamped <= now.plus_ms(CLOCK_TOLERANCE_MS)
}

fn is_untimely(input: &Input, error: &VerifyError, clock: RangeInclusive<WallMs>) -> bool {
    match error {
        VerifyError::Expired { .. } => *clock.end() > expiry(input),
        VerifyError::FromTheFuture { .. } => input.stamped > clock.start().plus_ms(CLOCK_TOLERANCE_MS),
        VerifyError::LifetimeTooLong { .. } => lifetime_ms(input) > MAX_LIFETIME_MS,
        VerifyError::Delegation { .. } | VerifyError::BadSignature { .. } => false,
    }
}

impl Receiver {
    /// Follows a message through the node, and records and judges its refusal.
    pub(super) fn note(&self, message: &mut Tracked, step: Step<'_>) {
        let input = &message.input;
        let (why, is_confirmed) = match step {
            Step::Admitting { introducer, .. } => {
                return message.admission = Some(self.submit(input, introducer));
            }
            Step::Rejected(error) => (error.id(), self.confirms_rejection(input, error)),
            Step::Answered { result: Err(error), .. } => {
                let admission = message.admission.take().expect("an admission begins before its result");
                (error.id(), self.confirms_refusal(input, &admission, error))
            }
            _ => return,
        };
        self.caller.justify(format_args!("message {}", input.id), why, is_confirmed);
        self.caller.refused(input, why);
    }

    fn submit(&self, input: &Input, introducer: Introducer) -> Admission {
        let life = self.caller.peer.life();
        let now = self.caller.peer.host().monotonic_now();
        let stream = Stream::of(input);
        let reasons = &mut locked(&self.caller.history).streams;
        reasons.streams.insert(stream);
        reasons.introduced.entry(introducer).or_default().insert(stream);
        let is_mail = introducer == Introducer::Inbox;
        if is_mail {
            reasons.takes.entry(input.id).or_default();
        }
        let ticket = reasons.submissions.add(stream, input.sequence, input.id, life);
        let mut admission =
            Admission { ticket, introducer, may_lack_message_token: false, may_lack_bytes: false };
        if let Some(quota) = self.limits.quota {
            let Debts { messages, bytes } =
                reasons.debts.entry((life, stream.kind)).or_default().entry(stream).or_default();
            admission.may_lack_message_token =
                !is_mail && messages.charge(1, quota.messages_per_s, quota.message_burst, now);
            admission.may_lack_bytes =
                bytes.charge(input.step.with.bytes + 1, quota.bytes_per_s, quota.byte_burst, now);
        }
        admission
    }

    fn confirms_rejection(&self, input: &Input, error: &ReceiveError) -> bool {
        let with = &input.step.with;
        match error {
            // A flipped bit can be in any field.
            _ if input.step.is_forged() => true,
            ReceiveError::Verify(error) => is_untimely(input, error, self.caller.clock_since(input.began)),
            ReceiveError::Mail(WitnessError::Payload(error)) => {
                is_untimely(input, error, held_at(input)..=held_at(input))
            }
            ReceiveError::Mail(WitnessError::NotMail { .. }) => with.kind != 0,
            ReceiveError::Mail(WitnessError::NotDestination { .. }) | ReceiveError::OtherDestination(_) => {
                with.for_other_node
            }
            // `calls/reassembly` has judged it.
            ReceiveError::Chunk(_) => true,
            _ => false,
        }
    }

    fn confirms_refusal(&self, input: &Input, admission: &Admission, error: &AdmitError) -> bool {
        let has_batch_failed = matches!(error, AdmitError::Refused(Refusal::Commit(_)));
        locked(&self.caller.history).streams.submissions.refuse(admission.ticket, has_batch_failed);
        let life = self.caller.peer.life();
        let any_accepted = |sequences, is_wanted: &dyn Fn(MessageId) -> bool| {
            let history = locked(&self.caller.history);
            let mut others = history.streams.submissions.within(Stream::of(input), sequences);
            others.any(|other| other.may_count_in(life) && is_wanted(other.id))
        };
        let own_sequence = input.sequence..=input.sequence;
        match error {
            AdmitError::Replay { .. } => any_accepted(own_sequence, &|id| id == input.id),
            AdmitError::Fork { .. } => any_accepted(own_sequence, &|id| id != input.id),
            AdmitError::Stale { .. } => any_accepted(input.sequence + WINDOW..=u64::MAX, &|_| true),
            AdmitError::Spent { .. } => *self.caller.clock_since(input.began).end() > spent(input),
            AdmitError::Forgotten { .. } => {
                locked(&self.caller.circumstances).highest_reading() > expiry(input)
            }
            AdmitError::Refused(refusal) => {
                self.confirms_limit(input, admission, refusal) || self.confirms_for_store(refusal)
            }
            AdmitError::NotDestination { .. } | AdmitError::ChunkEnvelope { .. } => false,
        }
    }

    /// Each count includes the refused message or its stream, so it must exceed the limit.
    fn confirms_limit(&self, input: &Input, admission: &Admission, refusal: &Refusal) -> bool {
        let Limits { quota, slots, capacity, custody, .. } = self.limits;
        let reasons = &locked(&self.caller.history).streams;
        let introducer = admission.introducer;
        let introduced = reasons.introduced[&introducer].len() as u32;
        let floor = if let Introducer::Slot(_) = introducer { slots.floor } else { 0 };
        match refusal {
            Refusal::StreamCapacityExceeded { limit, .. } => match limit {
                CapacityLimit::Table { .. } => reasons.streams.len() + reasons.own_streams.len() > capacity,
                CapacityLimit::Inbox { .. } => introducer == Introducer::Inbox && introduced > slots.inbox,
                CapacityLimit::SelfShare { .. } => {
                    introducer == Introducer::Own && introduced > slots.self_share
                }
                CapacityLimit::Floor { .. } => introduced > floor && slots.pool == 0,
                CapacityLimit::Pool { .. } => introduced > floor && reasons.streams.len() as u32 > slots.pool,
                CapacityLimit::Claim { .. } => {
                    introduced > floor + slots.pool.div_ceil(reasons.introduced.len() as u32)
                }
            },
            Refusal::RelayCustodyFull { .. } => {
                introducer == Introducer::Inbox && reasons.takes.len() > custody.min(CUSTODY_OF_STREAM)
            }
            Refusal::Quota(QuotaError::MessageRateExhausted { .. }) => admission.may_lack_message_token,
            Refusal::Quota(QuotaError::ByteRateExhausted { .. }) => admission.may_lack_bytes,
            Refusal::Quota(QuotaError::TableCapacityExhausted { .. }) => quota.is_some_and(|quota| {
                let payers = reasons.debts[&(self.caller.peer.life(), input.step.with.kind)].len();
                introducer != Introducer::Inbox && payers > quota.records
            }),
            _ => false,
        }
    }

    /// Confirms the refusals that any call can get, because they concern the store.
    pub(super) fn confirms_for_store(&self, refusal: &Refusal) -> bool {
        let reasons = &locked(&self.caller.history).streams;
        match refusal {
            Refusal::SenderTableFull { .. } => reasons.own_streams.len() > self.limits.capacity,
            // A record that the open could not read counts as damaged.
            Refusal::StreamUnavailable { .. } => self.caller.has_disk_failed(),
            Refusal::Commit(CommitError::Overloaded { .. }) => reasons.submissions.may_have_filled_batch(),
            Refusal::Commit(CommitError::Failed(batch)) => match batch.source {
                StoreError::StorageBudgetExhausted { .. }
                | StoreError::StorageValueExceedsCapacity { .. } => {
                    let records = (reasons.streams.len() + reasons.own_streams.len()) as u64;
                    records * MAX_RECORD_BYTES > self.limits.store_bytes
                }
                _ => self.caller.has_disk_failed(),
            },
            _ => false,
        }
    }

    pub(super) fn justify_take(&self, mail: &Input, error: &TakeError) {
        let is_confirmed = match error {
            TakeError::NotInCustody { .. } => {
                locked(&self.caller.history).streams.takes[&mail.id] > 1
                    || locked(&self.caller.circumstances).highest_reading() > spent(mail)
            }
            TakeError::Refused(refusal) => self.confirms_for_store(refusal),
        };
        self.caller.justify(format_args!("to hand over mail {}", mail.id), error.id(), is_confirmed);
    }
}
