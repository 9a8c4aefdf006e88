//! Checks the limit on the backlog: the messages that are waiting for their receipt or handler.
//!
//! The reference model does not cover this limit. The check therefore runs an engine of its own, whose device
//! is predictable enough that each verdict is known in advance, and reports each verdict as a
//! [`CheckedCase`].

use super::CheckedCase;
use crate::edge_calls;
use crate::edge_calls::numbered_id;
use crate::extra_host::extra_host;
use crate::receipts::wire;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use groundhog_core::program::Peer;
use groundhog_engine::host::Host;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{
    Attempt, Cause, Device, GaveUp, Handled, Kind, Message, MessageId, Receipts, ReceiptsConfig, Received,
    Sender,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

const HANDLER_TIME: Duration = Duration::from_secs(1);

/// Writes succeed at once, and each message takes [`HANDLER_TIME`].
struct SteadyDevice {
    host: Host,
    /// The number of receipts written.
    writes: AtomicU32,
    /// The number of messages that are finished.
    handled: Arc<AtomicU32>,
}

impl SteadyDevice {
    fn work(&self) -> BoxFuture<'static, ()> {
        let handled = Arc::clone(&self.handled);
        self.host.sleep(HANDLER_TIME).map(move |()| _ = handled.fetch_add(1, Ordering::Relaxed)).boxed()
    }
}

impl Device for SteadyDevice {
    fn send(&self, _: Did, _: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        self.writes.fetch_add(1, Ordering::Relaxed);
        ready(Ok(())).boxed()
    }

    fn handle(&self, _: Did, message: Message) -> BoxFuture<'static, Handled> {
        // The first message spends its time in the audit, during which it is still in the backlog.
        if message.id == MessageId(numbered_id(0)) {
            return ready(Handled::Abandoned).boxed();
        }
        self.work().map(|()| Handled::Done).boxed()
    }

    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, _: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        self.work().map(Ok).boxed()
    }
}

/// The first attempt of an ordinary message whose id is derived from `number`.
fn message_frame(number: u32) -> Frame {
    let message = Message { kind: Kind::Ordinary, id: MessageId(numbered_id(number)), body: Bytes::new() };
    Frame::Message { message, attempt: 1 }
}

/// Fills a backlog of random size, offers more frames, and checks that the engine recovers once it has
/// drained.
pub(super) async fn check_limit(peer: &Peer) {
    let limit = edge_calls::boot_dice(peer, "receipts backlog").between(1, 4) as u32;
    let host = extra_host(peer);
    let device =
        Arc::new(SteadyDevice { host: host.clone(), writes: AtomicU32::new(0), handled: Arc::default() });
    let config = ReceiptsConfig { max_backlog: limit as usize, ..ReceiptsConfig::DEFAULT };
    let receipts = Receipts::new(&host, Arc::clone(&device) as Arc<dyn Device>, config);
    let check_from = |sender, case, frame: Frame, expected| {
        let from = Sender::Bound(Did(numbered_id(sender)));
        let actual = match receipts.receive(from, &wire::encode(&frame)) {
            Ok(Received::Recorded) => "recorded",
            Ok(_) => "taken but not recorded",
            Err(reason) => reason.id(),
        };
        peer.observe(&CheckedCase { case, actual, expected });
    };
    let check = |case, frame, expected| check_from(0, case, frame, expected);
    // No time passes between these calls, so every recorded message stays in the backlog.
    for number in 0..limit {
        check("a message within the backlog limit", message_frame(number), "recorded");
    }
    check("a message beyond the backlog limit", message_frame(limit), "busy");
    check("a duplicate beyond the backlog limit", message_frame(0), "busy");
    let reserve = limit / 2;
    for sender in 1..=reserve {
        check_from(sender, "another sender's message within the reserve", message_frame(limit), "recorded");
    }
    check_from(reserve + 1, "another sender's message beyond the reserve", message_frame(limit), "busy");
    // A receipt needs no room in the backlog. This one is refused only because no send is waiting for it.
    let receipt = Frame::Receipt { id: MessageId(numbered_id(0)), attempt: 1 };
    check("a stray receipt at a full backlog", receipt, "nobody-waits");
    host.sleep(HANDLER_TIME / 2).await;
    // A pause of the machine can end the handlers first.
    if device.handled.load(Ordering::Relaxed) == 0 {
        check("a message while the backlog is being handled", message_frame(limit), "busy");
    }

    // Wait for the handlers. Only the recorded messages may have been answered and handled. A pause of the
    // machine can end several timers together, so the first sleep may end before the handlers do.
    host.sleep(2 * HANDLER_TIME).await;
    host.sleep(2 * HANDLER_TIME).await;
    let writes = device.writes.load(Ordering::Relaxed);
    let handled = device.handled.load(Ordering::Relaxed);
    let expected = "answered and handled only within it";
    let recorded = limit + reserve;
    let actual =
        if writes == recorded && handled == recorded { expected } else { "answered or handled otherwise" };
    peer.observe(&CheckedCase { case: "the messages around the backlog limit", actual, expected });
    check("a dropped message once the backlog has drained", message_frame(limit), "recorded");
    // Let that last handler finish.
    host.sleep(2 * HANDLER_TIME).await;
}
