//! The sending task of one class. It has the engine number and sign the workload's messages, in order.
//!
//! For each [`SendJob`], the task asks the engine to reserve a sequence number, which completes once the
//! number is durable. Many reservations may be pending at once. When the oldest completes, its message is
//! signed and handed to the simulated transport.
//!
//! `nondeterminism` is set only in runs that test the determinism check.

use super::Process;
use crate::event::loss;
use crate::event::transaction::Transaction;
use crate::metrics::refusal::Refused;
use crate::workload::steady;
use crate::world::prelude::*;
use crate::world::workload::{SendJob, SignedMessage};
use groundhog_core::ledger::totals::uncounted;
use groundhog_core::plan::traffic;
use groundhog_engine::CommitError;
use groundhog_engine::streams::link_local::Epoch;
use groundhog_engine::streams::transaction::{Draft, Transaction as SignedTransaction, TransactionId};
use groundhog_engine::streams::{Refusal, ReserveError, Reserving, StreamsConfig};
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, ready};

/// Sends the messages of one class until the node crashes.
pub(super) async fn run(process: Arc<Process>, class: Class) {
    if class == steady::CLASS && process.life == Life(0) {
        use_part_of_lease(&process).await;
    }
    let mut reservations = Reservations::default();
    loop {
        let (job, result) = poll_fn(|task| reservations.poll_next(&process, class, task)).await;
        match result {
            Ok(sequence) => sign_and_send(&process, &job, sequence).await,
            Err(error) => record_refusal(&process, &job, &error),
        }
    }
}

/// Puts a sender of steady traffic at its planned position in a lease.
async fn use_part_of_lease(process: &Process) {
    let Process { plan, node, .. } = process;
    let Some((receiver, used)) = traffic::used_lease(plan, *node, plan.config.options.lease_length) else {
        return;
    };
    let (signer, destination) = process.with_world(|world| (world.signer(*node), world.account_of(receiver)));
    // If a fault prevents this, the first message takes a new lease.
    _ = process.engine.streams().reserve(&signer, destination, steady::CLASS, used).await;
}

/// The messages that wait for their sequence numbers to become durable, oldest first.
#[derive(Default)]
struct Reservations {
    waiting: VecDeque<(SendJob, Reserving)>,
    /// No caller gives up before this time, so most polls need not scan the queue.
    next_deadline: Option<SimTime>,
}

impl Reservations {
    /// Starts reservations for new jobs, and completes with the result of the oldest one.
    fn poll_next(
        &mut self,
        process: &Process,
        class: Class,
        task: &mut Context<'_>,
    ) -> Poll<(SendJob, Result<Sequence, ReserveError>)> {
        let take_job = |world: &mut StreamsWorld<'_>| {
            let job = ready!(world.take_job(process.node, class, task.waker()));
            // If the node crashes, the messages in this set are recorded as lost.
            world.volatile(process.node).unsent_messages.insert(job.message);
            Poll::Ready((job, world.account_of(job.signed_for)))
        };
        while let Some(Poll::Ready((job, destination))) = process.if_alive(take_job) {
            if let Some(deadline) = job.give_up_at {
                self.next_deadline = Some(self.next_deadline.map_or(deadline, |next| next.min(deadline)));
            }
            process.choose_signer(job.message);
            self.waiting.push_back((job, process.engine.reserve(destination, class)));
        }
        self.drop_abandoned(process);
        let Some((job, reservation)) = self.waiting.front_mut() else { return Poll::Pending };
        let result = ready!(Pin::new(reservation).poll(task));
        let job = *job;
        self.waiting.pop_front();
        // The reserved range holds a single sequence number.
        Poll::Ready((job, result.map(|range| range.first)))
    }

    /// Drops the jobs whose callers have given up. Their sequence numbers are skipped.
    fn drop_abandoned(&mut self, process: &Process) {
        let Some(next_deadline) = self.next_deadline else { return };
        let now = process.with_world(|world| world.now());
        if now < next_deadline {
            return;
        }
        self.waiting.retain(|(job, _)| {
            let keeps_waiting = job.give_up_at.is_none_or(|deadline| now < deadline);
            if !keeps_waiting {
                record_not_sent(process, job, loss::CALLER_GONE);
            }
            keeps_waiting
        });
        self.next_deadline = self.waiting.iter().filter_map(|(job, _)| job.give_up_at).min();
    }
}

fn record_not_sent(process: &Process, job: &SendJob, cause: LossCause) {
    process.if_alive(|world| {
        world.volatile(process.node).unsent_messages.remove(&job.message);
        world.record(&Event::NotSent { message: job.message, node: process.node, cause });
    });
}

fn record_refusal(process: &Process, job: &SendJob, error: &ReserveError) {
    let Process { node, life, .. } = *process;
    process.if_alive(|world| world.observe(node, &Refused::reservation(job.message, error)));
    let refusal = Some(error.id());
    process.record(&Observed::ReserveAnswered { message: job.message, node, life, answer: None, refusal });
    let cause = match error {
        ReserveError::Refused(Refusal::Commit(CommitError::Failed(_))) => loss::FAILED_BATCH,
        _ => LossCause::REFUSED,
    };
    record_not_sent(process, job, cause);
}

async fn sign_and_send(process: &Process, job: &SendJob, sequence: Sequence) {
    let Process { node, life, .. } = *process;
    let message = job.message;
    if let Some(nondeterminism) = &process.nondeterminism {
        nondeterminism.before_signing().await;
    }
    process.record(&Observed::ReserveAnswered { message, node, life, answer: Some(sequence), refusal: None });
    let destination = process.with_world(|world| world.account_of(job.signed_for));
    let sequence = process.with_world(|world| world.liveness.number_to_sign(message, life, sequence));
    let data = message_data(process, message, job.bytes);
    let draft = Draft {
        destination,
        id: transaction_id(message),
        sequence,
        reply_via: None,
        data: &data,
        issued: process.machine.host().wall_now(),
        lifetime_ms: process.plan.config.transaction_lifetime_ms,
    };
    process.choose_signer(message);
    let signed = process.engine.sign(&draft).await.expect("a checked plan's messages are within the limits");
    let StreamsConfig { network_id, account, .. } = process.config;
    let origin =
        process.plan.extra_accounts.get(message).map_or(account, |extra| extra.did(process.plan.seed));
    let class = burst_of(&process.plan, message).class;
    if process.verification_auditor.is_selected() {
        uncounted(|| check_signed(&draft, signed.transaction(), &process.verification_auditor));
    }
    let transaction = Transaction {
        stream: StreamKey { network_id, origin, destination, class },
        sequence,
        digest: uncounted(|| signed.transaction().digest()),
        expires: signed.transaction().expires(),
        issued: signed.transaction().issued,
    };
    assert!(!signed.frames().is_empty(), "the engine signed a message but returned no frame");
    let frames = signed.frames().into();
    // A message becomes `exposed` later, when one of its frames leaves this node.
    let signed_message =
        SignedMessage { from: node, transaction, frames, intended_at: job.intended_at, exposed: false };
    process.if_alive(|world| {
        world.volatile(node).unsent_messages.remove(&message);
        world.send_signed(message, signed_message);
    });
}

/// Checks that the engine has signed what it was asked to. The encoding is checked at the receiver, by an
/// independent decoder.
fn check_signed(draft: &Draft<'_>, signed: &SignedTransaction, auditor: &Auditor) {
    let signed_header =
        (signed.destination, signed.id, signed.sequence, signed.reply_via, signed.issued, signed.lifetime_ms);
    let drafted_header =
        (draft.destination, draft.id, draft.sequence, draft.reply_via, draft.issued, draft.lifetime_ms);
    auditor.compare("the header of a signed transaction", signed_header, drafted_header);
    auditor.require(*signed.data() == draft.data, "signing changed the data of a transaction");
}

/// The message's kind, its id and zero padding, wrapped in a namespace payload if its burst (the action that
/// sends it) uses the namespace.
fn message_data(process: &Process, message: MessageId, bytes: u32) -> Vec<u8> {
    let burst = burst_of(&process.plan, message);
    let injected_length = process.nondeterminism.as_ref().and_then(|nondeterminism| nondeterminism.bytes());
    let length = injected_length.unwrap_or(bytes).max(1) as usize;
    let kind = match (burst.route, burst.class) {
        (Route::Search, Class::Control) => MessageKind::FindSuccessorRequest,
        (Route::Search, _) => MessageKind::SearchEntry,
        _ => MessageKind::plain(burst.class),
    };
    let mut data = Vec::with_capacity(length);
    data.push(kind as u8);
    data.extend(transaction_id(message).0);
    data.resize(length, 0);
    // The number of consecutive messages that share a namespace payload, or 0 without the namespace.
    let group_size = burst.envelopes;
    match &process.namespace {
        Some(namespace) if group_size > 0 => {
            let epoch = process.with_world(|world| world.node_state(burst.to).epoch);
            // An epoch identifies one incarnation of the receiving application. A destination that has never
            // booted has none yet.
            let epoch = epoch.unwrap_or(Epoch([0; 16]));
            namespace.payload(message, group_size, epoch, &data)
        }
        _ => data,
    }
}

/// The message that [`transaction_id`] has given this id.
pub(super) fn message_of(TransactionId(id): TransactionId) -> MessageId {
    let (words, _) = id.as_chunks();
    MessageId { action: ActionId(u32::from_le_bytes(words[0])), ordinal: u32::from_le_bytes(words[1]) }
}

/// A unique id: the message's action and ordinal, padded with zeros.
fn transaction_id(message: MessageId) -> TransactionId {
    let mut id = [0; 16];
    id[..4].copy_from_slice(&message.action.0.to_le_bytes());
    id[4..8].copy_from_slice(&message.ordinal.to_le_bytes());
    TransactionId(id)
}
