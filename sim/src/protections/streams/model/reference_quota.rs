//! The quota of one node as a reference keeps it: plain token buckets, over what was released.
//!
//! Promise: it follows from the events that an engine reports about its transitions and batches, and from nothing that the
//! engine computed. Where it cannot know which batch a transition waited for, it says so until the node's next life.

use super::prelude::*;
use crate::protections::streams::Quota;
use groundhog_engine::host::observe::{TransitionNumber, number};
use groundhog_engine::streams::quota::{MessageLimit, QuotaCharge};

/// The specified minimum charge of a message whose message limit is delegated.
const DELEGATED_MIN_CHARGE_BYTES: u64 = 16_384;

/// Parts of a token, which a rate of one a second gains in a nanosecond each.
const PARTS: u128 = 1_000_000_000;

/// The inputs of the quota for one admission. A node shows this to the checkers before the admission.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DueCharge {
    pub payer: StreamKey,
    pub data_bytes: u64,
    pub is_delegated: bool,
}

/// Buckets as they were at one instant, in parts of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Buckets {
    last_refill: u64,
    messages: u128,
    bytes: u128,
}

/// Why a quota refuses, if it does.
type Refusal = Option<&'static str>;

/// What one charge changed: records as they were before it.
type Before = Vec<(StreamKey, Option<Buckets>)>;

/// See the module.
#[derive(Clone, Debug, Default)]
pub struct ReferenceQuota {
    records: BTreeMap<StreamKey, Buckets>,
    /// A charge whose transition has not said yet what it waits for.
    open: Option<(TransitionNumber, Before)>,
    /// What each charge changed that waits for the batch in flight, if there is one.
    in_flight: Option<Vec<Before>>,
    /// The same of the batch that gathers.
    gathering: Option<Vec<Before>>,
    /// A batch has failed, and the next one may gather what it left suspect without telling.
    suspects: bool,
    unknown: bool,
}

impl ReferenceQuota {
    /// What an engine reports; where it asked its quota, how the reference answers: why not, if so.
    pub fn event(&mut self, event: &Report<'_>, limits: &Quota) -> Option<Refusal> {
        match *event {
            Report::Commit(CommitEvent::Opened { .. }) => *self = Self::default(),
            Report::Own(EngineEvent::Quota { transition, stream, charge }) => {
                let (answer, before) = self.ask(&stream, &charge, limits);
                self.open = Some((transition, before));
                return (!self.unknown).then_some(answer);
            }
            Report::Own(EngineEvent::Retired { .. }) => _ = self.gathering.get_or_insert_default(),
            Report::Own(EngineEvent::Transition { transition, staged, .. }) => {
                if staged.is_some() {
                    self.gathering.get_or_insert_default();
                }
                self.waits(transition);
            }
            Report::Own(EngineEvent::LinkLocal { transition, .. }) => self.waits(transition),
            Report::Commit(CommitEvent::BatchClosed { .. }) => {
                self.in_flight = Some(self.gathering.take().unwrap_or_default());
                self.suspects = false;
            }
            Report::Commit(CommitEvent::BatchDurable { .. }) => self.in_flight = None,
            Report::Commit(CommitEvent::BatchFailed { .. }) => self.failed(),
            _ => {}
        }
        None
    }

    /// Every record as an engine's digest takes it; `None` where they are not known.
    pub fn encoded(&self) -> Option<impl Iterator<Item = Vec<u8>>> {
        (!self.unknown).then(|| self.records.iter().map(|(stream, buckets)| digest_input(stream, buckets)))
    }

    /// A transition is decided: what it charged is taken back with the latest batch that is pending.
    fn waits(&mut self, transition: TransitionNumber) {
        let Some((_, before)) = self.open.take_if(|(open, _)| *open == transition) else { return };
        if let Some(gathering) = &mut self.gathering {
            gathering.push(before);
        } else if self.suspects && !before.is_empty() {
            self.unknown = true;
        } else if let Some(in_flight) = &mut self.in_flight {
            in_flight.push(before);
        }
    }

    fn failed(&mut self) {
        let undone = [self.gathering.take(), self.in_flight.take()].into_iter().flatten();
        for (stream, buckets) in undone.flat_map(|charges| charges.into_iter().rev()).flatten() {
            match buckets {
                Some(buckets) => self.records.insert(stream, buckets),
                None => self.records.remove(&stream),
            };
        }
        self.suspects = true;
    }

    fn ask(&mut self, stream: &StreamKey, charge: &QuotaCharge, limits: &Quota) -> (Refusal, Before) {
        let now = charge.at.0;
        let known = self.records.get(stream).copied();
        let held = known.map_or_else(|| Some(full(now, limits)), |buckets| refilled(buckets, now, limits));
        let Some(held) = held else { return (Some("quota-clock-regressed"), Before::new()) };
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
        let mut before = Before::new();
        match (known, refused) {
            (None, Some(_)) => return (refused, before),
            (None, None) if self.of_class(stream.class).count() >= limits.records as usize => {
                let Some(victim) = self.victim(stream.class, now, limits) else {
                    return (Some("quota-table-capacity-exhausted"), before);
                };
                before.push((victim, self.records.remove(&victim)));
            }
            _ => {}
        }
        before.insert(0, (*stream, known));
        let kept = match refused {
            Some(_) => held,
            None => Buckets { messages: held.messages - messages, bytes: held.bytes - bytes, ..held },
        };
        self.records.insert(*stream, kept);
        (refused, before)
    }

    fn of_class(&self, class: Class) -> impl Iterator<Item = (&StreamKey, &Buckets)> {
        self.records.iter().filter(move |(stream, _)| stream.class == class)
    }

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
