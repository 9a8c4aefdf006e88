//! The [`Visit`] of a streams node.

use super::Process;
use crate::model::specified::MAX_LIFETIME_MS;
use crate::world::excuse::is_store_removed;
use crate::world::holdings::Holdings;
use crate::world::prelude::*;
use groundhog_core::invariants::retention::outlast;
use groundhog_core::world::liveness::{Answer, Reason, Visit, visitor_keys};
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::streams::node::{self, Application, Connection, Source, Step, Transport};
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::streams::{AdmitError, Refusal};
use groundhog_engine::{CommitError, StoreError};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// The documented number of spent streams that one admission retires.
const RETIRED_PER_ADMISSION: usize = 64;

pub(super) async fn run(process: Arc<Process>) -> Visit {
    let host = process.machine.host();
    let began = host.wall_now();
    let sequences = AtomicU64::new(0);
    let send = || send_until_swept(&process, began, &sequences);
    let visit = send().await;
    if visit.has_leftovers() { outlast(host, process.plan.config.retention_ms, send).await } else { visit }
}

/// Sends enough messages to retire every stream, and counts what remains of that which had expired at `began`.
async fn send_until_swept(process: &Process, began: WallMs, sequences: &AtomicU64) -> Visit {
    let account = visitor_keys().public().did();
    let streams = || {
        let held = process.engine.streams().snapshot().into_iter().flat_map(|snapshot| snapshot.streams);
        let listed = held.filter(|stream| stream.table() == Table::Receiver).count();
        listed.max(process.engine.streams().streams(Table::Receiver))
    };
    process.apply_connection_changes();
    // Live connections may occupy every slot.
    let connection = process.engine.connect(account).ok();
    let source = connection.as_ref().map_or(Source::OUT_OF_BAND, Connection::source);
    let limits = process.plan.config.slot_limits();
    let share = if connection.is_some() { limits.floor + limits.pool } else { limits.self_share };
    let holdings = || process.with_world(|world| Holdings::read(world, process.node, began));
    let before = holdings();
    let may_be_full =
        share == 0 || before.live > 0 || before.damaged >= process.plan.config.stream_capacity as usize;

    // The last message finds every spent stream retired, so its answer counts.
    let mut messages_left = streams().div_ceil(RETIRED_PER_ADMISSION);
    let answer = loop {
        let sequence = Sequence(sequences.fetch_add(1, Ordering::Relaxed));
        let frame = Mutex::new(Some(sign(process, sequence)));
        let lane = OneFrame { frame, source: source.clone(), may_be_full, answer: OnceLock::new() };
        process.engine.run_lane(account, &lane, &lane).await;
        process.machine.wait_until_idle().await;
        if messages_left == 0 {
            break lane.answer.into_inner().unwrap_or(Answer::Refused("dropped"));
        }
        messages_left -= 1;
    };
    if let Answer::Refused(reason) = answer
        && process.with_world(|world| is_store_removed(world, process.node))
    {
        return Visit::skipped(Answer::Excused(reason, Reason::Damaged));
    }
    let after = holdings();
    let chunked =
        process.engine.read_reassembly(|buffers| buffers.expiries().filter(|at| *at < began).count());
    let expired = vec![
        // A node without a store has the visitor's stream in no record.
        (answer.unless_rolled_back(streams().saturating_sub(after.live.max(1))), "spent stream"),
        (after.spent, "spent record"),
        (after.markers, "leftover marker"),
        (chunked, "expired chunked message"),
    ];
    Visit { answer, expired }
}

fn sign(process: &Process, sequence: Sequence) -> Bytes {
    let keys = visitor_keys();
    let issued = process.machine.host().wall_now();
    let network = process.config.network_id;
    let crypto = process.plan.crypto;
    let validity = (issued, issued.plus_ms(MAX_LIFETIME_MS));
    let delegation = Delegation::sign(&keys, *keys.public(), validity, network, crypto);
    let signer = Signer::new(keys, delegation);
    let draft = Draft {
        destination: process.config.account,
        id: TransactionId(u128::from(sequence.0).to_le_bytes()),
        sequence,
        reply_via: None,
        data: &[MessageKind::plain(Class::E2e) as u8],
        issued,
        lifetime_ms: MAX_LIFETIME_MS,
    };
    let transaction = Transaction::sign(&draft, &signer, network, crypto).expect("the message is short");
    Payload::sign(transaction, &signer, network, crypto).encoded().clone()
}

/// A lane that closes after one frame, and the application that receives it.
struct OneFrame {
    frame: Mutex<Option<Bytes>>,
    source: Source,
    /// Whether the table may lack room even when every spent stream is retired.
    may_be_full: bool,
    answer: OnceLock<Answer>,
}

impl OneFrame {
    fn answer_for(&self, refusal: &Refusal) -> Answer {
        let reason = refusal.id();
        match refusal {
            Refusal::StorageUnavailable => Answer::Excused(reason, Reason::Settings),
            Refusal::StreamCapacityExceeded { .. } if self.may_be_full => {
                Answer::Excused(reason, Reason::Full)
            }
            Refusal::Commit(CommitError::Failed(batch)) => match &batch.source {
                StoreError::Disk(error) if error.kind == DiskErrorKind::NoSpace => {
                    Answer::Excused(reason, Reason::NoSpace)
                }
                StoreError::StorageBudgetExhausted { .. }
                | StoreError::StorageValueExceedsCapacity { .. } => Answer::Excused(reason, Reason::Full),
                _ => Answer::Refused(reason),
            },
            _ => Answer::Refused(reason),
        }
    }
}

impl Transport for OneFrame {
    type Tag = ();

    async fn receive(&self) -> Option<node::Frame<()>> {
        let bytes = self.frame.lock().expect("no task panics while holding the lock").take()?;
        Some(node::Frame::new(bytes, node::Route::Local, ()))
    }

    fn source(&self, (): &()) -> Source {
        self.source.clone()
    }

    fn release(&self, (): ()) {}
}

impl Application<()> for OneFrame {
    async fn dispatch(&self, (): &(), _: &Verified, _: VerdictKind) {
        self.answer.get_or_init(|| Answer::Served);
    }

    fn observe(&self, (): &mut (), step: Step<'_>) {
        let answer = match step {
            Step::Answered { result: Err(AdmitError::Refused(refusal)), .. } => self.answer_for(refusal),
            Step::Answered { result: Err(error), .. } => Answer::Refused(error.id()),
            Step::Rejected(error) => Answer::Refused(error.id()),
            _ => return,
        };
        self.answer.get_or_init(|| answer);
    }
}
