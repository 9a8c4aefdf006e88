//! The task that offers a node's engine the mail of hostile carriers, and checks its verdicts.
//!
//! Each repetition of a hostile action queues one request. The task then has the action's peer generate mail
//! for the node's current clock, and runs a pass of the engine over an inbox that holds only this mail.

use super::Process;
use crate::conformance::verification::mail::is_held_ahead;
use crate::workload::hostile::Hostility;
use crate::world::hostile::MailVerdict;
use crate::world::prelude::*;
use groundhog_engine::streams::inbox::HeldMail;
use groundhog_engine::streams::node::{Application, Mail, Step};
use groundhog_engine::streams::verify::Verifier;

/// The number of mails generated per request of [`Hostility::MailFields`].
const MAILS_PER_PASS: usize = 3;

/// The digest under which hostile mail is offered. No carrier stores it, so it has no real one.
const PLACEHOLDER_DIGEST: [u8; 32] = [0; 32];

/// Passes each mail to the engine and checks its verdict, until the node crashes.
pub(super) async fn drain(process: Arc<Process>) {
    let node = process.node;
    loop {
        let action = process.wait_for(|world, waker| world.volatile(node).hostile_mail.poll_pop(waker)).await;
        if process.plan.hostilities().any(|hostile| hostile == (action, Hostility::MailFields)) {
            drain_mail_with_altered_fields(&process, action).await;
        } else {
            drain_invalid_mail(&process, action).await;
        }
    }
}

/// Runs a pass over one invalid mail, and checks that the engine reaches the verdict that the peer expects.
async fn drain_invalid_mail(process: &Process, action: ActionId) {
    let Process { node, life, .. } = *process;
    let mail = process.with_world(|world| {
        let now = world.wall_now(node);
        let peer = world.streams_mut().hostile_peers.get_mut(&action).expect("the action has run");
        process.framing_auditor.call(|| peer.invalid_mail(now))
    });
    let Some((bytes, expected)) = mail else { return };
    // The engine reports no step for a mail that it defers.
    let mut verdict = MailVerdict::Deferred;
    let mut is_discarded = false;
    let inbox = vec![Mail::new(PLACEHOLDER_DIGEST, bytes, &mut verdict)];
    // The closure is called if the engine deletes the mail, which it must do unless it defers it.
    process.engine.drain_inbox(inbox, &VerdictRecorder, |_| is_discarded = true).await;
    process.framing_auditor.compare("the verdict on an invalid mail", verdict, expected);
    process.framing_auditor.require_deletion(
        "an invalid mail",
        is_discarded,
        expected != MailVerdict::Deferred,
    );
    if let MailVerdict::Rejected(reason) = verdict {
        process.record(&Observed::Unverified { message: None, node, life, reason });
    }
}

/// Runs a pass over mail with altered fields. Some of that mail is still valid, and a pass would admit it.
/// That must not happen, because no carrier of the simulation knows it. Valid mail is therefore left out of
/// the pass, and only verified.
async fn drain_mail_with_altered_fields(process: &Process, action: ActionId) {
    let mut inbox = Vec::new();
    for _ in 0..MAILS_PER_PASS {
        let (now, bytes) = process.with_world(|world| {
            let now = world.wall_now(process.node);
            let peer = world.streams_mut().hostile_peers.get_mut(&action).expect("the action has run");
            (now, peer.mail_with_odd_field(now))
        });
        // A mail whose hold time is ahead of the clock is certain to be deferred only if it is alone.
        // After another mail, the clock may have caught up.
        let will_be_deferred = inbox.is_empty() && is_held_ahead(&bytes, now);
        if !will_be_deferred && process.oracle().is_valid_mail(&bytes) {
            check_without_admission(process, &bytes, now);
        } else {
            inbox.push((PLACEHOLDER_DIGEST, bytes, ()));
        }
        if will_be_deferred {
            break;
        }
    }
    // No carrier stores this mail, so there is nothing to do when the engine deletes it.
    process.drain_checked(inbox, &RejectionRecorder { process }, |()| {}).await;
}

/// Verifies a mail with the engine's code, and compares the result with an independent prediction.
fn check_without_admission(process: &Process, bytes: &Bytes, now: WallMs) {
    let config = &process.config;
    let mut verifier = Verifier::new(config.network_id, config.crypto, config.bugs);
    let verdict = match HeldMail::decode(bytes.clone()) {
        Ok(mail) => mail.witness(config.account, now, &mut verifier).map_err(|error| error.id()),
        Err(_) => Err("undecodable"),
    };
    process.oracle().check_mail(
        bytes,
        verdict.as_ref().map_err(|id| *id),
        Some(now),
        &process.verification_auditor,
    );
}

/// Records an event for each mail that the engine rejects.
struct RejectionRecorder<'a> {
    process: &'a Process,
}

impl Application<()> for RejectionRecorder<'_> {
    async fn dispatch(&self, (): &(), _: &Verified, _: VerdictKind) {}

    fn observe(&self, (): &mut (), step: Step<'_>) {
        let Process { node, life, .. } = *self.process;
        if let Step::Rejected(error) = step {
            self.process.record(&Observed::Unverified { message: None, node, life, reason: error.id() });
        }
    }
}

/// Stores the engine's verdict in the variable that accompanies the mail.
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
