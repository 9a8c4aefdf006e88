//! The receiving task of one lane of one peer: decodes, verifies and admits in the order of arrival, then handles.
//!
//! Promise: a lane's frames reach admission in arrival order; nothing is dispatched before its verdict is released; credit
//! goes back only when a frame is handled or refused.

use super::{LifeContext, chunks, connections, namespace};
use crate::protections::streams::event::transaction::{Answer, Passage, Transaction as Named};
use crate::protections::streams::world::prelude::*;
use crate::protections::streams::world::workload::every;
use crate::world::Wait;
use futures_util::future::{Either, select};
use groundhog_engine::commit::CommitError;
use groundhog_engine::host::Work;
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::name::record_name;
use groundhog_engine::streams::key::Table;
use groundhog_engine::streams::link_local::Link;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::record::{Introducer, storage_key};
use groundhog_engine::streams::verify::{Verified, Verifier};
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::streams::{AdmitError, Admitting, Arrival, Refusal};
use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Duration;

/// An admission whose result is not released yet, or whose handler has not run.
struct Waiting {
    inbound: Box<Inbound>,
    transaction: Named,
    passage: Passage,
    record: RecordName,
    /// `None` where a node with an injected bug dispatches without one.
    admission: Option<Admitting>,
    /// What the namespace is to act on, where it is one of its payloads.
    payload: Option<Bytes>,
}

/// Boxed, since each is moved from task to task and between polls.
type Queue = Mutex<VecDeque<Box<Waiting>>>;

/// Serves a lane for as long as the life goes on.
pub async fn run(context: Arc<LifeContext>, peer: NodeId, class: Class) {
    let queue = Queue::default();
    // Polled in this order, so that what the first has queued is seen by the second at once.
    futures_util::future::join(admit(&context, peer, class, &queue), handle(&context, class, &queue)).await;
}

async fn admit(context: &LifeContext, peer: NodeId, class: Class, queue: &Queue) {
    let node = context.node;
    loop {
        let next = context.next(|world, waker| world.take_inbound(node, (peer, class), waker));
        let mut inbound = next.await;
        match take(context, peer, &mut inbound).await {
            Ok(Some((verified, is_unjudged))) => {
                let waiting = submit(context, peer, inbound, &verified, is_unjudged);
                queue.lock().expect("one task alone uses this lock").push_back(waiting);
            }
            Ok(None) => _ = context.of.alive(|world| world.finish_inbound(node, &inbound)),
            Err(reason) => {
                let (message, life) = (inbound.message, context.life);
                context.of.alive(|world| {
                    world.see(&Seen::Unverified { message, node, life, reason });
                    world.finish_inbound(node, &inbound);
                });
            }
        }
    }
}

/// The transaction that a frame brings to this node's admission, put together from its pieces where it was cut, and whether an
/// injected bug lets it pass unjudged; `None` where the frame is sent on, or further pieces are missing.
///
/// # Errors
/// Why it is refused, in kebab case.
async fn take(
    context: &LifeContext,
    peer: NodeId,
    inbound: &mut Inbound,
) -> Result<Option<(Verified, bool)>, &'static str> {
    let payload = Payload::decode(std::mem::take(&mut inbound.payload)).map_err(|_| "undecodable")?;
    let verified = verify(context, payload).await?;
    let transaction = verified.transaction();
    // Whether its way ends here (decision 16). Whoever relays can write any name into the header, which no signature covers.
    let is_for_this_node = match transaction.kind().finds_its_end() {
        true => inbound.tag.name.destination == context.node,
        false => transaction.destination == context.config.account,
    };
    if !inbound.is_mail && !is_for_this_node {
        if inbound.tag.name.destination != context.node {
            relay(context, peer, inbound, &verified).await;
            return Ok(None);
        }
        let is_unjudged = context.config.bugs.has(Bug::RelayHeaderTrusted);
        return if is_unjudged { Ok(Some((verified, true))) } else { Err("other-destination") };
    }
    if transaction.kind() != MessageKind::Chunk {
        let skips = if inbound.is_mail { Bug::MailHeldUnadmitted } else { Bug::RequestRunsUnadmitted };
        let is_unjudged = transaction.destination != context.config.account && context.config.bugs.has(skips);
        return Ok(Some((verified, is_unjudged)));
    }
    if context.config.bugs.has(Bug::ChunkEnvelopesAdmitted) {
        let witness = context.shared.with(|world| world.signer(context.node));
        let arrival = Arrival { introducer: Introducer::Inbox, link: None, witness: &witness };
        // Nobody waits for it: its admission stands.
        drop(context.streams.admit(&verified, arrival));
    }
    let peer_did = context.shared.with(|world| world.did(peer));
    let Some(payload) = chunks::take(context, peer_did, inbound, &verified)? else { return Ok(None) };
    let whole = verify(context, payload).await?;
    if whole.transaction().destination != context.config.account {
        return Err("other-destination");
    }
    Ok(Some((whole, context.config.bugs.has(Bug::TombstonesInsteadOfWindow))))
}

async fn verify(context: &LifeContext, payload: Payload) -> Result<Verified, &'static str> {
    let now = context.host.wall_now();
    let verified = by_verifier(context, payload.decoding_work(), |verifier| verifier.verify(payload, now));
    verified.await.map_err(|error| error.id())
}

/// What the verifier of this life says; the work of it and `work` before it take their time.
pub(super) async fn by_verifier<Said>(
    context: &LifeContext,
    mut work: Work,
    asked: impl FnOnce(&mut Verifier) -> Said,
) -> Said {
    let said = {
        let mut verifier = context.verifier.lock().expect("one task at a time uses this lock");
        let said = asked(&mut verifier);
        add(&mut work, verifier.take_work());
        said
    };
    context.host.charge(work).await;
    said
}

pub(super) fn add(work: &mut Work, more: Work) {
    work.signatures += more.signatures;
    work.verifications += more.verifications;
    work.hashed_bytes += more.hashed_bytes;
    work.coded_bytes += more.coded_bytes;
}

/// Hands a transaction to the engine: staged at once, in lane order. With an injected bug it passes unjudged.
fn submit(
    context: &LifeContext,
    peer: NodeId,
    mut inbound: Box<Inbound>,
    verified: &Verified,
    is_unjudged: bool,
) -> Box<Waiting> {
    let (message, tag) = (inbound.message, inbound.tag);
    let (introducer, link) = introduced(context, peer, &inbound);
    let signed = verified.transaction();
    let origin = match message {
        Some(_) => context.shared.with(|world| world.did(tag.name.origin)),
        // By delegator, whatever the engine's key is. Only the workload's accounts are known beforehand.
        None => signed.seal.delegation.delegator.did(),
    };
    let (network_id, destination, class) = (context.config.network_id, signed.destination, signed.class());
    let transaction = Named {
        stream: StreamKey { network_id, origin, destination, class },
        sequence: signed.sequence,
        digest: *verified.digest(),
        expires: signed.expires(),
    };
    let application = context.application.as_ref();
    let of_namespace = application.is_some_and(|application| signed.data().starts_with(&application.prefix));
    let own = peer == tag.name.origin;
    let path = inbound.path.filter(|_| of_namespace && own && link.is_some());
    let passage = Passage {
        honest: own && tag.in_order && tag.replay.is_none() && !inbound.duplicate,
        copy: inbound.copy,
        link: path.map(|path| path.generation.0),
    };
    let witness = arrives(context, message, transaction, passage, introducer);
    let arrival = Arrival { introducer, link: link.as_deref(), witness: &witness };
    let admission = (!is_unjudged).then(|| context.streams.admit_here(verified, arrival));
    let record = record_of(admission.as_ref(), verified);
    let payload = of_namespace.then(|| signed.data().clone());
    if inbound.is_mail {
        inbound.payload = verified.payload().encoded().clone();
    }
    Box::new(Waiting { inbound, transaction, passage, record, admission, payload })
}

/// A transaction is handed to the engine; who signs for the node then.
pub(super) fn arrives(
    context: &LifeContext,
    message: Option<MessageId>,
    transaction: Named,
    passage: Passage,
    introducer: Introducer,
) -> Arc<Signer> {
    let (node, life) = (context.node, context.life);
    context.shared.with(|world| {
        let wall = world.wall_now(node);
        world.see(&Seen::Arrived { message, node, life, wall, transaction, passage, introducer });
        world.signer(node)
    })
}

/// The record that an admission looked at, or would have where the tables were not asked.
pub(super) fn record_of(admission: Option<&Admitting>, verified: &Verified) -> RecordName {
    let asked = admission.and_then(Admitting::record);
    asked.unwrap_or_else(|| record_name(&storage_key(Table::Receiver, verified.stream())))
}

/// Whom a frame is charged to, and the connection that it came over if that stands.
fn introduced(context: &LifeContext, peer: NodeId, inbound: &Inbound) -> (Introducer, Option<Arc<Link>>) {
    connections::settle(context);
    match inbound.path {
        None if inbound.is_mail => (Introducer::Slotless, None),
        // A handshake comes before its connection is admitted, or over none: what it opens is this node's own.
        None => (Introducer::Own, None),
        Some(_) if inbound.tag.out_of_band => (Introducer::Own, None),
        Some(path) => {
            let (slot, link) = context.slot_of(peer, path.generation);
            (Introducer::Slot(slot), link)
        }
    }
}

/// Sends a transaction on, with this node's signature as its last hop.
async fn relay(context: &LifeContext, peer: NodeId, inbound: &Inbound, verified: &Verified) {
    let (node, life) = (context.node, context.life);
    let signer = context.shared.with(|world| world.signer(node));
    if context.config.bugs.has(Bug::HopAdmits) {
        let (introducer, link) = introduced(context, peer, inbound);
        let arrival = Arrival { introducer, link: link.as_deref(), witness: &signer };
        // Nobody waits for it: its admission stands.
        drop(context.streams.admit_here(verified, arrival));
    }
    let (network_id, crypto) = (context.config.network_id, context.config.crypto);
    let payload = Payload::sign(verified.transaction().clone(), &signer, network_id, crypto);
    context.host.charge(payload.signing_work()).await;
    context.of.alive(|world| {
        world.see(&Seen::Relayed { message: inbound.message, node, life });
        world.relay_on(node, inbound, payload.encoded().clone());
    });
}

async fn handle(context: &LifeContext, class: Class, queue: &Queue) {
    let (node, life) = (context.node, context.life);
    loop {
        let mut waiting = std::future::poll_fn(|_| {
            let first = queue.lock().expect("one task alone uses this lock").pop_front();
            first.map_or(Poll::Pending, Poll::Ready)
        })
        .await;
        let answer = answer_of(context, &mut waiting).await;
        let dispatched = answer.is_some_and(|answer| answered(context, &waiting, answer));
        if dispatched {
            if let Some(payload) = &waiting.payload {
                let origin = waiting.transaction.stream.origin;
                namespace::act(context, waiting.inbound.message, origin, payload);
            }
            Wait::new(context.shared.clone(), move |world| world.start_stall(node, life, class)).await;
            let handler_ns = context.plan.profile.costs.handler_ns;
            Wait::new(context.shared.clone(), move |world| world.start_busy(node, life, handler_ns)).await;
        }
        context.of.alive(|world| {
            if dispatched {
                world.of_life(node).in_mailbox[waiting.transaction.stream.class.index()] -= 1;
                world.see(&Seen::Handled { message: waiting.inbound.message, node, life, class });
            }
            world.finish_inbound(node, &waiting.inbound);
        });
    }
}

/// The caller's answer; `None` when it gave up waiting.
async fn answer_of(context: &LifeContext, waiting: &mut Waiting) -> Option<Answer> {
    let Some(admission) = &mut waiting.admission else {
        return Some(Answer::Verdict(VerdictKind::First));
    };
    let (inbound, transaction) = (&waiting.inbound, waiting.transaction);
    let first = inbound.message.filter(|_| inbound.copy == 0 && !inbound.duplicate && !inbound.is_mail);
    let patience = first.and_then(|message| {
        let burst = burst_of(&context.plan, message);
        let gives_up = every(burst.cancel_admit_every, message.ordinal);
        gives_up.then(|| Duration::from_micros(burst.cancel_after_us))
    });
    let result = match patience {
        None => admission.await,
        Some(patience) => match select(admission, context.host.sleep(patience)).await {
            Either::Left((result, _)) => result,
            Either::Right(((), _)) => {
                let (node, life, message) = (context.node, context.life, inbound.message);
                context.see(&Seen::AdmissionAbandoned { message, node, life, transaction });
                return None;
            }
        },
    };
    Some(answer_to(result))
}

/// What an admission's result is to its caller.
pub(super) fn answer_to(result: Result<VerdictKind, AdmitError>) -> Answer {
    match result {
        Ok(verdict) => Answer::Verdict(verdict),
        Err(AdmitError::Replay { .. }) => Answer::Verdict(VerdictKind::Replay),
        Err(AdmitError::Fork { .. }) => Answer::Verdict(VerdictKind::Fork),
        Err(AdmitError::Stale { .. }) => Answer::Verdict(VerdictKind::Stale),
        Err(AdmitError::Refused(Refusal::Commit(CommitError::Failed(_)))) => Answer::FailedBatch,
        Err(AdmitError::Refused(Refusal::Unscheduled(_) | Refusal::Commit(CommitError::Unscheduled))) => {
            Answer::Unscheduled
        }
        Err(error) => Answer::Refused(error.id()),
    }
}

/// Tells the answer; whether the transaction is dispatched.
fn answered(context: &LifeContext, waiting: &Waiting, answer: Answer) -> bool {
    let (node, life) = (context.node, context.life);
    let &Waiting { ref inbound, transaction, passage, record, .. } = waiting;
    let message = inbound.message;
    let dispatched = context.of.alive(|world| {
        world.see(&Seen::Answered { message, node, life, transaction, record, passage, answer });
        if inbound.is_mail {
            world.mail_judged(node, inbound, transaction, answer);
            return false;
        }
        let Answer::Verdict(verdict) = answer else { return false };
        if !verdict.dispatches() {
            return false;
        }
        if !world.takes_into_mailbox(node, transaction.stream.class) {
            world.record_link(node, LinkEvent::Dropped { message });
            return false;
        }
        let (intended_ns, sent_ns) = (inbound.tag.intended.0, inbound.tag.sent.0);
        world.see(&Seen::Dispatched { message, node, life, transaction, verdict, intended_ns, sent_ns });
        true
    });
    dispatched == Some(true)
}
