//! The [`Visit`] of a streams node.

use super::Process;
use crate::invariants::{EffectKind, FileId, RecordImage, View};
use crate::protections::streams::model::record_format;
use crate::protections::streams::model::specified::MAX_LIFETIME_MS;
use crate::protections::streams::world::prelude::*;
use crate::world::aftermath::{Answer, Visit, visitor_keys};
use groundhog_engine::commit::CommitError;
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::store::StoreError;
use groundhog_engine::streams::key::Table;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::node::{self, Application, Connection, Source, Step, Transport};
use groundhog_engine::streams::record::Stored;
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::streams::{AdmitError, Refusal};
use groundhog_engine::units::{Sequence, WallMs};
use std::sync::{Mutex, OnceLock};

/// The documented number of spent streams that one admission retires.
const RETIRED_PER_ADMISSION: usize = 64;

pub(super) async fn run(process: Arc<Process>) -> Visit {
    let host = process.machine.host();
    let began = host.wall_now();
    let account = visitor_keys().public().did();
    let streams = || process.engine.streams().streams(Table::Receiver);
    process.apply_connection_changes();
    // Live connections may occupy every slot.
    let connection = process.engine.connect(account).ok();
    let source = connection.as_ref().map_or(Source::OUT_OF_BAND, Connection::source);
    let limits = process.plan.config.slot_limits();
    let share = if connection.is_some() { limits.floor + limits.pool } else { limits.self_share };
    let before = Holdings::read(&process, began);
    let may_be_full = share == 0 || before.damaged + before.live > 0;

    // The last message finds every spent stream retired, so its answer counts.
    let mut messages_left = streams().div_ceil(RETIRED_PER_ADMISSION);
    let mut sequence = Sequence(0);
    let answer = loop {
        let frame = Mutex::new(Some(sign(&process, sequence)));
        let lane = OneFrame { frame, source: source.clone(), may_be_full, answer: OnceLock::new() };
        process.engine.run_lane(account, &lane, &lane).await;
        process.machine.wait_until_idle().await;
        if messages_left == 0 {
            break lane.answer.into_inner().unwrap_or(Answer::Refused("dropped"));
        }
        messages_left -= 1;
        sequence.0 += 1;
    };
    if let Answer::Refused(reason) = answer
        && is_store_removed(&process)
    {
        return Visit::skipped(reason);
    }
    let after = Holdings::read(&process, began);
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

/// Whether a fault has removed the store under the running node, which must then refuse until it restarts.
fn is_store_removed(process: &Process) -> bool {
    let effects =
        process.with_world(|world| world.view().effects_on(process.node, FileId::Store, process.life));
    effects.iter().any(|effect| effect.kind == EffectKind::Removed && effect.life == process.life)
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

/// The files of a store, apart from the records of its own streams, which never expire.
#[derive(Default)]
struct Holdings {
    live: usize,
    spent: usize,
    /// Records that stay until an operator clears them.
    damaged: usize,
    /// The markers of records that were removed.
    markers: usize,
}

impl Holdings {
    fn read(process: &Process, now: WallMs) -> Self {
        let node = process.node;
        process.with_world(|world| {
            let view = world.view();
            let mut holdings = Self::default();
            let records = view.visible_records(node).into_iter().map(|(name, _)| name);
            for name in records.chain(view.visible_orphan_markers(node)) {
                match view.visible_image(node, name) {
                    _ if view.loaded_record(node, name).is_bad() => holdings.damaged += 1,
                    RecordImage::Absent => holdings.markers += 1,
                    RecordImage::Torn => holdings.damaged += 1,
                    RecordImage::Whole { value, .. } => match record_format::parse(&value) {
                        Ok(Stored::Sender { .. }) => {}
                        Ok(Stored::Receiver { spent, .. }) if spent < now => holdings.spent += 1,
                        Ok(Stored::Receiver { .. }) => holdings.live += 1,
                        Err(_) => holdings.damaged += 1,
                    },
                }
            }
            holdings
        })
    }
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
            Refusal::StorageUnavailable => Answer::NoRoom(reason),
            Refusal::StreamCapacityExceeded { .. } if self.may_be_full => Answer::NoRoom(reason),
            Refusal::Commit(CommitError::Failed(batch)) => match &batch.source {
                StoreError::Disk(error) if error.kind == DiskErrorKind::NoSpace => Answer::FullDisk(reason),
                StoreError::StorageBudgetExhausted { .. }
                | StoreError::StorageValueExceedsCapacity { .. } => Answer::NoRoom(reason),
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
