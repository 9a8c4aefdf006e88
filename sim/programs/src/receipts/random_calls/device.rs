//! A [`Device`] whose writes, handlers and audits do what the arguments of their calls specify.

use super::introductions::CheckedIntroductions;
use crate::calls::answers::Answer;
use crate::calls::call::{Input, Step};
use crate::calls::caller::{Caller, Repeatable, locked};
use crate::receipts::calls::{Call, CopyTag, Observer};
use crate::receipts::wire;
use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::{
    Attempt, Cause, ConnectionId, Device, GaveUp, Handled, Kind, Message, MessageId, frame::Frame,
};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

/// The connection that no device has dialled, such as an attacker's.
pub const OTHER_CONNECTION: ConnectionId = ConnectionId(1);

const FIRST_CONNECTION: ConnectionId = ConnectionId(0);

#[derive(Clone)]
pub struct CalledDevice {
    pub caller: Caller,
    observer: Observer,
    seen_capacity: usize,
    pub names_connections: bool,
    state: Arc<Mutex<State>>,
}

pub struct State {
    pub introductions: CheckedIntroductions,
    /// The latest recorded copy of each body.
    pub recorded: BTreeMap<Bytes, Input>,
    /// The latest call with each id, which decides how the writes for that id end.
    pub writers: BTreeMap<MessageId, Arc<Step>>,
    handler_runs: BTreeMap<CopyTag, u64>,
    /// The previous and the current connection of each peer that has reconnected.
    reconnected: BTreeMap<Did, (ConnectionId, ConnectionId)>,
    latest_connection: ConnectionId,
}

impl CalledDevice {
    pub fn new(caller: Caller, observer: Observer, seen_capacity: usize, names_connections: bool) -> Self {
        let state = State {
            introductions: CheckedIntroductions::new(caller.clone()),
            recorded: BTreeMap::new(),
            writers: BTreeMap::new(),
            handler_runs: BTreeMap::new(),
            reconnected: BTreeMap::new(),
            latest_connection: OTHER_CONNECTION,
        };
        Self { caller, observer, seen_capacity, names_connections, state: Arc::new(state.into()) }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }

    pub fn connection(&self, peer: Did) -> ConnectionId {
        self.state().reconnected.get(&peer).map_or(FIRST_CONNECTION, |(_, current)| *current)
    }

    pub fn previous_connection(&self, peer: Did) -> Option<ConnectionId> {
        self.state().reconnected.get(&peer).map(|(previous, _)| *previous)
    }

    pub fn reconnect(&self, peer: Did) {
        let previous = self.connection(peer);
        let state = &mut *self.state();
        state.latest_connection.0 += 1;
        state.reconnected.insert(peer, (previous, state.latest_connection));
    }

    fn write(&self, id: MessageId, done: Answer, failed: Answer) -> BoxFuture<'static, Result<(), Cause>> {
        let caller = self.caller.clone();
        let step = Arc::clone(&self.state().writers[&id]);
        Box::pin(async move {
            caller.stall(step.with.write_ms).await;
            caller.answered(if step.with.write_fails { failed } else { done });
            if step.with.write_fails { Err("the device failed".into()) } else { Ok(()) }
        })
    }
}

fn message_id(frame: &Bytes) -> MessageId {
    let (Frame::Message { message: Message { id, .. }, .. }
    | Frame::Receipt { id, .. }
    | Frame::OpeningArrived { id }) = wire::decode(frame).expect("the engine writes valid frames");
    id
}

const fn answer_of(result: Handled) -> Answer {
    match result {
        Handled::Done => Answer::Handled,
        Handled::Failed => Answer::HandlerFailed,
        Handled::NotYet => Answer::NotYet,
        Handled::Abandoned => Answer::Abandoned,
    }
}

/// A panic returns no result, so the model is told first. It does not run the panic hook.
fn panic_in_handler(observer: &Observer, copy: CopyTag) -> ! {
    observer.observe(Call::HandlerEnded { copy, result: Handled::Failed });
    std::panic::resume_unwind(Box::new("the application panics"))
}

impl Device for CalledDevice {
    fn send(&self, _: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        self.write(message_id(&frame), Answer::Sent, Answer::NotSent)
    }

    fn connection_to(&self, to: Did) -> Option<ConnectionId> {
        let connection = self.names_connections.then(|| self.connection(to));
        self.caller.answered(match connection {
            None => Answer::NoConnection,
            Some(FIRST_CONNECTION) => Answer::FirstConnection,
            Some(_) => Answer::NewConnection,
        });
        connection
    }

    fn send_on(&self, _: ConnectionId, _: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        self.write(message_id(&frame), Answer::SentOn, Answer::NotSentOn)
    }

    fn handle(&self, from: Did, message: Message) -> BoxFuture<'static, Handled> {
        let Self { caller, observer, .. } = self.clone();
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
            match introductions.check_reply(from, &body, &input) {
                Ok(()) => caller.acted(&input, Repeatable::Never),
                Err(why) => caller.refused(&input, why),
            }
        } else if with.defers {
            let result = introductions.defer(from);
            caller.answered(answer_of(result));
            return Box::pin(ready(result));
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
            caller.answered(answer_of(result));
            result
        })
    }

    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, attempt: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        self.write(attempt.message, Answer::Audited, Answer::NotAudited)
    }
}
