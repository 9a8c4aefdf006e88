//! The sending task of one class: reserves, signs and pushes, in the order in which messages were intended.
//!
//! Promise: a class's transactions reach the lanes in signing order, as from one sending task (seed 000); a caller that
//! gives up abandons only its wait.

use super::{LifeContext, chunks, lane};
use crate::protections::streams::event::transaction::Transaction as Named;
use crate::protections::streams::world::prelude::*;
use crate::protections::streams::world::workload::{Job, SignedMessage};
use groundhog_engine::commit::CommitError;
use groundhog_engine::streams::link_local::Epoch;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::streams::{Refusal, ReserveError, Reserving, StreamsConfig};
use groundhog_engine::units::Sequence;
use std::collections::VecDeque;
use std::num::NonZeroU64;
use std::pin::Pin;
use std::task::{Context, ready};

/// The callers that wait for their reservations, in the order of their messages.
#[derive(Default)]
struct Callers {
    waiting: VecDeque<(Job, Reserving)>,
    /// Nobody gives up before: the callers are looked through only from then on.
    nobody_leaves_before: Option<SimTime>,
}

impl Callers {
    fn let_go(&mut self, context: &LifeContext, now: SimTime) {
        if self.nobody_leaves_before.is_none_or(|at| now < at) {
            return;
        }
        self.waiting.retain(|(job, _)| {
            let stays = job.give_up_at.is_none_or(|at| now < at);
            if !stays {
                not_sent(context, job, LossCause::CALLER_GONE);
            }
            stays
        });
        self.nobody_leaves_before =
            self.waiting.iter().fold(None, |at, (job, _)| soonest(at, job.give_up_at));
    }
}

fn soonest(one: Option<SimTime>, other: Option<SimTime>) -> Option<SimTime> {
    one.into_iter().chain(other).min()
}

/// Sends a class's messages for as long as the life goes on.
pub async fn run(context: Arc<LifeContext>, class: Class) {
    let mut callers = Callers::default();
    loop {
        let (job, answer) =
            std::future::poll_fn(|task| next_reserved(&context, class, &mut callers, task)).await;
        match answer {
            Ok(sequence) => sign_and_push(&context, &job, sequence).await,
            Err(error) => refused(&context, &job, &error),
        }
    }
}

/// Takes new jobs, lets go of callers that gave up, and completes with the first message whose sequence is released.
fn next_reserved(
    context: &LifeContext,
    class: Class,
    callers: &mut Callers,
    task: &mut Context<'_>,
) -> Poll<(Job, Result<Sequence, ReserveError>)> {
    let node = context.node;
    let take = |world: &mut World| {
        world.take_job(node, class, task.waker()).map(|job| {
            world.of_life(node).in_hand.insert(job.message);
            (job, world.signer(node), world.did(job.signed_for))
        })
    };
    while let Some(Poll::Ready((job, signer, destination))) = context.of.alive(take) {
        callers.nobody_leaves_before = soonest(callers.nobody_leaves_before, job.give_up_at);
        let reservation = context.streams.reserve(&signer, destination, class, NonZeroU64::MIN);
        callers.waiting.push_back((job, reservation));
    }
    callers.let_go(context, context.shared.with(|world| world.now()));
    let Some((job, reservation)) = callers.waiting.front_mut() else { return Poll::Pending };
    let answer = ready!(Pin::new(reservation).poll(task));
    let reserved = (*job, answer.map(|range| range.first));
    callers.waiting.pop_front();
    Poll::Ready(reserved)
}

fn not_sent(context: &LifeContext, job: &Job, cause: LossCause) {
    let (node, message) = (context.node, job.message);
    context.of.alive(|world| {
        world.of_life(node).in_hand.swap_remove(&message);
        world.record(&Event::NotSent { message, node, cause });
    });
}

fn refused(context: &LifeContext, job: &Job, error: &ReserveError) {
    let (node, life, message) = (context.node, context.life, job.message);
    context.see(&Seen::ReserveAnswered { message, node, life, answer: None, refusal: Some(error.id()) });
    let cause = match error {
        ReserveError::Refused(Refusal::Commit(CommitError::Failed(_))) => LossCause::FAILED_BATCH,
        _ => LossCause::REFUSED,
    };
    not_sent(context, job, cause);
}

async fn sign_and_push(context: &LifeContext, job: &Job, sequence: Sequence) {
    let (node, life, message) = (context.node, context.life, job.message);
    let StreamsConfig { network_id, account: origin, crypto, .. } = context.config;
    if let Some(planted) = &context.planted {
        planted.before_signing().await;
    }
    context.see(&Seen::ReserveAnswered { message, node, life, answer: Some(sequence), refusal: None });
    let (destination, signer) = context.shared.with(|world| (world.did(job.signed_for), world.signer(node)));
    let data = data_of(context, job);
    let draft = Draft {
        destination,
        id: transaction_id(job),
        sequence,
        reply_via: None,
        data: &data,
        issued: context.host.wall_now(),
        lifetime_ms: context.plan.config.transaction_lifetime_ms,
    };
    let transaction = Transaction::sign(&draft, &signer, network_id, crypto)
        .expect("the workload's messages are within the limits of a transaction");
    let mut work = transaction.signing_work();
    let (digest, expires) = (transaction.digest(), transaction.expires());
    let payload = Payload::sign(transaction, &signer, network_id, crypto);
    lane::add(&mut work, payload.signing_work());
    let frames = chunks::frames(context, &payload, &draft, &signer, &mut work);
    context.host.charge(work).await;
    let class = burst_of(&context.plan, message).class;
    let stream = StreamKey { network_id, origin, destination, class };
    let signed = SignedMessage {
        from: node,
        transaction: Named { stream, sequence, digest, expires },
        frames,
        intended: job.intended,
        exposed: false,
    };
    context.of.alive(|world| {
        world.of_life(node).in_hand.swap_remove(&message);
        world.send_signed(message, signed);
    });
}

/// The message's data: its kind, then what tells it apart, then zeros; or a payload of the namespace around that.
fn data_of(context: &LifeContext, job: &Job) -> Vec<u8> {
    let burst = burst_of(&context.plan, job.message);
    let planted = context.planted.as_ref().and_then(|planted| planted.bytes());
    let mut data = vec![0; (planted.unwrap_or(burst.bytes) as usize).max(1)];
    data[0] = match (burst.route, burst.class) {
        (Route::Search, Class::Control) => MessageKind::FindSuccessorRequest,
        (Route::Search, _) => MessageKind::SearchEntry,
        _ => MessageKind::plain(burst.class),
    } as u8;
    let name = transaction_id(job).0;
    let length = name.len().min(data.len() - 1);
    data[1..=length].copy_from_slice(&name[..length]);
    let Some(application) = context.application.as_ref().filter(|_| burst.envelopes > 0) else { return data };
    let epoch = context.shared.with(|world| world.streams().nodes[burst.to.index()].epoch);
    application.payload(job.message, burst.envelopes, epoch.unwrap_or(Epoch([0; 16])), &data)
}

fn transaction_id(job: &Job) -> TransactionId {
    let mut id = [0; 16];
    id[..4].copy_from_slice(&job.message.action.0.to_le_bytes());
    id[4..8].copy_from_slice(&job.message.ordinal.to_le_bytes());
    TransactionId(id)
}
