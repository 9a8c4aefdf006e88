//! An unreliable [`Device`], to test how the receipts engine copes with its transport and application.
//!
//! Writes and the audit log are slow or fail at random, and the handler follows the [`Script`] in each
//! message.

use crate::plan::Dice;
use crate::program::Peer;
use crate::protections::edge_calls::{self, one_of};
use crate::protections::receipts::calls::{Call, CopyTag, Observer};
use crate::protections::receipts::wire;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, pending, ready};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{Attempt, Cause, Device, GaveUp, Handled, Message, MessageId};
use groundhog_engine::units::MonotonicNs;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Longer than both default receipt windows, which are 5 s and 10 s.
const SLOW_MS: u64 = 15_000;

/// The equally likely durations of a write. 7 s is between the two default windows, and `None` never
/// completes.
const WRITE_DELAYS_MS: [Option<u64>; 7] = [Some(0), Some(0), Some(0), Some(1), Some(700), Some(7_000), None];

/// What the handler does with a message. The first byte of the payload selects it.
#[derive(Clone, Copy)]
pub(super) enum Script {
    Succeed,
    Fail,
    /// It succeeds after [`SLOW_MS`].
    Slow,
    /// It usually defers the message, and otherwise returns a random result.
    DeferAtRandom,
    /// It asks to be run again later, every time.
    DeferAlways,
    /// It reports that the sender's introduction has failed.
    Abandon,
    /// It panics before it returns its future.
    PanicAtOnce,
    /// Its future panics.
    PanicLater,
}

/// All scripts in the order of declaration, so that `script as u8` is an index into this array.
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

/// An attempt that the engine has written to a connection.
#[derive(Clone, Copy)]
pub(super) struct WrittenAttempt {
    pub attempt: Attempt,
    pub written_at: MonotonicNs,
}

struct State {
    dice: Dice,
    /// The attempts so far, oldest first. They are kept so that an edge call can answer one with a receipt.
    written: Vec<WrittenAttempt>,
}

#[derive(Clone)]
pub(super) struct ScriptedDevice {
    peer: Peer,
    observer: Observer,
    state: Arc<Mutex<State>>,
}

impl ScriptedDevice {
    pub fn new(peer: &Peer, observer: Observer) -> Self {
        let state = State { dice: edge_calls::boot_dice(peer, "receipts device"), written: Vec::new() };
        Self { peer: peer.clone(), observer, state: Arc::new(Mutex::new(state)) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn choose<T: Copy>(&self, items: &[T]) -> T {
        one_of(&mut self.state().dice, items)
    }

    /// One of the last few attempts that the engine has written.
    pub fn recent_attempt(&self, dice: &mut Dice) -> Option<WrittenAttempt> {
        const RECENT_COUNT: usize = 3;
        let written = &self.state().written;
        let first_recent = written.len().saturating_sub(RECENT_COUNT);
        dice.pick(&written[first_recent..]).copied()
    }

    /// A future that returns `result` after `delay_ms`.
    fn ready_after<T: Send + 'static>(&self, delay_ms: u64, result: T) -> BoxFuture<'static, T> {
        if delay_ms == 0 {
            return ready(result).boxed();
        }
        self.peer.host().sleep(Duration::from_millis(delay_ms)).map(|()| result).boxed()
    }

    /// Succeeds three times out of four.
    fn io_result(&self) -> Result<(), Cause> {
        self.choose(&[Ok(()), Ok(()), Ok(()), Err("the device failed")]).map_err(Cause::from)
    }
}

/// Panics without running the panic hook. The engine must treat a panic as a failure of the handler. A
/// handler that panics returns no result that could be observed, so the failure is reported to the reference
/// model first.
fn panic_in_handler(observer: &Observer, copy: CopyTag) -> ! {
    observer.observe(Call::HandlerEnded { copy, result: Handled::Failed });
    std::panic::resume_unwind(Box::new("the application panics"))
}

impl Device for ScriptedDevice {
    fn send(&self, to: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        if let Some(Frame::Message { message, attempt: number }) = wire::decode(&frame) {
            let written_at = self.peer.host().monotonic_now();
            let attempt = Attempt { peer: to, message: message.id, number };
            self.state().written.push(WrittenAttempt { attempt, written_at });
        }
        match self.choose(&WRITE_DELAYS_MS) {
            Some(delay_ms) => self.ready_after(delay_ms, self.io_result()),
            None => pending().boxed(),
        }
    }

    fn handle(&self, _from: Did, message: Message) -> BoxFuture<'static, Handled> {
        let copy = CopyTag::read_from(&message);
        let script = message.body.first().and_then(|index| SCRIPTS.get(usize::from(*index)));
        match script.unwrap_or(&Script::Succeed) {
            Script::Succeed => self.ready_after(0, Handled::Done),
            Script::Fail => self.ready_after(1, Handled::Failed),
            Script::Slow => self.ready_after(SLOW_MS, Handled::Done),
            Script::DeferAtRandom => {
                use Handled::{Abandoned, Done, Failed, NotYet};
                let result = self.choose(&[NotYet, NotYet, NotYet, NotYet, Done, Failed, Abandoned]);
                let delay_ms = self.choose(&[0, 300]);
                self.ready_after(delay_ms, result)
            }
            Script::DeferAlways => self.ready_after(0, Handled::NotYet),
            Script::Abandon => self.ready_after(0, Handled::Abandoned),
            Script::PanicAtOnce => panic_in_handler(&self.observer, copy),
            Script::PanicLater => {
                let observer = self.observer.clone();
                self.ready_after(1, ())
                    .map(move |()| -> Handled { panic_in_handler(&observer, copy) })
                    .boxed()
            }
        }
    }

    /// Ignores a peer's claim that it has received this device's opening of an introduction.
    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, _: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        let delay_ms = self.choose(&[0, SLOW_MS]);
        self.ready_after(delay_ms, self.io_result())
    }
}
