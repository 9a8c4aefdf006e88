//! A reference model of one node's quota, as exact token buckets that are rolled back with failed batches.
//!
//! It predicts the result of each charge and the contents of the buckets, so that invariants can compare them
//! with the engine's. It uses none of the engine's arithmetic.
//!
//! A quota record is one stream's pair of buckets, for messages and for bytes. Unlike a store record, it
//! exists only in memory. A message whose limit is delegated to its namespace uses no message token, but pays
//! a minimum number of bytes. Mail pays only for its bytes, and needs no record if the table is full.
//!
//! A charge belongs to a transition, which waits for the newest unfinished batch, and is undone if that
//! fails. If the engine's reports do not show which batch a charge waits for, the model's state is unknown
//! until the node restarts.

use super::prelude::*;
use crate::Quota;
use groundhog_engine::host::observe::encode::number as append_leb128;
use groundhog_engine::streams::quota::{MessageLimit, QuotaCharge};

/// The specified minimum charge of a message whose message limit is delegated.
pub(crate) const DELEGATED_MIN_CHARGE_BYTES: u64 = 16_384;

/// Buckets count in billionths of a token, so a rate of one token per second adds one part per nanosecond.
const PARTS_PER_TOKEN: u128 = 1_000_000_000;

/// The charge that an admission is expected to make. The simulated node derives it from the frame and reports
/// it before the admission. `ReferenceQuota` does not use it: `streams/quota-charges` compares it with what
/// the engine charges.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DueCharge {
    /// The stream whose buckets are charged.
    pub payer: StreamKey,
    pub data_bytes: u64,
    pub limit: MessageLimit,
}

/// The contents of a stream's two buckets at `last_refill`, in parts of a token. Times are in nanoseconds of
/// the node's monotonic clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Buckets {
    last_refill: u64,
    messages: u128,
    bytes: u128,
}

/// The records of one class, each under two times, so that an eviction need not examine them all.
#[derive(Clone, Debug, Default)]
struct EvictionOrder {
    by_last_refill: SortedSet<(u64, StreamKey)>,
    by_time_full: SortedSet<(u128, StreamKey)>,
}

impl EvictionOrder {
    fn add(&mut self, stream: StreamKey, buckets: Buckets, limits: &Quota) {
        self.by_last_refill.insert((buckets.last_refill, stream));
        self.by_time_full.insert((time_full(buckets, limits), stream));
    }

    fn remove(&mut self, stream: StreamKey, buckets: Buckets, limits: &Quota) {
        self.by_last_refill.remove(&(buckets.last_refill, stream));
        self.by_time_full.remove(&(time_full(buckets, limits), stream));
    }
}

/// The result of a charge: the reason if it is refused, or `None` if it succeeds.
type RefusalIfAny = Option<&'static str>;

/// The previous values of the records that one charge has changed, or `None` for a record that it created.
type UndoLog = Vec<(StreamKey, Option<Buckets>)>;

/// The token buckets of one node, with the undo logs of its unfinished batches.
#[derive(Clone, Debug, Default)]
pub struct ReferenceQuota {
    records: SortedMap<StreamKey, Buckets>,
    /// The number of records of each class.
    record_counts: [usize; 4],
    /// For each class that has needed an eviction.
    orders: SortedMap<Class, EvictionOrder>,
    /// The record that the engine has evicted for the charge that it reports next.
    pub(crate) chosen_victim: Option<StreamKey>,
    /// A charge whose transition has not been reported yet, so that its batch is not known.
    unattached: Option<(TransitionNumber, UndoLog)>,
    /// The undo logs of the charges that wait for the batch in flight, if there is one.
    in_flight: Option<Vec<UndoLog>>,
    /// The undo logs of the charges that wait for the gathering batch, if there is one.
    gathering: Option<Vec<UndoLog>>,
    /// Whether a batch has failed since the last one was closed. The engine may then start a batch to rewrite
    /// the affected store records without reporting it.
    is_after_failure: bool,
    /// Whether the model has lost track of the engine's state.
    is_unknown: bool,
}

impl ReferenceQuota {
    /// Reads one report of the engine. For a quota charge, returns the expected result: `Some(None)` for
    /// success, or the reason for a refusal. Returns `None` for other reports, and if the state is unknown.
    pub fn event(&mut self, event: &Report<'_>, limits: &Quota) -> Option<RefusalIfAny> {
        match *event {
            Report::Commit(CommitEvent::Opened { .. }) => *self = Self::default(),
            Report::Own(EngineEvent::Quota { transition, stream, charge }) => {
                let (refusal, undo) = self.try_charge(&stream, &charge, limits);
                self.unattached = Some((transition, undo));
                return (!self.is_unknown).then_some(refusal);
            }
            // Retiring a stream removes its store record, which starts a batch if none is gathering.
            Report::Own(EngineEvent::Retired { .. }) => _ = self.gathering.get_or_insert_default(),
            Report::Own(EngineEvent::Transition { transition, staged, .. }) => {
                if staged.is_some() {
                    self.gathering.get_or_insert_default();
                }
                self.attach_to_batch(transition);
            }
            // A link-local admission reports this instead of `Transition`, and stages no store record.
            Report::Own(EngineEvent::LinkLocal { transition, .. }) => self.attach_to_batch(transition),
            Report::Commit(CommitEvent::BatchClosed { .. }) => {
                self.in_flight = Some(self.gathering.take().unwrap_or_default());
                self.is_after_failure = false;
            }
            Report::Commit(CommitEvent::BatchDurable { .. }) => self.in_flight = None,
            Report::Commit(CommitEvent::BatchFailed { .. }) => self.roll_back(limits),
            _ => {}
        }
        None
    }

    /// Every record, encoded as for the state digest: a hash of the engine's tables and buckets, which shows
    /// whether a failed batch was rolled back exactly. `None` if the state is unknown.
    pub fn encoded(&self) -> Option<impl Iterator<Item = Vec<u8>>> {
        (!self.is_unknown).then(|| self.records.iter().map(|(stream, buckets)| digest_input(stream, buckets)))
    }

    /// Attaches the transition's charge to the newest unfinished batch, whose failure would roll it back.
    fn attach_to_batch(&mut self, transition: TransitionNumber) {
        let Some((_, undo)) = self.unattached.take_if(|(number, _)| *number == transition) else { return };
        if let Some(gathering) = &mut self.gathering {
            gathering.push(undo);
        } else if self.is_after_failure && !undo.is_empty() {
            // The charge has changed a record, and might be waiting for a rewrite batch that the engine has
            // not reported. The model cannot tell whether a later failure rolls the charge back.
            self.is_unknown = true;
        } else if let Some(in_flight) = &mut self.in_flight {
            in_flight.push(undo);
        }
        // If no batch is unfinished, nothing can roll the charge back, and its undo log is dropped.
    }

    /// Undoes the charges of both unfinished batches, newest first.
    fn roll_back(&mut self, limits: &Quota) {
        let failed_batches = [self.gathering.take(), self.in_flight.take()].into_iter().flatten();
        let undo_logs = failed_batches.flat_map(|charges| charges.into_iter().rev());
        for (stream, buckets) in undo_logs.flatten() {
            self.replace(stream, buckets, limits);
        }
        self.is_after_failure = true;
    }

    /// Attempts a charge, and returns its result and its undo log.
    fn try_charge(
        &mut self,
        stream: &StreamKey,
        charge: &QuotaCharge,
        limits: &Quota,
    ) -> (RefusalIfAny, UndoLog) {
        let now_ns = charge.at.0;
        let previous = self.records.get(stream).copied();
        let available = match previous {
            Some(buckets) => refilled(buckets, now_ns, limits),
            None => Some(full_buckets(now_ns, limits)),
        };
        let mut undo = UndoLog::new();
        let Some(available) = available else { return (Some("quota-clock-regressed"), undo) };
        let (remaining, refusal) = match after_charge(available, charge) {
            Ok(remaining) => (remaining, None),
            // A refused stream gets no new record.
            Err(reason) if previous.is_none() => return (Some(reason), undo),
            // An existing record still stores the refill.
            Err(reason) => (available, Some(reason)),
        };
        if previous.is_none() && self.record_counts[stream.class as usize] >= limits.records as usize {
            let Some(evicted) = self.evictable_stream(stream.class, now_ns, limits) else {
                let needs_record = charge.limit != MessageLimit::Mail;
                return (needs_record.then_some("quota-table-capacity-exhausted"), undo);
            };
            undo.push((evicted, self.replace(evicted, None, limits)));
        }
        // The log lists the newest change first, and this record is written after any eviction.
        undo.insert(0, (*stream, previous));
        self.replace(*stream, Some(remaining), limits);
        (refusal, undo)
    }

    /// Stores or removes a record, and returns its previous value.
    fn replace(&mut self, stream: StreamKey, new: Option<Buckets>, limits: &Quota) -> Option<Buckets> {
        let old = match new {
            Some(buckets) => self.records.insert(stream, buckets),
            None => self.records.remove(&stream),
        };
        let count = &mut self.record_counts[stream.class as usize];
        *count = *count + usize::from(new.is_some()) - usize::from(old.is_some());
        if let Some(order) = self.orders.get_mut(&stream.class) {
            if let Some(buckets) = old {
                order.remove(stream, buckets, limits);
            }
            if let Some(buckets) = new {
                order.add(stream, buckets, limits);
            }
        }
        old
    }

    /// The record to evict, which may be any whose buckets are full by now. A new record starts full too, so the
    /// evicted stream gains no tokens. If the engine has chosen another record, the charge had to be refused.
    fn evictable_stream(&mut self, class: Class, now_ns: u64, limits: &Quota) -> Option<StreamKey> {
        let order = self.orders.entry(class).or_insert_with(|| {
            let mut order = EvictionOrder::default();
            for (stream, buckets) in self.records.iter().filter(|(stream, _)| stream.class == class) {
                order.add(*stream, *buckets, limits);
            }
            order
        });
        let &(first_time_full, _) = order.by_time_full.first()?;
        if first_time_full > now_ns.into() {
            return None;
        }
        let is_full = |stream: &StreamKey| {
            let buckets = self.records.get(stream).and_then(|buckets| refilled(*buckets, now_ns, limits));
            stream.class == class && buckets == Some(full_buckets(now_ns, limits))
        };
        match self.chosen_victim.take() {
            Some(victim) => is_full(&victim).then_some(victim),
            None => order.by_last_refill.iter().map(|(_, stream)| *stream).find(is_full),
        }
    }
}

/// Encodes a record for the state digest. It does not use the engine's encoder, because a field that the
/// encoder omits would then be missing from both digests.
fn digest_input(stream: &StreamKey, buckets: &Buckets) -> Vec<u8> {
    let quota_record_tag = b"q";
    let mut input = quota_record_tag.to_vec();
    append_leb128(stream.network_id.0.into(), &mut input);
    input.extend([stream.origin.0, stream.destination.0].as_flattened());
    input.push(stream.class as u8);
    append_leb128(buckets.last_refill, &mut input);
    input.extend([buckets.messages, buckets.bytes].map(u128::to_le_bytes).as_flattened());
    input
}

/// The buckets after they have paid for the charge, or the reason why they cannot.
fn after_charge(available: Buckets, charge: &QuotaCharge) -> Result<Buckets, &'static str> {
    let (message_cost, charged_bytes) = match charge.limit {
        MessageLimit::Enforced => (PARTS_PER_TOKEN, charge.data_bytes),
        MessageLimit::Delegated => (0, charge.data_bytes.max(DELEGATED_MIN_CHARGE_BYTES)),
        MessageLimit::Mail => (0, charge.data_bytes),
    };
    let byte_cost = u128::from(charged_bytes) * PARTS_PER_TOKEN;
    let messages = available.messages.checked_sub(message_cost).ok_or("message-rate-exhausted");
    let bytes = available.bytes.checked_sub(byte_cost).ok_or("byte-rate-exhausted");
    match (messages, bytes) {
        (Ok(messages), Ok(bytes)) => Ok(Buckets { messages, bytes, ..available }),
        // If neither bucket can pay, the engine may name either.
        (Err(_), Err(reason)) if charge.refused == Some(reason) => Err(reason),
        (Err(reason), _) | (_, Err(reason)) => Err(reason),
    }
}

/// The first time at which both buckets are full.
fn time_full(buckets: Buckets, limits: &Quota) -> u128 {
    let full = full_buckets(buckets.last_refill, limits);
    let messages_ns = (full.messages - buckets.messages).div_ceil(limits.messages_per_s.into());
    let bytes_ns = (full.bytes - buckets.bytes).div_ceil(limits.bytes_per_s.into());
    u128::from(buckets.last_refill) + messages_ns.max(bytes_ns)
}

fn full_buckets(now_ns: u64, limits: &Quota) -> Buckets {
    let to_parts = |burst: u64| u128::from(burst) * PARTS_PER_TOKEN;
    Buckets {
        last_refill: now_ns,
        messages: to_parts(limits.message_burst),
        bytes: to_parts(limits.byte_burst),
    }
}

/// The buckets as refilled until `now_ns`, or `None` if the clock has gone back.
fn refilled(buckets: Buckets, now_ns: u64, limits: &Quota) -> Option<Buckets> {
    let elapsed = u128::from(now_ns.checked_sub(buckets.last_refill)?);
    let full = full_buckets(now_ns, limits);
    let after_refill = |available: u128, per_s: u64| available.saturating_add(elapsed * u128::from(per_s));
    Some(Buckets {
        last_refill: now_ns,
        messages: after_refill(buckets.messages, limits.messages_per_s).min(full.messages),
        bytes: after_refill(buckets.bytes, limits.bytes_per_s).min(full.bytes),
    })
}
