//! The simulated [`Application`] of one inbound lane. It records each [`Step`] that the engine reports as an
//! event, and handles the messages that the engine dispatches.

use super::{SimLane, TrackedFrame};
use crate::event::transaction::{Answer, Passage, Transaction};
use crate::world::node::Process;
use crate::world::node::events::{Admission, answer_of};
use crate::world::node::sender::message_of;
use crate::world::prelude::*;
use crate::world::workload::is_every_nth;
use groundhog_core::ledger::spans::{Attack, Site};
use groundhog_core::world::Wait;
use groundhog_engine::store::name::record_name;
use groundhog_engine::streams::AdmitError;
use groundhog_engine::streams::chunks::Reassembled;
use groundhog_engine::streams::node::{Application, Step};
use groundhog_engine::streams::record::storage_key;
use std::time::Duration;

impl Application<TrackedFrame> for SimLane<'_> {
    async fn dispatch(&self, frame: &TrackedFrame, verified: &Verified, verdict: VerdictKind) {
        let process = self.process;
        let Process { node, life, .. } = *process;
        let Admission { message, transaction, .. } = frame.admission();
        let stream = transaction.stream;
        // The application has a bounded mailbox for each class, and drops a message that does not fit.
        let has_room = process.if_alive(|world| {
            // The frames of a flood in the same batch may be released only after this delivery.
            world.record_flood_work(node);
            let has_room = world.reserve_mailbox_space(node, stream.class);
            if has_room {
                self.count_duplicate(world, frame, verified);
            }
            has_room
        });
        if has_room != Some(true) {
            process.if_alive(|world| world.record_link(node, LinkEvent::Dropped { message }));
            return;
        }
        // Latency metrics start from these two times.
        let intended_ns = frame.inbound.tag.intended_at.0;
        let sent_ns = frame.inbound.tag.sent_at.0;
        process.record(&Observed::Dispatched {
            message,
            node,
            life,
            transaction,
            verdict,
            intended_ns,
            sent_ns,
        });
        // Let the adversary replay the frame after the node's next crash.
        process.if_alive(|world| world.record_accepted(node, &frame.inbound, verified.payload()));
        let data = verified.transaction().data();
        if let Some(namespace) = &process.namespace
            && namespace.owns(data)
        {
            let event = namespace.handle(message, stream.origin, data);
            process.if_alive(|world| world.record_link(node, event));
        }
        self.wait_while_handler_is_stalled().await;
        self.spend_handler_time().await;
        process.if_alive(|world| {
            world.volatile(node).in_mailbox[stream.class.index()] -= 1;
            world.record_observed(&Observed::Handled { message, node, life, class: self.class });
        });
    }

    fn observe(&self, frame: &mut TrackedFrame, step: Step<'_>) {
        let process = self.process;
        let message = frame.inbound.message;
        self.check_step(frame, &step);
        if let Step::Answered { result: Ok(_) | Err(AdmitError::Replay { .. }), .. } = step
            && let Some(last_chunk) = &frame.last_chunk
        {
            process.record_tombstone(self.peer, last_chunk);
        }
        match step {
            Step::Rejected(error) => {
                self.check_rejection(&frame.inbound, error);
                process.record_rejection(message, error)
            }
            Step::Chunk { envelope, result, .. } => {
                if let Ok(Reassembled::Complete(_)) = result {
                    frame.last_chunk = Some(Box::new(envelope.clone()));
                }
                process.record_chunk(message, self.peer, step);
            }
            Step::Admitting { message: verified, connected, .. } => {
                frame.admission = Some(self.describe_admission(&frame.inbound, verified, connected));
                process.record_admission(frame.admission(), step);
            }
            // This node admits the mail as its holder, so a refusal means that it will not hold the mail.
            Step::Answered { result, .. } if frame.inbound.is_mail => {
                process.record_admission(frame.admission(), step);
                if let Answer::Refused(reason) = answer_of(result) {
                    let destination = frame.inbound.tag.name.destination;
                    let refused = MailStep::HoldRefused { reason };
                    process.if_alive(|world| world.record_mail(destination, frame.mail_id(), refused));
                }
            }
            // The remaining steps end an admission: any other answer, or a timeout.
            _ => process.record_admission(frame.admission(), step),
        }
    }

    /// Makes the caller give up on every Nth admission, if the message's burst specifies that. This applies
    /// only to the first delivery of an original message, and never to mail.
    fn admission_timeout(&self, frame: &TrackedFrame) -> Option<Duration> {
        let inbound = &frame.inbound;
        if inbound.copy != 0 || inbound.duplicate || inbound.is_mail {
            return None;
        }
        let message = inbound.message?;
        let burst = burst_of(&self.process.plan, message);
        if !is_every_nth(burst.cancel_admit_every, message) {
            return None;
        }
        let timeout = Duration::from_micros(burst.cancel_after_us);
        let now = self.process.with_world(|world| world.monotonic_now(self.process.node));
        frame.deadline.get_or_init(|| now.plus(timeout));
        Some(timeout)
    }
}

impl SimLane<'_> {
    /// Counts a frame that is about to be dispatched as a cost, if its message has been delivered before.
    fn count_duplicate(&self, world: &mut StreamsWorld<'_>, frame: &TrackedFrame, verified: &Verified) {
        let Inbound { message, tag, .. } = &*frame.inbound;
        let node = self.process.node;
        // A flood is signed by other accounts than that of its node, and a hostile peer records its frame's form.
        let named_message = message_of(verified.transaction().id);
        let is_replay = message.is_none()
            && tag.form.is_none()
            && frame.admission().transaction.stream.origin == world.origin_of(named_message, tag.name.origin);
        let message = if is_replay { Some(named_message) } else { *message };
        let (Some(message), Some(metrics)) = (message, world.metrics()) else { return };
        // A namespace refuses the copies that reach it.
        let in_namespace = || {
            self.process
                .namespace
                .as_ref()
                .is_some_and(|namespace| namespace.owns(verified.transaction().data()))
        };
        let is_undelivered = metrics.is_undelivered(message);
        if (is_undelivered && !is_replay) || in_namespace() {
            return;
        }
        // An attacker's copy is no delivery, and makes the original a replay.
        if is_undelivered {
            if let Some(record) = metrics.messages.record(message) {
                record.times_acted += 1;
            }
            return;
        }
        metrics.messages.act_again(message);
        metrics.duplicated(message, |causes| {
            if is_replay {
                causes.spans.latest(Site::Node(node), Attack::REPLAY.kind)
            } else {
                causes.damage(node, record_name(&storage_key(Table::Receiver, verified.stream())))
            }
        });
    }

    /// Builds the description of an admission for its events. `connected` is whether the frame's connection
    /// is open.
    ///
    /// The stream key is derived independently of the engine, whose key an injected bug may have changed.
    fn describe_admission(&self, inbound: &Inbound, verified: &Verified, connected: bool) -> Admission {
        let Inbound { message, tag, copy, duplicate, .. } = *inbound;
        let signed = verified.transaction();
        let origin = match message {
            // The workload's accounts are known, which saves a hash.
            Some(message) => self.process.with_world(|world| world.origin_of(message, tag.name.origin)),
            None => signed.seal.delegation.delegator.did(),
        };
        let network_id = self.process.config.network_id;
        let transaction = Transaction {
            stream: StreamKey { network_id, origin, destination: signed.destination, class: signed.class() },
            sequence: signed.sequence,
            digest: *verified.digest(),
            expires: signed.expires(),
            issued: signed.issued,
        };
        // Whether the frame came directly from the node that the simulator's tag names as its origin.
        let is_from_origin = self.peer == tag.name.origin;
        let in_namespace =
            self.process.namespace.as_ref().is_some_and(|namespace| namespace.owns(signed.data()));
        // Link-local traffic must be signed by the peer's own account. `is_from_origin` does not show that,
        // because an adversary tags frames with its own node but signs them with other accounts.
        let is_signed_by_peer = || origin == self.process.with_world(|world| world.account_of(self.peer));
        let is_link_local = in_namespace && connected && is_signed_by_peer();
        // Link-local traffic is checked per connection, so its events name the connection.
        let link = match inbound.path {
            Some(path) if is_link_local => Some(self.process.with_world(|world| {
                world.streams().account_owners.connection_number(self.peer, path.generation.0)
            })),
            _ => None,
        };
        // A frame is honest if it came directly and in order, and is neither an attack nor a duplicate.
        // `streams/honest` uses this flag to check that new traffic is never mistaken for a replay.
        let honest = is_from_origin && tag.in_order && tag.attack.is_none() && !duplicate;
        Admission { message, transaction, passage: Passage { honest, copy, link }, is_link_local }
    }

    /// Waits until no fault stalls the handler of this class.
    async fn wait_while_handler_is_stalled(&self) {
        let Process { node, life, .. } = *self.process;
        let class = self.class;
        let shared = self.process.machine.shared();
        let stall = Wait::new(shared.clone(), move |world| {
            let may_proceed = world.is_alive(node, life)
                && StreamsWorld(world).node_state(node).handler_stalls[class.index()] == 0;
            if may_proceed {
                // Work of zero duration completes immediately.
                world.start_busy(node, life, 0)
            } else {
                // The end of the stall wakes the tasks that wait with this class as their tag.
                world.wait_for_release(node, life, class as u8)
            }
        });
        stall.await;
    }

    /// Occupies the node's processor for the time that a handler takes.
    async fn spend_handler_time(&self) {
        let Process { node, life, .. } = *self.process;
        let shared = self.process.machine.shared();
        let handler_ns = self.process.plan.machine(node).costs.handler_ns;
        Wait::new(shared.clone(), move |world| world.start_busy(node, life, handler_ns)).await;
    }
}
