//! The tasks that drain a node's relay inbox and take the dispatched mail.

use super::Process;
use super::events::Admission;
use crate::protections::streams::event::transaction::{MailStep, Passage, Transaction};
use crate::protections::streams::metrics::NO_LATENCY;
use crate::protections::streams::world::mail::Letter;
use crate::protections::streams::world::prelude::*;
use groundhog_engine::streams::node::{Application, Step};
use groundhog_engine::streams::record::Introducer;
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::VerdictKind;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

/// Drains the inbox after ring maintenance, or every `every_us` if there is no ring.
pub(super) async fn drain(process: Arc<Process>, every_us: u64) {
    let node = process.node;
    let auditor = process.with_world(|world| world.auditor(Component::RelayInbox, node));
    let application = MailApplication { process: &process, auditor, undispatched: AtomicI32::new(0) };
    loop {
        if process.plan.ring.is_some() {
            process.wait_for(|world, waker| world.volatile(node).drain.pop(waker)).await;
        } else {
            process.machine.host().sleep(Duration::from_micros(every_us)).await;
        }
        let letters = process.if_alive(|world| world.read_inbox(node)).unwrap_or_default();
        let has_mail = !letters.is_empty();
        let inbox =
            letters.into_iter().map(|(letter, bytes)| (letter.transaction.digest, bytes, letter)).collect();
        let discard = |letter: &Letter| {
            process.if_alive(|world| world.delete_mail(node, &letter.transaction.digest));
        };
        process.drain_checked(inbox, &application, discard).await;
        if has_mail {
            let undispatched = application.undispatched.load(Ordering::Relaxed);
            application.auditor.compare("the number of mails admitted but not dispatched", undispatched, 0);
        }
    }
}

/// Queues dispatched mail for [`take`].
struct MailApplication<'a> {
    process: &'a Process,
    auditor: Auditor,
    /// Admissions minus dispatches.
    undispatched: AtomicI32,
}

impl Application<Letter> for MailApplication<'_> {
    async fn dispatch(&self, letter: &Letter, _: &Verified, verdict: VerdictKind) {
        self.undispatched.fetch_sub(1, Ordering::Relaxed);
        let Process { node, life, .. } = *self.process;
        let Letter { message, transaction } = *letter;
        self.process.if_alive(|world| {
            world.see(&Observed::Dispatched {
                message,
                node,
                life,
                transaction,
                verdict,
                intended_ns: NO_LATENCY,
                sent_ns: NO_LATENCY,
            });
            let now = world.now();
            world.volatile(node).untaken.push((now, *letter));
            world.see(&Observed::Handled { message, node, life, class: transaction.stream.class });
        });
    }

    fn observe(&self, letter: &mut Letter, step: Step<'_>) {
        let Process { node, life, .. } = *self.process;
        let Letter { message, transaction } = *letter;
        if let Step::Admitting { introducer, connected, .. } = step {
            self.process.pipeline.compare(
                "the source of a mail",
                (introducer, connected),
                (Introducer::Inbox, false),
            );
            self.process.if_alive(|world| {
                let untaken = &world.volatile(node).untaken.waiting;
                let is_untaken =
                    untaken.iter().any(|(_, other)| other.transaction.digest == transaction.digest);
                self.auditor.compare("readmission of untaken mail", is_untaken, false);
            });
        }
        if let Step::Answered { result: Ok(_), .. } = step {
            self.undispatched.fetch_add(1, Ordering::Relaxed);
        }
        if let Step::Rejected(error) = step {
            let reason = error.id();
            self.process.record(&Observed::Unverified { message, node, life, reason });
            self.process.if_alive(|world| world.record_mail(node, *letter, MailStep::NotTaken { reason }));
        } else {
            let admission =
                Admission { message, transaction, passage: Passage::FROM_INBOX, is_link_local: false };
            self.process.record_admission(admission, step);
        }
    }
}

/// Takes dispatched mail out of custody, one at a time, after the delay that the plan specifies.
pub(super) async fn take(process: Arc<Process>) {
    let node = process.node;
    loop {
        let letter = match process.wait_for(|world, waker| world.next_to_take(node, waker)).await {
            Ok(letter) => letter,
            Err(wait_ns) => {
                process.machine.host().sleep(Duration::from_nanos(wait_ns)).await;
                continue;
            }
        };
        process.if_alive(|world| world.record_mail(node, letter, MailStep::Taking));
        let Transaction { stream, sequence, digest, .. } = letter.transaction;
        process.if_alive(|world| world.volatile(node).mail_calls += 1);
        let result = process.engine.take_mail(&stream, sequence, &digest).await;
        process.if_alive(|world| world.volatile(node).mail_calls -= 1);
        process.untaken_mail().remove(&digest);
        process.if_alive(|world| match result {
            Ok(()) => {
                world.record_mail(node, letter, MailStep::Taken);
                world.delete_mail(node, &digest);
            }
            Err(error) => world.record_mail(node, letter, MailStep::NotTaken { reason: error.id() }),
        });
    }
}
