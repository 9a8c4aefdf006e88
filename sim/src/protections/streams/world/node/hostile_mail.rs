//! The task that fetches mail from hostile carriers.

use super::Process;
use crate::protections::streams::conformance::verification::mail::is_held_ahead;
use crate::protections::streams::workload::hostile::Hostility;
use crate::protections::streams::world::hostile::MailVerdict;
use crate::protections::streams::world::prelude::*;
use groundhog_engine::streams::inbox::HeldMail;
use groundhog_engine::streams::node::{Application, Mail, Step};
use groundhog_engine::streams::verify::{Verified, Verifier};
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::WallMs;

const MAILS_PER_PASS: usize = 3;

/// Passes each mail to the engine and checks its verdict, until the node crashes.
pub(super) async fn drain(process: Arc<Process>) {
    let Process { node, life, .. } = *process;
    loop {
        let action = process.wait_for(|world, waker| world.volatile(node).hostile_mail.pop(waker)).await;
        if process.plan.hostilities[&action] == Hostility::MailFields {
            drain_altered(&process, action).await;
            continue;
        }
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
            process.record(&Observed::Unverified { message: None, node, life, reason });
        }
    }
}

/// Runs a pass over mail that the engine must not admit, because no carrier of the simulation knows it.
async fn drain_altered(process: &Process, action: ActionId) {
    let mut inbox = Vec::new();
    for _ in 0..MAILS_PER_PASS {
        let (now, bytes) = process.with_world(|world| {
            let now = world.wall_now(process.node);
            let peer = world.streams_mut().hostile_peers.get_mut(&action).expect("the action has run");
            (now, peer.mail_with_odd_field(now))
        });
        // Later in the pass, the clock may have caught up with a mail that is held ahead.
        let must_wait = inbox.is_empty() && is_held_ahead(&bytes, now);
        if !must_wait && process.oracle().is_valid_mail(&bytes) {
            check_without_admission(process, &bytes, now);
        } else {
            inbox.push(([0; 32], bytes, ()));
        }
    }
    process.drain_checked(inbox, &RejectionRecorder(process), |()| {}).await;
}

fn check_without_admission(process: &Process, bytes: &Bytes, now: WallMs) {
    let config = &process.config;
    let mut verifier = Verifier::new(config.network_id, config.crypto, config.bugs);
    let verdict = match HeldMail::decode(bytes.clone()) {
        Ok(mail) => mail.witness(config.account, now, &mut verifier).map_err(|error| error.id()),
        Err(_) => Err("undecodable"),
    };
    process.oracle().check_mail(bytes, verdict.as_ref().map_err(|id| *id), Some(now), &process.verification);
}

struct RejectionRecorder<'a>(&'a Process);

impl Application<()> for RejectionRecorder<'_> {
    async fn dispatch(&self, (): &(), _: &Verified, _: VerdictKind) {}

    fn observe(&self, (): &mut (), step: Step<'_>) {
        let Process { node, life, .. } = *self.0;
        if let Step::Rejected(error) = step {
            self.0.record(&Observed::Unverified { message: None, node, life, reason: error.id() });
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
