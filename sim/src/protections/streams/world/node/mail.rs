//! A node's own mail: drain passes over its relay inbox, and the application that takes what was dispatched.
//!
//! Promise: a pass delivers what it reads in order, through the same admission as everything else, and ends where custody
//! is full; mail is the application's only once the take is durable.

use super::LifeContext;
use super::lane::{answer_to, arrives, by_verifier, record_of};
use crate::protections::streams::event::transaction::{Answer, MailStep, Passage};
use crate::protections::streams::invariants::stall_ends::CUSTODY_FULL;
use crate::protections::streams::metrics::NO_LATENCY;
use crate::protections::streams::world::mail::Letter;
use crate::protections::streams::world::prelude::*;
use groundhog_engine::streams::Arrival;
use groundhog_engine::streams::inbox::HeldMail;
use groundhog_engine::streams::record::Introducer;
use groundhog_engine::streams::verify::{Verified, Verifier};
use std::time::Duration;

/// Why mail is left where it is: a later pass may deliver it.
const HELD_AHEAD: &str = "held-ahead";

/// Drains the inbox again and again: a member of a ring at its maintenance passes, any other node at times of its own.
pub async fn drain(context: Arc<LifeContext>, every_us: u64) {
    loop {
        if context.plan.ring.is_some() {
            context.next(|world, waker| world.of_life(context.node).drain.pop(waker)).await;
        } else {
            context.host.sleep(Duration::from_micros(every_us)).await;
        }
        pass(&context).await;
    }
}

async fn pass(context: &LifeContext) {
    let node = context.node;
    let read = context.of.alive(|world| world.read_inbox(node)).unwrap_or_default();
    let transactions = read.iter().map(|(letter, _)| letter.transaction);
    let named =
        transactions.map(|transaction| (transaction.stream, transaction.sequence, transaction.digest));
    context.streams.drained(&named.collect::<Vec<_>>());
    for (letter, mail) in read {
        let digest = letter.transaction.digest;
        let has_it = context.shared.with(|world| world.of_life(node).mail_in_hand.contains(&digest));
        if !has_it && !deliver(context, letter, mail).await {
            return;
        }
    }
}

/// Delivers one mail; whether the pass goes on.
async fn deliver(context: &LifeContext, letter: Letter, mail: Bytes) -> bool {
    let (node, life) = (context.node, context.life);
    let Letter { message, transaction } = letter;
    let verified = match witness(context, mail).await {
        Ok(verified) => verified,
        Err(HELD_AHEAD) => return true,
        Err(reason) => {
            context.of.alive(|world| {
                world.see(&Seen::Unverified { message, node, life, reason });
                world.tell_of_mail(node, letter, MailStep::NotTaken { reason });
                world.fetched(node, &transaction.digest);
            });
            return true;
        }
    };
    let (passage, introducer) = (Passage::FROM_INBOX, Introducer::Inbox);
    let signer = arrives(context, message, transaction, passage, introducer);
    let mut admission =
        context.streams.admit(&verified, Arrival { introducer, link: None, witness: &signer });
    let record = record_of(Some(&admission), &verified);
    let answer = answer_to((&mut admission).await);
    context.see(&Seen::Answered { message, node, life, transaction, record, passage, answer });
    match answer {
        Answer::Verdict(verdict) => {
            let (intended_ns, sent_ns) = (NO_LATENCY, NO_LATENCY);
            let seen = Seen::Dispatched { message, node, life, transaction, verdict, intended_ns, sent_ns };
            context.of.alive(|world| {
                if !verdict.dispatches() {
                    // For good: it was admitted another way, or never can be.
                    return world.fetched(node, &transaction.digest);
                }
                world.see(&seen);
                let now = world.now();
                let of_life = world.of_life(node);
                if of_life.mail_in_hand.insert(transaction.digest) {
                    of_life.untaken.push((now, letter));
                }
                world.see(&Seen::Handled { message, node, life, class: transaction.stream.class });
            });
            true
        }
        Answer::Refused(CUSTODY_FULL) | Answer::Unscheduled => false,
        Answer::Refused(_) | Answer::FailedBatch => true,
    }
}

/// The mail as it verifies; or why it does not, in kebab case.
async fn witness(context: &LifeContext, mail: Bytes) -> Result<Verified, &'static str> {
    let held = HeldMail::decode(mail).map_err(|_| "undecodable")?;
    let (work, now) = (held.work(0), context.host.wall_now());
    let witnessed = |verifier: &mut Verifier| held.witness(context.config.account, now, verifier);
    by_verifier(context, work, witnessed).await.map_err(|error| error.id())
}

/// Takes mail as the application's policy has it, one after the other.
pub async fn take(context: Arc<LifeContext>) {
    let node = context.node;
    loop {
        let letter = match context.next(|world, waker| world.next_to_take(node, waker)).await {
            Ok(letter) => letter,
            Err(wait_ns) => {
                context.host.sleep(Duration::from_nanos(wait_ns)).await;
                continue;
            }
        };
        context.of.alive(|world| world.tell_of_mail(node, letter, MailStep::Taking));
        let transaction = &letter.transaction;
        let taken = context.streams.taken(&transaction.stream, transaction.sequence, &transaction.digest);
        let refused = taken.await.err().map(|error| MailStep::NotTaken { reason: error.id() });
        context.of.alive(|world| {
            world.tell_of_mail(node, letter, refused.unwrap_or(MailStep::Taken));
            world.of_life(node).mail_in_hand.remove(&transaction.digest);
            if refused.is_none() {
                world.fetched(node, &transaction.digest);
            }
        });
    }
}
