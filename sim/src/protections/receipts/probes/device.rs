//! A device whose connections, handlers and audit log misbehave at random.

use crate::plan::Dice;
use crate::program::Peer;
use crate::protections::probes::{self, one_of};
use crate::protections::receipts::calls::{Call, CopyTag, Observer};
use crate::protections::receipts::wire;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, pending, ready};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::deferred::GaveUp;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{Attempt, Cause, Device, Handled, Message, MessageId};
use groundhog_engine::units::MonotonicNs;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Longer than any default window.
const SLOW_MS: u64 = 15_000;

/// What the handler does with a message. The first byte of the payload selects it.
#[derive(Clone, Copy)]
pub(super) enum Script {
    Succeed,
    Fail,
    Slow,
    DeferAtRandom,
    DeferAlways,
    Abandon,
    /// It panics before it returns its future.
    PanicAtOnce,
    PanicLater,
}

/// In the order of declaration.
pub(super) const SCRIPTS: [Script; 8] = [
    Script::Succeed,
    Script::Fail,
    Script::Slow,
    Script::DeferAtRandom,
    Script::DeferAlways,
    Script::Abandon,
    Script::PanicAtOnce,
    Script::PanicLater,
];

struct State {
    dice: Dice,
    /// Each attempt that the engine has written, and when.
    written: Vec<(Attempt, MonotonicNs)>,
}

#[derive(Clone)]
pub(super) struct ProbeDevice {
    peer: Peer,
    observer: Observer,
    state: Arc<Mutex<State>>,
}

impl ProbeDevice {
    pub fn new(peer: &Peer, observer: Observer) -> Self {
        let state = State { dice: probes::dice(peer, "receipts device"), written: Vec::new() };
        Self { peer: peer.clone(), observer, state: Arc::new(Mutex::new(state)) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn choose<T: Copy>(&self, items: &[T]) -> T {
        one_of(&mut self.state().dice, items)
    }

    /// One of the last few attempts that the engine has written.
    pub fn recent_attempt(&self, dice: &mut Dice) -> Option<(Attempt, MonotonicNs)> {
        let written = &self.state().written;
        dice.pick(&written[written.len().saturating_sub(3)..]).copied()
    }

    fn after<T: Send + 'static>(&self, delay_ms: u64, result: T) -> BoxFuture<'static, T> {
        if delay_ms == 0 {
            return ready(result).boxed();
        }
        self.peer.host().sleep(Duration::from_millis(delay_ms)).map(|()| result).boxed()
    }

    /// Usually succeeds.
    fn io_result(&self) -> Result<(), Cause> {
        self.choose(&[Ok(()), Ok(()), Ok(()), Err("the device failed")]).map_err(Cause::from)
    }
}

/// The engine must treat a panic as a failure.
fn panic_in_handler(observer: &Observer, copy: CopyTag) -> ! {
    observer.observe(Call::HandlerEnded { copy, result: Handled::Failed });
    std::panic::resume_unwind(Box::new("the application panics"))
}

impl Device for ProbeDevice {
    fn send(&self, to: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        if let Some(Frame::Message { message, attempt: number }) = wire::decode(&frame) {
            let now = self.peer.host().monotonic_now();
            self.state().written.push((Attempt { peer: to, message: message.id, number }, now));
        }
        match self.choose(&[Some(0), Some(0), Some(0), Some(1), Some(700), Some(7_000), None]) {
            Some(delay_ms) => self.after(delay_ms, self.io_result()),
            None => pending().boxed(),
        }
    }

    fn handle(&self, _: Did, message: Message) -> BoxFuture<'static, Handled> {
        let copy = CopyTag::of(&message);
        let script = message.body.first().and_then(|index| SCRIPTS.get(usize::from(*index)));
        match script.unwrap_or(&Script::Succeed) {
            Script::Succeed => self.after(0, Handled::Done),
            Script::Fail => self.after(1, Handled::Failed),
            Script::Slow => self.after(SLOW_MS, Handled::Done),
            Script::DeferAtRandom => {
                use Handled::{Abandoned, Done, Failed, NotYet};
                let result = self.choose(&[NotYet, NotYet, NotYet, NotYet, Done, Failed, Abandoned]);
                self.after(self.choose(&[0, 300]), result)
            }
            Script::DeferAlways => self.after(0, Handled::NotYet),
            Script::Abandon => self.after(0, Handled::Abandoned),
            Script::PanicAtOnce => panic_in_handler(&self.observer, copy),
            Script::PanicLater => {
                let observer = self.observer.clone();
                self.after(1, ()).map(move |()| -> Handled { panic_in_handler(&observer, copy) }).boxed()
            }
        }
    }

    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, _: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        self.after(self.choose(&[0, SLOW_MS]), self.io_result())
    }
}
