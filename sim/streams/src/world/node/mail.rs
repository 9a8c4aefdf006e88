//! The two tasks that receive a node's mail.
//!
//! [`drain`] fetches the relay inbox and has the engine admit each mail, which puts it in custody and
//! dispatches it. [`take`] plays the application: it later takes each dispatched mail out of custody and
//! deletes it from the carriers.
//!
//! The node's `untaken` queue passes dispatched mail from the first task to the second.
//!
//! With `mail.cancel_per_mille`, both tasks drop some of their calls into the engine while those are waiting.

use super::Process;
use super::events::Admission;
use crate::conformance::verification::mail::{held_at, is_held_ahead};
use crate::event::transaction::{Passage, Transaction};
use crate::metrics::NO_LATENCY;
use crate::model::DrainPass;
use crate::world::mail::{MailId, NextTake};
use crate::world::prelude::*;
use futures_util::FutureExt;
use futures_util::future::select;
use groundhog_core::plan::Dice;
use groundhog_engine::streams::Introducer;
use groundhog_engine::streams::node::{Application, Step};
use std::collections::VecDeque;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::MutexGuard;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::time::Duration;

impl Process {
    /// Whether the application cancels the `call` that starts now.
    fn cancels(&self, call: &str) -> bool {
        let per_mille = self.plan.config.options.cancel_mail_per_mille;
        if per_mille == 0 {
            return false;
        }
        let now = self.with_world(|world| world.now());
        now.as_us() < self.plan.quiesce_us && Dice::new(self.plan.seed, call, now.0).per_mille(per_mille)
    }
}

/// Drains the inbox at the boot, and then after ring maintenance, or every `every_us` if there is no ring.
pub(super) async fn drain(process: Arc<Process>, every_us: u64) {
    let node = process.node;
    let auditor = process.with_world(|world| world.auditor(Component::RelayInbox, node));
    let application = MailApplication {
        process: &process,
        auditor,
        undispatched: AtomicI32::new(0),
        is_cancelled: AtomicBool::new(false),
        has_dispatched: AtomicBool::new(false),
        unanswered: Mutex::default(),
    };
    let period_ns = every_us.saturating_mul(1_000);
    if !process.plan.ending.fetches_at_boot {
        wait_for_pass(&process, period_ns).await;
    }
    let mut early_cancellations = 0;
    loop {
        let mails = process.if_alive(|world| world.read_inbox(node)).unwrap_or_default();
        let has_mail = !mails.is_empty();
        if has_mail {
            let now = process.with_world(|world| world.wall_now(node));
            let mut fetched = Vec::new();
            let mut ahead = Vec::new();
            for (mail_id, bytes) in &mails {
                if !is_held_ahead(bytes, now) {
                    fetched.push(mail_id.transaction);
                } else if process.oracle().is_valid_mail(bytes) {
                    ahead.extend(held_at(bytes).map(|held| (mail_id.transaction, held)));
                }
            }
            let inbox_len = mails.len();
            let began =
                DrainPass::Began { life: process.life, inbox_len, early_cancellations, fetched, ahead };
            process.if_alive(|world| world.observe(node, &began));
        }
        let inbox =
            mails.into_iter().map(|(mail_id, bytes)| (mail_id.transaction.digest, bytes, mail_id)).collect();
        let discard = |mail_id: &MailId| {
            process.if_alive(|world| world.delete_mail(node, &mail_id.transaction.digest));
        };
        // Run one pass of the engine over the inbox. It calls `discard` for each mail that it deletes.
        let waiting =
            application.run_until_cancelled(process.drain_checked(inbox, &application, discard)).await;
        if has_mail {
            match (&waiting, application.has_dispatched.swap(false, Ordering::Relaxed)) {
                (None, false) => early_cancellations += 1,
                (Some(_), true) => early_cancellations = 0,
                _ => {}
            }
            let end = waiting.map_or(DrainPass::Cancelled, |waiting| DrainPass::Ended { waiting });
            process.if_alive(|world| world.observe(node, &end));
            let undispatched = application.undispatched.load(Ordering::Relaxed);
            application.auditor.compare("the number of mails admitted but not dispatched", undispatched, 0);
        }
        wait_for_pass(&process, period_ns).await;
    }
}

async fn wait_for_pass(process: &Process, period_ns: u64) {
    let node = process.node;
    let request = process.wait_for(|world, waker| world.volatile(node).drain_requests.poll_pop(waker));
    if process.plan.ring.is_some() {
        return request.await;
    }
    let host = process.machine.host();
    let mut wait_ns = period_ns;
    if let Some(skipped_ns) = process.with_world(|world| world.time_without_passes_ns(node, period_ns)) {
        let began = host.monotonic_now();
        select(pin!(request), pin!(host.sleep(Duration::from_nanos(skipped_ns)))).await;
        // The passes that remain keep their times.
        wait_ns -= (host.monotonic_now().0 - began.0) % period_ns;
    }
    host.sleep(Duration::from_nanos(wait_ns)).await;
}

/// Queues dispatched mail for [`take`].
struct MailApplication<'a> {
    process: &'a Process,
    /// Reports a violation of the relay inbox's invariant if a compared value differs from the expected one.
    auditor: Auditor,
    /// Admissions minus dispatches. It must be 0 after each complete pass, because every admitted mail is dispatched.
    undispatched: AtomicI32,
    /// Whether the pass is dropped when it next waits.
    is_cancelled: AtomicBool,
    /// Whether the pass has finished a dispatch.
    has_dispatched: AtomicBool,
    /// The mail whose admissions are in progress, oldest first.
    unanswered: Mutex<VecDeque<MailId>>,
}

impl MailApplication<'_> {
    /// Returns `None` if the pass was cancelled.
    async fn run_until_cancelled<T>(&self, pass: impl Future<Output = T>) -> Option<T> {
        self.is_cancelled.store(false, Ordering::Relaxed);
        let result = {
            let mut pass = pin!(pass);
            poll_fn(|context| match pass.as_mut().poll(context) {
                Poll::Pending if self.is_cancelled.load(Ordering::Relaxed) => Poll::Ready(None),
                polled => polled.map(Some),
            })
            .await
        };
        if result.is_some() {
            return result;
        }
        let Process { node, life, .. } = *self.process;
        self.process.if_alive(|world| world.volatile(node).unfinished_mail_calls -= 1);
        self.undispatched.store(0, Ordering::Relaxed);
        let abandoned = std::mem::take(&mut *self.unanswered());
        for MailId { message, transaction } in abandoned {
            self.process.record(&Observed::AdmissionAbandoned { message, node, life, transaction });
        }
        None
    }

    fn unanswered(&self) -> MutexGuard<'_, VecDeque<MailId>> {
        self.unanswered.lock().expect("nothing panics under this lock")
    }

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
        if self.process.cancels("dispatch of mail") {
            self.is_cancelled.store(true, Ordering::Relaxed);
            return pending().await;
        }
        self.has_dispatched.store(true, Ordering::Relaxed);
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
        let node = self.process.node;
        let MailId { message, transaction } = *mail_id;
        if let Step::Admitting { introducer, connected, .. } = step {
            // Mail must be charged to the inbox, and must not count as arriving over an open connection.
            self.process.pipeline_auditor.compare(
                "the source of a mail",
                (introducer, connected),
                (Introducer::Inbox, false),
            );
            self.check_not_awaiting_take(&transaction);
            self.unanswered().push_back(*mail_id);
            self.is_cancelled.fetch_or(self.process.cancels("admission of mail"), Ordering::Relaxed);
        }
        if let Step::Answered { result, .. } = step {
            self.unanswered().pop_front();
            self.undispatched.fetch_add(result.is_ok().into(), Ordering::Relaxed);
        }
        // A rejected mail failed verification, so it never reaches admission or custody.
        if let Step::Rejected(error) = step {
            let reason = error.id();
            self.process.record_rejection(message, error);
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
        let taking = process.engine.take_mail(&stream, sequence, &digest);
        let result = if process.cancels("take of mail") { taking.now_or_never() } else { Some(taking.await) };
        process.if_alive(|world| world.volatile(node).unfinished_mail_calls -= 1);
        // This set is separate from the `untaken` queue. `drain_checked` adds each dispatched mail to it, and
        // checks later passes against it.
        process.untaken_mail().remove(&digest);
        process.if_alive(|world| match result {
            None => world.record_mail(node, mail_id, MailStep::TAKE_CANCELLED),
            Some(Ok(())) => {
                world.record_mail(node, mail_id, MailStep::Taken);
                world.delete_mail(node, &digest);
            }
            Some(Err(error)) => world.record_mail(node, mail_id, MailStep::NotTaken { reason: error.id() }),
        });
    }
}
