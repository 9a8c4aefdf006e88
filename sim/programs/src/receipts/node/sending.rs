//! The sending side of a device: passes the workload's messages to the engine, writes their attempts as
//! packets, and returns the receipts to the engine.

use super::{Device, random_purpose, wire_key};
use crate::receipts::Config;
use crate::receipts::calls::{ObservedReceipts, SendBegan, SendResult};
use crate::receipts::invariants::note;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use groundhog_core::ledger::alias::AliasKind;
use groundhog_core::program::Message;
use groundhog_engine::receipts::{self as engine, Cause, Jitter, Kind, Sender};
use std::pin::pin;
use std::sync::Arc;

impl Device {
    /// Sends a message, and records the result.
    pub(super) async fn send_message(self, receipts: Arc<ObservedReceipts>, message: Message) {
        // The low half of the random number gives the jitter of the two retries, and the high half the kind.
        let random = self.peer.random(random_purpose(message.id));
        let jitter = Jitter([random as u16, (random >> 16) as u16]);
        // A retry must not depend on an introduction that the workload may never make.
        let must_introduce = message.id.is_retry() && !self.config.timing.are_peers_introduced();
        let kind = if must_introduce { Kind::Reply } else { self.kind_for_sample((random >> 32) % 1_000) };
        let to = self.peer.account_of(message.to);
        let id = self.assign_wire_id(message);
        // Lets timelines match the engine's wire id to the workload's message.
        self.peer.alias(message.id, AliasKind::WireId, |_| id.to_string());
        let body = vec![random as u8; message.bytes as usize].into();
        let outgoing = engine::Message { kind, id, body };
        let awaits_receipt = kind != Kind::Opening && self.config.reads_receipts(self.peer.id());
        // The send below polls this future while it waits, and is cancelled if the future completes.
        let application_faults = async {
            if awaits_receipt && self.faults.repeats_send() {
                // Send the message again, which the engine must refuse while the first send is waiting.
                let cancel_at_once = ready(());
                // Boxed, so that this rare case does not double the size of every send's task.
                Box::pin(receipts.send(to, outgoing.clone(), jitter, cancel_at_once)).await;
            }
            // This never completes unless a cancellation is injected.
            self.faults.cancellation(self.config.timing.longest_window_ms()).await;
        };
        self.peer.observe(&SendBegan(message.id));
        let send = pin!(receipts.send(to, outgoing.clone(), jitter, application_faults));
        let result = self.peer.due(self.config.timing.longest_send_ms(), send).await;
        self.state().sending.remove(&id);
        self.record_send_result(message, result);
    }

    /// Chooses the kind of a message from a random number below 1,000.
    fn kind_for_sample(&self, sample: u64) -> Kind {
        let Config { openings_per_mille, ordinary_per_mille, .. } = self.config;
        if sample < openings_per_mille {
            Kind::Opening
        } else if sample < openings_per_mille + ordinary_per_mille {
            Kind::Ordinary
        } else {
            Kind::Reply
        }
    }

    fn record_send_result(&self, message: Message, result: SendResult) {
        let (copy, result_note) = match result {
            SendResult::Acknowledged { attempt } => (attempt - 1, note::ACKNOWLEDGED),
            SendResult::Sent => (0, note::SENT),
            SendResult::TimedOut { attempts } => (attempts - 1, note::TIMED_OUT),
            SendResult::NotSent => (0, note::NOT_SENT),
            SendResult::Cancelled => (0, note::CANCELLED),
            SendResult::Refused(error) => {
                self.peer.withhold(&message);
                (0, error.id())
            }
        };
        self.peer.note(message.id, copy, result_note);
    }

    /// Assigns a message its wire id. Each device has its own counter, so different senders use the same ids.
    fn assign_wire_id(&self, message: Message) -> engine::MessageId {
        let mut state = self.state();
        // The id holds the counter and then the boot number, so it is not reused after a restart.
        let mut id = [0; 16];
        id[..4].copy_from_slice(&(state.sent.len() as u32).to_be_bytes());
        id[4..8].copy_from_slice(&self.peer.life().0.to_be_bytes());
        let id = engine::MessageId(id);
        state.sent.insert(wire_key(id), message.id);
        state.sending.insert(id, message);
        id
    }

    /// Sends one attempt of a message as a packet, unless the write is made to fail.
    pub(super) fn write_attempt(
        &self,
        id: engine::MessageId,
        copy: u32,
        frame: &[u8],
    ) -> BoxFuture<'static, Result<(), Cause>> {
        let mut sent = self.state().sending[&id];
        sent.copy = copy;
        if let Some(failure) = self.faults.failed_write() {
            // Record why this copy never arrives.
            self.peer.withhold(&sent);
            return failure;
        }
        // The packet starts with the sender that it claims, which the receiver passes to its engine.
        let bytes = [&self.peer.id().0.to_be_bytes()[..], frame].concat();
        let peer = self.peer.clone();
        // As on a real connection, nothing is sent until the engine polls the write.
        async move {
            peer.send(&sent, bytes.into());
            Ok(())
        }
        .boxed()
    }

    /// Passes arriving control messages to the engine. Each is a receipt, or the notice that an opening has
    /// arrived.
    pub(super) async fn receive_control_messages(self, receipts: Arc<ObservedReceipts>) {
        loop {
            let control = self.peer.next_control_message().await;
            let from = Sender::Bound(self.peer.account_of(control.from));
            // The application has no use for these verdicts. The reference model checks them.
            if let Some(malformed) = self.faults.malformed_copy(&control.bytes) {
                let _ = receipts.receive(from, &malformed);
            }
            let _ = receipts.receive(from, &control.bytes);
        }
    }
}
