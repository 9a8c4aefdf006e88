//! A reference model of one node's quota, as exact token buckets that are rolled back with failed batches.
//!
//! It follows the engine's reports of transitions and batches, but uses none of the engine's arithmetic. If
//! it cannot determine which batch a transition waits for, its state is unknown until the node restarts.

use super::prelude::*;
use crate::protections::streams::Quota;
use groundhog_engine::host::observe::{TransitionNumber, number};
use groundhog_engine::streams::quota::{MessageLimit, QuotaCharge};

/// The specified minimum charge of a message whose message limit is delegated.
const DELEGATED_MIN_CHARGE_BYTES: u64 = 16_384;

/// Buckets count in billionths of a token, so a rate of one token per second adds one part per nanosecond.
const PARTS: u128 = 1_000_000_000;

/// The inputs of the quota for one admission. A node shows this to the checkers before the admission.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DueCharge {
    pub payer: StreamKey,
    pub data_bytes: u64,
    pub is_delegated: bool,
}

/// The contents of an origin's two buckets at `last_refill`, in parts of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Buckets {
    last_refill: u64,
    messages: u128,
    bytes: u128,
}

/// The reason for a refusal, or `None` if the charge succeeds.
type Refusal = Option<&'static str>;

/// The previous values of the records that one charge has changed.
type UndoLog = Vec<(StreamKey, Option<Buckets>)>;

/// The token buckets of one node, with the undo logs of its unfinished batches.
#[derive(Clone, Debug, Default)]
pub struct ReferenceQuota {
    records: BTreeMap<StreamKey, Buckets>,
    /// A charge whose transition has not been reported yet, so that its batch is not known.
    unattached: Option<(TransitionNumber, UndoLog)>,
    /// The undo logs of the charges that wait for the batch in flight, if there is one.
    in_flight: Option<Vec<UndoLog>>,
    /// The undo logs of the charges that wait for the gathering batch, if there is one.
    gathering: Option<Vec<UndoLog>>,
    /// Whether a batch has failed since the last one was closed. The engine may then start a batch to rewrite
    /// the affected records without reporting it.
    is_after_failure: bool,
    is_unknown: bool,
}

impl ReferenceQuota {
    /// Reads one report of the engine. For a quota charge, returns the expected result: `Some(None)` for
    /// success, or the reason for a refusal. Returns `None` for other reports, and if the state is unknown.
    pub fn event(&mut self, event: &Report<'_>, limits: &Quota) -> Option<Refusal> {
        match *event {
            Report::Commit(CommitEvent::Opened { .. }) => *self = Self::default(),
            Report::Own(EngineEvent::Quota { transition, stream, charge }) => {
                let (answer, undo) = self.try_charge(&stream, &charge, limits);
                self.unattached = Some((transition, undo));
                return (!self.is_unknown).then_some(answer);
            }
            Report::Own(EngineEvent::Retired { .. }) => _ = self.gathering.get_or_insert_default(),
            Report::Own(EngineEvent::Transition { transition, staged, .. }) => {
                if staged.is_some() {
                    self.gathering.get_or_insert_default();
                }
                self.attach_to_batch(transition);
            }
            Report::Own(EngineEvent::LinkLocal { transition, .. }) => self.attach_to_batch(transition),
            Report::Commit(CommitEvent::BatchClosed { .. }) => {
                self.in_flight = Some(self.gathering.take().unwrap_or_default());
                self.is_after_failure = false;
            }
            Report::Commit(CommitEvent::BatchDurable { .. }) => self.in_flight = None,
            Report::Commit(CommitEvent::BatchFailed { .. }) => self.roll_back(),
            _ => {}
        }
        None
    }

    /// Every record, encoded as for the engine's state digest. `None` if the state is unknown.
    pub fn encoded(&self) -> Option<impl Iterator<Item = Vec<u8>>> {
        (!self.is_unknown).then(|| self.records.iter().map(|(stream, buckets)| digest_input(stream, buckets)))
    }

    /// Attaches the transition's charge to the newest unfinished batch, whose failure would roll it back.
    fn attach_to_batch(&mut self, transition: TransitionNumber) {
        let Some((_, undo)) = self.unattached.take_if(|(number, _)| *number == transition) else { return };
        if let Some(gathering) = &mut self.gathering {
            gathering.push(undo);
        } else if self.is_after_failure && !undo.is_empty() {
            self.is_unknown = true;
        } else if let Some(in_flight) = &mut self.in_flight {
            in_flight.push(undo);
        }
    }

    fn roll_back(&mut self) {
        let undone = [self.gathering.take(), self.in_flight.take()].into_iter().flatten();
        for (stream, buckets) in undone.flat_map(|charges| charges.into_iter().rev()).flatten() {
            match buckets {
                Some(buckets) => self.records.insert(stream, buckets),
                None => self.records.remove(&stream),
            };
        }
        self.is_after_failure = true;
    }

    /// Attempts a charge, and returns its result and its undo log.
    fn try_charge(&mut self, stream: &StreamKey, charge: &QuotaCharge, limits: &Quota) -> (Refusal, UndoLog) {
        let now = charge.at.0;
        let known = self.records.get(stream).copied();
        let held = known.map_or_else(|| Some(full(now, limits)), |buckets| refilled(buckets, now, limits));
        let Some(held) = held else { return (Some("quota-clock-regressed"), UndoLog::new()) };
        let (messages, bytes) = match charge.limit {
            MessageLimit::Enforced => (PARTS, charge.data_bytes),
            MessageLimit::Delegated => (0, charge.data_bytes.max(DELEGATED_MIN_CHARGE_BYTES)),
        };
        let bytes = u128::from(bytes) * PARTS;
        let refused = if held.messages < messages {
            Some("message-rate-exhausted")
        } else if held.bytes < bytes {
            Some("byte-rate-exhausted")
        } else {
            None
        };
        let mut undo = UndoLog::new();
        match (known, refused) {
            (None, Some(_)) => return (refused, undo),
            (None, None) if self.of_class(stream.class).count() >= limits.records as usize => {
                let Some(victim) = self.victim(stream.class, now, limits) else {
                    return (Some("quota-table-capacity-exhausted"), undo);
                };
                undo.push((victim, self.records.remove(&victim)));
            }
            _ => {}
        }
        undo.insert(0, (*stream, known));
        let kept = match refused {
            Some(_) => held,
            None => Buckets { messages: held.messages - messages, bytes: held.bytes - bytes, ..held },
        };
        self.records.insert(*stream, kept);
        (refused, undo)
    }

    fn of_class(&self, class: Class) -> impl Iterator<Item = (&StreamKey, &Buckets)> {
        self.records.iter().filter(move |(stream, _)| stream.class == class)
    }

    /// The record to evict: the least recently refilled among those whose buckets are full by now.
    fn victim(&self, class: Class, now: u64, limits: &Quota) -> Option<StreamKey> {
        let is_full = |buckets: Buckets| refilled(buckets, now, limits) == Some(full(now, limits));
        let full = self.of_class(class).filter(|(_, buckets)| is_full(**buckets));
        full.map(|(stream, buckets)| (buckets.last_refill, *stream)).min().map(|(_, stream)| stream)
    }
}

/// Does not use the engine's encoder, because a field that it omits would then be missing from both digests.
fn digest_input(stream: &StreamKey, buckets: &Buckets) -> Vec<u8> {
    let mut input = b"q".to_vec();
    number(stream.network_id.0.into(), &mut input);
    input.extend([stream.origin.0, stream.destination.0].as_flattened());
    input.push(stream.class as u8);
    number(buckets.last_refill, &mut input);
    input.extend([buckets.messages, buckets.bytes].map(u128::to_le_bytes).as_flattened());
    input
}

fn full(now: u64, limits: &Quota) -> Buckets {
    let whole = |burst: u64| u128::from(burst) * PARTS;
    Buckets { last_refill: now, messages: whole(limits.message_burst), bytes: whole(limits.byte_burst) }
}

fn refilled(buckets: Buckets, now: u64, limits: &Quota) -> Option<Buckets> {
    let elapsed = u128::from(now.checked_sub(buckets.last_refill)?);
    let full = full(now, limits);
    let gained = |held: u128, per_s: u64| held.saturating_add(elapsed * u128::from(per_s));
    Some(Buckets {
        last_refill: now,
        messages: gained(buckets.messages, limits.messages_per_s).min(full.messages),
        bytes: gained(buckets.bytes, limits.bytes_per_s).min(full.bytes),
    })
}
