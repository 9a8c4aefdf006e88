//! A [`Device`] whose writes, handlers and audits do what the arguments of their calls specify.

use crate::calls::call::{Input, Step};
use crate::calls::caller::{Caller, Repeatable, locked};
use crate::calls::engine::NETWORK;
use crate::receipts::calls::{Call, CopyTag, Observer};
use crate::receipts::wire;
use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::introduction::Introductions;
use groundhog_engine::receipts::{
    Attempt, Cause, Device, GaveUp, Handled, Kind, Message, MessageId, frame::Frame,
};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

#[derive(Clone)]
pub struct CalledDevice {
    pub caller: Caller,
    observer: Observer,
    seen_capacity: usize,
    state: Arc<Mutex<State>>,
}

pub struct State {
    pub introductions: Introductions,
    /// The latest recorded copy of each body.
    pub recorded: BTreeMap<Bytes, Input>,
    /// The latest call with each id, which decides how the writes for that id end.
    pub writers: BTreeMap<MessageId, Arc<Step>>,
    handler_runs: BTreeMap<CopyTag, u64>,
}

impl CalledDevice {
    pub fn new(caller: Caller, observer: Observer, seen_capacity: usize) -> Self {
        let state = State {
            introductions: Introductions::new(caller.account, NETWORK, caller.peer.crypto()),
            recorded: BTreeMap::new(),
            writers: BTreeMap::new(),
            handler_runs: BTreeMap::new(),
        };
        Self { caller, observer, seen_capacity, state: Arc::new(state.into()) }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }

    fn write(&self, id: MessageId) -> BoxFuture<'static, Result<(), Cause>> {
        let caller = self.caller.clone();
        let step = Arc::clone(&self.state().writers[&id]);
        Box::pin(async move {
            caller.stall(step.with.write_ms).await;
            if step.with.write_fails { Err("the device failed".into()) } else { Ok(()) }
        })
    }
}

/// A panic returns no result, so the model is told first. It does not run the panic hook.
fn panic_in_handler(observer: &Observer, copy: CopyTag) -> ! {
    observer.observe(Call::HandlerEnded { copy, result: Handled::Failed });
    std::panic::resume_unwind(Box::new("the application panics"))
}

impl Device for CalledDevice {
    fn send(&self, _: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        let (Frame::Message { message: Message { id, .. }, .. }
        | Frame::Receipt { id, .. }
        | Frame::OpeningArrived { id }) = wire::decode(&frame).expect("the engine writes valid frames");
        self.write(id)
    }

    fn handle(&self, from: Did, message: Message) -> BoxFuture<'static, Handled> {
        let Self { caller, observer, .. } = self.clone();
        let now = caller.peer.host().monotonic_now();
        let copy = CopyTag::read_from(&message);
        let body = CopyTag::removed_from(&message.body);
        let State { introductions, recorded, handler_runs, .. } = &mut *self.state();
        let input = recorded[&body].clone();
        let with = &input.step.with;
        let is_deferred =
            *handler_runs.entry(copy).and_modify(|runs| *runs += 1).or_insert(1) <= with.deferrals;
        let mut result = if with.fails { Handled::Failed } else { Handled::Done };
        if is_deferred {
            result = Handled::NotYet;
        } else if message.kind == Kind::Reply {
            match introductions.check_reply(from, &body, now) {
                Ok(_) => caller.acted(&input, Repeatable::Never),
                Err(error) => caller.refused(&input, error.id()),
            }
        } else if with.defers {
            return Box::pin(ready(introductions.defer(from, now)));
        } else if with.lookalike_bit.is_none() && (message.kind == Kind::Ordinary || !input.step.is_forged())
        {
            // Nothing authenticates an opening, so a forged one is handled too.
            let may_be_evicted = recorded.len() > self.seen_capacity;
            caller.acted(&input, if may_be_evicted { Repeatable::Now } else { Repeatable::AfterRestart });
        }
        if with.panics_at_once && !is_deferred {
            panic_in_handler(&observer, copy);
        }
        Box::pin(async move {
            caller.stall(input.step.with.handler_ms).await;
            if input.step.with.panics && !is_deferred {
                panic_in_handler(&observer, copy);
            }
            result
        })
    }

    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, attempt: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        self.write(attempt.message)
    }
}
