//! The two tasks that receive a node's mail.
//!
//! [`drain`] fetches the relay inbox and has the engine admit each mail, which puts it in custody and
//! dispatches it. [`take`] plays the application: it later takes each dispatched mail out of custody and
//! deletes it from the carriers.
//!
//! The node's `untaken` queue passes dispatched mail from the first task to the second.

use super::Process;
use super::events::Admission;
use crate::protections::streams::event::transaction::{MailStep, Passage, Transaction};
use crate::protections::streams::metrics::NO_LATENCY;
use crate::protections::streams::world::mail::{MailId, NextTake};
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
            process.wait_for(|world, waker| world.volatile(node).drain_requests.pop(waker)).await;
        } else {
            process.machine.host().sleep(Duration::from_micros(every_us)).await;
        }
        let mails = process.if_alive(|world| world.read_inbox(node)).unwrap_or_default();
        let has_mail = !mails.is_empty();
        let inbox =
            mails.into_iter().map(|(mail_id, bytes)| (mail_id.transaction.digest, bytes, mail_id)).collect();
        let discard = |mail_id: &MailId| {
            process.if_alive(|world| world.delete_mail(node, &mail_id.transaction.digest));
        };
        // Run one pass of the engine over the inbox. It calls `discard` for each mail that it deletes.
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
    /// Reports a violation of the relay inbox's invariant if a compared value differs from the expected one.
    auditor: Auditor,
    /// Admissions minus dispatches. It must be 0 after each pass, because every admitted mail is dispatched.
    undispatched: AtomicI32,
}

impl MailApplication<'_> {
    /// Checks that a mail is not admitted again while it waits for the application to take it.
    fn check_not_awaiting_take(&self, transaction: &Transaction) {
        self.process.if_alive(|world| {
            let untaken = &world.volatile(self.process.node).untaken.waiting;
            let is_untaken = untaken.iter().any(|(_, other)| other.transaction.digest == transaction.digest);
            self.auditor
                .require(!is_untaken, "a mail was admitted again before the application had taken it");
        });
    }
}

impl Application<MailId> for MailApplication<'_> {
    async fn dispatch(&self, mail_id: &MailId, _: &Verified, verdict: VerdictKind) {
        self.undispatched.fetch_sub(1, Ordering::Relaxed);
        let Process { node, life, .. } = *self.process;
        let MailId { message, transaction } = *mail_id;
        self.process.if_alive(|world| {
            world.record_observed(&Observed::Dispatched {
                message,
                node,
                life,
                transaction,
                verdict,
                // Mail is left out of the latency metrics.
                intended_ns: NO_LATENCY,
                sent_ns: NO_LATENCY,
            });
            let now = world.now();
            world.volatile(node).untaken.push((now, *mail_id));
            world.record_observed(&Observed::Handled {
                message,
                node,
                life,
                class: transaction.stream.class,
            });
        });
    }

    fn observe(&self, mail_id: &mut MailId, step: Step<'_>) {
        let Process { node, life, .. } = *self.process;
        let MailId { message, transaction } = *mail_id;
        if let Step::Admitting { introducer, connected, .. } = step {
            // Mail must be charged to the inbox, and must not count as arriving over an open connection.
            self.process.pipeline_auditor.compare(
                "the source of a mail",
                (introducer, connected),
                (Introducer::Inbox, false),
            );
            self.check_not_awaiting_take(&transaction);
        }
        if let Step::Answered { result: Ok(_), .. } = step {
            self.undispatched.fetch_add(1, Ordering::Relaxed);
        }
        // A rejected mail failed verification, so it never reaches admission or custody.
        if let Step::Rejected(error) = step {
            let reason = error.id();
            self.process.record(&Observed::Unverified { message, node, life, reason });
            self.process.if_alive(|world| world.record_mail(node, *mail_id, MailStep::NotTaken { reason }));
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
        let mail_id = match process.wait_for(|world, waker| world.next_to_take(node, waker)).await {
            NextTake::Now(mail_id) => mail_id,
            NextTake::Later { wait_ns } => {
                process.machine.host().sleep(Duration::from_nanos(wait_ns)).await;
                continue;
            }
        };
        process.if_alive(|world| world.record_mail(node, mail_id, MailStep::Taking));
        let Transaction { stream, sequence, digest, .. } = mail_id.transaction;
        // Count the call while it runs, so that the end of the run can detect one that hangs.
        process.if_alive(|world| world.volatile(node).unfinished_mail_calls += 1);
        let result = process.engine.take_mail(&stream, sequence, &digest).await;
        process.if_alive(|world| world.volatile(node).unfinished_mail_calls -= 1);
        // This set is separate from the `untaken` queue. `drain_checked` adds each dispatched mail to it, and
        // checks later passes against it.
        process.untaken_mail().remove(&digest);
        process.if_alive(|world| match result {
            Ok(()) => {
                world.record_mail(node, mail_id, MailStep::Taken);
                world.delete_mail(node, &digest);
            }
            Err(error) => world.record_mail(node, mail_id, MailStep::NotTaken { reason: error.id() }),
        });
    }
}
