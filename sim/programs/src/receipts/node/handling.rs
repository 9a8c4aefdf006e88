//! The simulated application of a device: its message handler, and its log of abandoned messages. An ordinary
//! message is deferred until an introduction of its sender has been handled, and is abandoned if that has
//! failed. With `receipts.introduced`, it needs no introduction.

use super::{Device, random_purpose};
use crate::receipts::Config;
use crate::receipts::invariants::note;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use groundhog_core::program::Packet;
use groundhog_core::units::MessageId;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::{self as engine, Attempt, Cause, GaveUp, Handled};
use std::time::Duration;

/// A decision that is sampled once per message and node. Its value is the number of bits by which the
/// message's random number is shifted, so that the decisions differ.
#[derive(Clone, Copy)]
enum Chance {
    HandlerHangs = 0,
    HandlerFails = 20,
    LogWriteFails = 40,
}

impl Device {
    /// Starts the handler of a message. The result `NotYet` defers the message, and the engine calls this
    /// again later.
    pub(super) fn start_handler(&self, from: Did, message: engine::Message) -> BoxFuture<'static, Handled> {
        let is_introduction = message.kind.is_introduction();
        let introduction_succeeded = self.state().introductions.get(&from).copied();
        if !is_introduction && !self.config.timing.are_peers_introduced() {
            match introduction_succeeded {
                None => return ready(Handled::NotYet).boxed(),
                Some(false) => return ready(Handled::Abandoned).boxed(),
                Some(true) => {}
            }
        }
        match self.take_packet(from, message.id) {
            Some(packet) => self.clone().run_handler(from, packet, is_introduction).boxed(),
            None => ready(Handled::Failed).boxed(),
        }
    }

    /// Acts on a packet, and then succeeds, fails or hangs as the scenario specifies.
    async fn run_handler(self, from: Did, packet: Packet, is_introduction: bool) -> Handled {
        let Config { handler_ms, handlers, failing_per_mille, hanging_per_mille, .. } = self.config;
        let id = packet.id();
        let copy = packet.copy;
        self.peer.act(packet);
        // Under a limit on concurrent handlers, hanging ones would eventually block all others.
        let are_handlers_unlimited = handlers == 0;
        if are_handlers_unlimited && self.sample_chance(Chance::HandlerHangs, hanging_per_mille, id) {
            self.state().hanging_handlers += 1;
            self.peer.hang().await;
        }
        let duration = Duration::from_millis(handler_ms);
        self.state().busy_until = Some(self.peer.host().monotonic_now().plus(duration));
        self.peer.due(handler_ms, self.peer.host().sleep(duration)).await;
        let succeeded = !self.sample_chance(Chance::HandlerFails, failing_per_mille, id);
        if is_introduction {
            // One success is enough. A later introduction that fails does not undo it.
            *self.state().introductions.entry(from).or_default() |= succeeded;
        }
        self.peer.note(id, copy, if succeeded { note::DONE } else { note::FAILED });
        if succeeded { Handled::Done } else { Handled::Failed }
    }

    /// Logs that the engine has abandoned a message. Writing the log fails with the same probability as a
    /// handler.
    pub(super) fn log_abandoned(
        &self,
        attempt: Attempt,
        reason: GaveUp,
    ) -> BoxFuture<'static, Result<(), Cause>> {
        let Some(packet) = self.take_packet(attempt.peer, attempt.message) else {
            return ready(Ok(())).boxed();
        };
        let is_written =
            !self.sample_chance(Chance::LogWriteFails, self.config.failing_per_mille, packet.id());
        self.peer.refuse(packet, reason.id());
        ready(if is_written { Ok(()) } else { Err("the log took no record".into()) }).boxed()
    }

    /// Takes the message's next packet whose handler has not started.
    fn take_packet(&self, from: Did, message: engine::MessageId) -> Option<Packet> {
        let mut state = self.state();
        let packets = state.unhandled.get_mut(&(from, message))?;
        let packet = packets.pop_front();
        if packets.is_empty() {
            state.unhandled.remove(&(from, message));
        }
        packet
    }

    /// Whether something with a probability of `per_mille` happens. The result is fixed for this message at
    /// this node.
    fn sample_chance(&self, chance: Chance, per_mille: u64, message: MessageId) -> bool {
        let random = self.peer.random(random_purpose(message)) >> (chance as u32);
        random % 1_000 < per_mille
    }
}
