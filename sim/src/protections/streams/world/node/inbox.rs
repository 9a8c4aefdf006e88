//! Runs one pass of the engine over a relay inbox, and checks what it does with each mail.

use super::Process;
use crate::protections::streams::conformance::drain::{DrainedMail, check_pass};
use bytes::Bytes;
use groundhog_engine::streams::node::{Application, Mail, Step};
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::{Digest, VerdictKind};
use groundhog_engine::units::WallMs;

struct TrackedMail<Tag> {
    tag: Tag,
    drained: DrainedMail,
    is_first: bool,
}

/// Checks each step of a pass before the application sees it.
struct CheckedPass<'a, A> {
    process: &'a Process,
    application: &'a A,
    started: WallMs,
    clock_changes: u64,
}

impl<A> CheckedPass<'_, A> {
    /// The node's clock, unless the node has crashed or a clock has been adjusted during the pass.
    fn steady_clock(&self) -> Option<WallMs> {
        let node = self.process.node;
        self.process
            .if_alive(|world| (world.clock_changes() == self.clock_changes).then(|| world.wall_now(node)))?
    }
}

impl<'m, Tag: Sync, A: Application<Tag>> Application<&'m mut TrackedMail<Tag>> for CheckedPass<'_, A> {
    async fn dispatch(&self, mail: &&'m mut TrackedMail<Tag>, message: &Verified, verdict: VerdictKind) {
        self.process.untaken_mail().insert(*message.digest());
        self.application.dispatch(&mail.tag, message, verdict).await;
    }

    fn observe(&self, mail: &mut &'m mut TrackedMail<Tag>, step: Step<'_>) {
        mail.drained.note(&step);
        let verdict = match step {
            Step::Rejected(error) => Some(Err(error.id())),
            Step::Admitting { message, .. } => Some(Ok(message)),
            _ => None,
        };
        if let Some(verdict) = verdict {
            // The engine read its clock before it spent time on verification.
            let latest = if mail.is_first { Some(self.started) } else { self.steady_clock() };
            self.process.oracle().check_mail(
                &mail.drained.bytes,
                verdict,
                latest,
                &self.process.verification,
            );
        }
        self.application.observe(&mut mail.tag, step);
    }
}

impl Process {
    /// Passes an inbox to the engine. Each mail comes with the digest under which its carrier stores it.
    pub(super) async fn drain_checked<Tag: Send + Sync>(
        &self,
        inbox: Vec<(Digest, Bytes, Tag)>,
        application: &impl Application<Tag>,
        mut discard: impl FnMut(&Tag) + Send,
    ) {
        let node = self.node;
        let (started, clock_changes) = self.with_world(|world| (world.wall_now(node), world.clock_changes()));
        let pass = CheckedPass { process: self, application, started, clock_changes };
        let mut digests = Vec::new();
        let mut mails = Vec::new();
        for (digest, bytes, tag) in inbox {
            let drained = DrainedMail::new(bytes, self.untaken_mail().contains(&digest));
            mails.push(TrackedMail { tag, drained, is_first: digests.is_empty() });
            digests.push(digest);
        }
        let mut offered = Vec::new();
        for (digest, mail) in digests.into_iter().zip(&mut mails) {
            offered.push(Mail::new(digest, mail.drained.bytes.clone(), mail));
        }
        let delete = |mail: &mut TrackedMail<Tag>| {
            mail.drained.is_deleted = true;
            discard(&mail.tag);
        };
        self.if_alive(|world| world.volatile(node).mail_calls += 1);
        self.engine.drain_inbox(offered, &pass, delete).await;
        if self.if_alive(|world| world.volatile(node).mail_calls -= 1).is_some() {
            let earliest = pass.steady_clock().map(|_| started);
            check_pass(mails.iter().map(|mail| &mail.drained), earliest, &self.mail_drain);
        }
    }
}
