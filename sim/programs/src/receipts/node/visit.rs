//! The [`Visit`] of a device.

use super::Device;
use crate::receipts::calls::{CopyTag, ObservedReceipts};
use bytes::Bytes;
use groundhog_core::world::liveness::{Answer, Visit};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{Kind, Message, MessageId, Sender};
use std::sync::Arc;
use std::time::Duration;

pub(super) const SENDER: Did = Did(*b"a visitor of devices");

/// What the engine has done with the visitor's message.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress {
    pub is_answered: bool,
    pub is_handled: bool,
}

pub(super) async fn run(visited: Arc<(Device, Arc<ObservedReceipts>)>) -> Visit {
    let (device, receipts) = &*visited;
    wait_for_handlers(device).await;
    let message = Message { kind: Kind::Reply, id: MessageId([0; 16]), body: Bytes::new() };
    let frame = CopyTag(0).appended_to(&Frame::Message { message, attempt: 1 }.encode());
    let verdict = receipts.receive(Sender::Claimed(SENDER), &frame);
    device.peer.node.wait_until_idle().await;
    let traffic = receipts.counters();
    let tables = receipts.snapshot();
    let state = device.state();
    let answer = match verdict {
        Err(dropped) => Answer::Refused(dropped.id()),
        Ok(_) if !state.visit.is_answered => Answer::Refused("unanswered"),
        Ok(_) if !state.visit.is_handled => Answer::Refused("unhandled"),
        Ok(_) => Answer::Served,
    };
    // The counters and the tables behind them must both be empty.
    let waits = traffic.waiting.max(tables.waits.len());
    let backlog = traffic.backlog.max(tables.backlog.iter().map(|(_, messages)| messages).sum());
    let unfinished = backlog.saturating_sub(state.hanging_handlers).max(state.unhandled.len());
    Visit { answer, expired: vec![(waits, "expired wait"), (unfinished, "unfinished message")] }
}

/// Messages that queue for a handler can take longer than any lifetime. Each packet starts at most one handler, so this
/// ends, and what the engine still holds then is not waiting for the application.
async fn wait_for_handlers(device: &Device) {
    let host = device.peer.host();
    // Between two handlers, the write of a receipt can stall for a whole window.
    let pause = Duration::from_millis(device.config.timing.longest_window_ms());
    loop {
        let Some(busy_until) = device.state().busy_until else { return };
        let remaining = busy_until.plus(pause).since(host.monotonic_now());
        if remaining.is_zero() {
            return;
        }
        host.sleep(remaining).await;
    }
}
