//! The task that fetches mail from hostile carriers.

use super::Process;
use crate::protections::streams::world::hostile::MailVerdict;
use crate::protections::streams::world::prelude::*;
use groundhog_engine::streams::node::{Application, Mail, Step};
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::VerdictKind;

/// Passes each mail to the engine and checks its verdict, until the node crashes.
pub(super) async fn drain(process: Arc<Process>) {
    let Process { node, life, .. } = *process;
    loop {
        let action = process.wait_for(|world, waker| world.volatile(node).hostile_mail.pop(waker)).await;
        let mail = process.with_world(|world| {
            let now = world.wall_now(node);
            let peer = world.streams_mut().hostile_peers.get_mut(&action).expect("the action has run");
            process.framing.call(|| peer.mail(now))
        });
        let Some((bytes, expected)) = mail else { continue };
        let mut verdict = MailVerdict::Deferred;
        let mut is_discarded = false;
        let inbox = vec![Mail::new([0; 32], bytes, &mut verdict)];
        process.engine.drain_inbox(inbox, &VerdictRecorder, |_| is_discarded = true).await;
        process.framing.compare("the verdict on an invalid mail", verdict, expected);
        process.framing.compare(
            "deletion of an invalid mail",
            is_discarded,
            expected != MailVerdict::Deferred,
        );
        if let MailVerdict::Rejected(reason) = verdict {
            process.record(&Seen::Unverified { message: None, node, life, reason });
        }
    }
}

/// Stores the verdict in the mail's tag.
struct VerdictRecorder;

impl<'a> Application<&'a mut MailVerdict> for VerdictRecorder {
    async fn dispatch(&self, _: &&'a mut MailVerdict, _: &Verified, _: VerdictKind) {}

    fn observe(&self, verdict: &mut &'a mut MailVerdict, step: Step<'_>) {
        **verdict = match step {
            Step::Rejected(error) => MailVerdict::Rejected(error.id()),
            _ => MailVerdict::Verified,
        };
    }
}
