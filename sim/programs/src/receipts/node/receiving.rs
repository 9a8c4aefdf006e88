//! The receiving side of a device: passes packets to the engine, and writes the receipts that it asks for.

use super::{ArrivedMessage, Device, wire_key};
use crate::receipts::calls::{CopyTag, ObservedReceipts};
use crate::receipts::invariants::note;
use crate::receipts::wire;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use groundhog_core::ledger::alias::AliasKind;
use groundhog_core::program::Packet;
use groundhog_core::units::NodeId;
use groundhog_engine::host::Work as CpuWork;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{self as engine, Cause, Kind, Received, Sender};
use scopeguard::{ScopeGuard, guard};

/// The length of the node id at the start of a packet.
const SENDER_BYTES: usize = 2;

impl Device {
    /// Passes a packet to the engine, and keeps it for the handler if the engine records it as a new attempt.
    /// `tag` lets the reference model distinguish it from other copies of its message.
    pub(super) fn receive(&self, receipts: &ObservedReceipts, packet: Packet, tag: CopyTag) {
        let claimed_node = NodeId(u16::from_be_bytes([packet.bytes[0], packet.bytes[1]]));
        let claimed_account = self.peer.account_for(claimed_node, packet.id());
        // A message's body extends to the end of its frame, so the tag decodes as a part of the body.
        let frame = tag.appended_to(&packet.bytes[SENDER_BYTES..]);
        let Some(Frame::Message { message, attempt }) = wire::decode(&frame) else {
            return self.peer.refuse(packet, "malformed");
        };
        // The sender is proven only if the packet came over the claimed node's own connection, which an
        // attacker's replay need not do. An introduction is never proven, because it is the first contact.
        let connected_node = packet.from;
        let is_proven = message.kind == Kind::Ordinary && connected_node == claimed_node;
        let sender =
            if is_proven { Sender::Bound(claimed_account) } else { Sender::Claimed(claimed_account) };
        let id = packet.id();
        self.peer.alias(id, AliasKind::WireId, |_| message.id.to_string());
        let arrived = ArrivedMessage { sender: claimed_node, workload_id: id };
        self.state().arrived.get_or_insert_with((claimed_account, wire_key(message.id)), || arrived);
        match receipts.receive(sender, &frame) {
            Err(dropped) => self.peer.refuse(packet, dropped.id()),
            Ok(received) => {
                self.peer.note(id, attempt - 1, note::TAKEN);
                if received == Received::Recorded {
                    self.state()
                        .unhandled
                        .entry((claimed_account, message.id))
                        .or_default()
                        .push_back(packet);
                } else {
                    self.peer.refuse(packet, note::DUPLICATE);
                }
            }
        }
    }

    /// Answers a message with a receipt, or with an arrival notice if it opens an introduction. The answer is
    /// sent after the time that its signature takes, unless the write is made to fail.
    pub(super) fn write_answer(
        &self,
        to: Did,
        id: engine::MessageId,
        copy: u32,
        frame: Bytes,
    ) -> BoxFuture<'static, Result<(), Cause>> {
        let arrived = self.state().arrived.get((to, wire_key(id))).copied();
        let ArrivedMessage { sender, workload_id } =
            arrived.expect("only a message that has arrived is answered");
        if let Some(failure) = self.faults.failed_write() {
            self.peer.note(workload_id, copy, note::ANSWER_FAILED);
            return failure;
        }
        // The engine drops a write that takes too long.
        let peer = guard(self.peer.clone(), move |peer| peer.note(workload_id, copy, note::ANSWER_FAILED));
        async move {
            peer.host().charge(CpuWork { signatures: 1, ..CpuWork::default() }).await;
            let peer = ScopeGuard::into_inner(peer);
            peer.note(workload_id, copy, note::ANSWERED);
            peer.send_answer(sender, workload_id, frame);
            Ok(())
        }
        .boxed()
    }
}
