//! Runs one pass of the engine over a relay inbox, and checks what it does with each mail.
//!
//! The caller attaches its own data, a *tag*, to each mail. The engine reports each step of the mail to the
//! caller's [`Application`], together with that tag. [`CheckedPass`] wraps both, to make two checks:
//!
//! - `streams/verification` compares each result of verification with the prediction of the oracle.
//! - `streams/mail-drain` requires, after the pass, a reason for each mail that was left or deleted.
//!
//! Both checks need the node's clock, because a mail must wait while its hold time is ahead of that clock.
//! The engine's exact readings are unknown, so the checks use bounds.

use super::Process;
use crate::conformance::drain::{DrainedMail, check_pass};
use crate::model::Wait;
use crate::world::prelude::*;
use groundhog_engine::streams::node::{Application, Mail, Step};

/// The caller's tag, and what the checks need to know about the mail. The engine's tag is a mutable borrow of
/// this, so that it can still be read after the pass.
struct TrackedMail<Tag> {
    tag: Tag,
    /// What the engine has done with the mail so far.
    history: DrainedMail,
}

/// Checks each step of a pass before the application sees it.
struct CheckedPass<'a, A> {
    process: &'a Process,
    application: &'a A,
    /// The node's clock at the start of the pass.
    started_at: WallMs,
    /// The number of clock adjustments in the run before the pass.
    clock_changes: u64,
    has_one_mail: bool,
}

impl<A> CheckedPass<'_, A> {
    /// The node's clock, unless the node has crashed or a clock has been adjusted during the pass. After an
    /// adjustment, the current reading is no longer a bound on the earlier ones.
    fn now_if_clock_unadjusted(&self) -> Option<WallMs> {
        let node = self.process.node;
        let now = self.process.if_alive(|world| {
            let is_unadjusted = world.clock_changes() == self.clock_changes;
            is_unadjusted.then(|| world.wall_now(node))
        });
        now.flatten()
    }
}

impl<'m, Tag: Sync, A: Application<Tag>> Application<&'m mut TrackedMail<Tag>> for CheckedPass<'_, A> {
    async fn dispatch(&self, mail: &&'m mut TrackedMail<Tag>, message: &Verified, verdict: VerdictKind) {
        self.application.dispatch(&mail.tag, message, verdict).await;
        // If the dispatch is cancelled, the next pass must deliver the mail again.
        self.process.untaken_mail().insert(*message.digest());
    }

    fn observe(&self, mail: &mut &'m mut TrackedMail<Tag>, step: Step<'_>) {
        mail.history.note(&step, self.process.plan.config.options.custody_entries.get());
        // The result of verification: a mail reaches admission only if it is valid.
        let verdict = match step {
            Step::Rejected(error) => Some(Err(error.id())),
            Step::Admitting { message, .. } => Some(Ok(message)),
            _ => None,
        };
        if let Some(verdict) = verdict {
            // A mail whose hold time is ahead of even the latest possible reading must not be admitted. The
            // engine read its clock before it spent time on verification. For a single mail, that reading is
            // the one at the start of the pass. Otherwise the current time is an upper bound.
            let latest_clock =
                if self.has_one_mail { Some(self.started_at) } else { self.now_if_clock_unadjusted() };
            self.process.oracle().check_mail(
                &mail.history.bytes,
                verdict,
                latest_clock,
                &self.process.verification_auditor,
            );
        }
        self.application.observe(&mut mail.tag, step);
    }
}

impl Process {
    /// Passes an inbox to the engine. Each mail comes with the digest under which its carrier stores it.
    /// `discard` is called for each mail that the engine deletes. Returns the due mail that still waits.
    pub(super) async fn drain_checked<Tag: Send + Sync>(
        &self,
        inbox: Vec<(Digest, Bytes, Tag)>,
        application: &impl Application<Tag>,
        mut discard: impl FnMut(&Tag) + Send,
    ) -> Vec<(Digest, Wait)> {
        let node = self.node;
        let (started_at, clock_changes) =
            self.with_world(|world| (world.wall_now(node), world.clock_changes()));
        let has_one_mail = inbox.len() == 1;
        let pass = CheckedPass { process: self, application, started_at, clock_changes, has_one_mail };
        let mut digests = Vec::new();
        let mut mails = Vec::new();
        for (digest, bytes, tag) in inbox {
            // A mail is untaken if an earlier pass dispatched it and the application has not taken it yet.
            let is_untaken = self.untaken_mail().contains(&digest);
            let history = DrainedMail::new(bytes, is_untaken);
            mails.push(TrackedMail { tag, history });
            digests.push(digest);
        }
        let mut offered = Vec::new();
        for (digest, mail) in digests.iter().zip(&mut mails) {
            offered.push(Mail::new(*digest, mail.history.bytes.clone(), mail));
        }
        let delete = |mail: &mut TrackedMail<Tag>| {
            mail.history.is_deleted = true;
            discard(&mail.tag);
        };
        // Count the call while it runs, so that the end of the run can detect one that hangs.
        self.if_alive(|world| world.volatile(node).unfinished_mail_calls += 1);
        self.engine.drain_inbox(offered, &pass, delete).await;
        let is_alive = self.if_alive(|world| world.volatile(node).unfinished_mail_calls -= 1).is_some();
        if !is_alive {
            return Vec::new();
        }
        // The start of the pass is a lower bound on the engine's readings, unless a clock was adjusted.
        // A mail that was already due then cannot have been left because of its hold time.
        let is_clock_unadjusted = pass.now_if_clock_unadjusted().is_some();
        let earliest_clock = is_clock_unadjusted.then_some(started_at);
        let histories: Vec<_> = mails.iter().map(|mail| &mail.history).collect();
        let waits = check_pass(&histories, earliest_clock, &self.mail_drain_auditor);
        digests.into_iter().zip(waits).filter_map(|(digest, wait)| Some((digest, wait?))).collect()
    }
}
