//! Calls the receipts engine and its introductions.

use super::call::{Input, Verb};
use super::caller::{Caller, Repeatable, locked};
use super::engine::{Argument, Engine, FLIPPED_BIT, NETWORK, Opener, ReadSetting, STALL, Target, Unit};
use bytes::Bytes;
use futures_util::future::{BoxFuture, join, ready};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::introduction::{Introductions, Nonce};
use groundhog_engine::receipts::{
    Attempt, Cause, Delivery, Device, GaveUp, Handled, Jitter, Kind, Message, MessageId, Receipts,
    ReceiptsConfig, Received, Sender, frame::Frame,
};
use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::{Arc, Mutex};

pub const ENGINE: Engine = Engine {
    content: &[BYTES, OPENING, REPLY],
    delivery: &[
        FLIPPED_BIT,
        ("other_network", Unit::Flag),
        ("defers", Unit::Flag),
        ("handler_ms", STALL),
        ("fails", Unit::Flag),
    ],
    other_calls: &[(
        Verb::Send,
        &[
            BYTES,
            OPENING,
            REPLY,
            ("no_receipt", Unit::Flag),
            // These describe the receipt.
            FLIPPED_BIT,
            ("delay_ms", STALL),
            ("later_attempts", Unit::UpTo(3)),
        ],
    )],
    // The lifetime and the number of invitations.
    constants: &[(Unit::Ms, 600_000), (Unit::Count, 256)],
    configure,
};

const BYTES: Argument = ("bytes", Unit::UpTo(4_095));
const OPENING: Argument = ("opening", Unit::Choice);
const REPLY: Argument = ("reply", Unit::Choice);

/// This many consecutive sequences are the attempts of one id.
const ATTEMPTS: u64 = 3;

/// The number of invitations to each account, and the one that each reply answers. The first is 1.
#[derive(Default)]
pub struct Invitations {
    latest: BTreeMap<u64, u128>,
    answered: BTreeMap<[u8; 16], u128>,
}

fn configure(read: ReadSetting<'_>) -> Opener {
    let positive = |value: u64| NonZeroU32::new(value as u32).expect("a setting is not 0");
    let seen_capacity = read("seen_capacity", Unit::Count, 1_024) as usize;
    let config = ReceiptsConfig {
        seen_capacity: seen_capacity.try_into().expect("a setting is not 0"),
        waits: read("waits", Unit::Count, 256) as usize,
        introduction_window_ms: read("introduction_window_ms", Unit::Ms, 10_000),
        ordinary_window_ms: read("ordinary_window_ms", Unit::Ms, 5_000),
        introductions_per_s: positive(read("introductions_per_s", Unit::Count, 8)),
        introduction_burst: positive(read("introduction_burst", Unit::Count, 32)),
        deferred_capacity: read("deferred_capacity", Unit::Count, 64) as usize,
        deferred_ceiling_ms: read("deferred_ceiling_ms", Unit::Ms, 60_000),
        handlers: positive(read("handlers", Unit::Count, 1_024)),
        ..ReceiptsConfig::DEFAULT
    };
    let attempts = positive(read("attempts", Unit::Count, 3));
    let max_backlog = read("max_backlog", Unit::Count, 1_024) as usize;
    Box::new(move |caller| {
        let peer = caller.peer.clone();
        let introductions = Introductions::new(caller.account, NETWORK, peer.crypto()).into();
        let device = Arc::new(Handler { caller, introductions, recorded: Mutex::default(), seen_capacity });
        let config = ReceiptsConfig { attempts, max_backlog, bugs: peer.bugs(), ..config };
        let receipts = Receipts::new(peer.host(), Arc::clone(&device) as _, config);
        Box::pin(ready(Some(Arc::new(OpenDevice { receipts, device }) as _)))
    })
}

struct Handler {
    caller: Caller,
    introductions: Mutex<Introductions>,
    /// The latest recorded copy of each body.
    recorded: Mutex<BTreeMap<Bytes, Input>>,
    seen_capacity: usize,
}

impl Device for Handler {
    fn send(&self, _: Did, _: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        Box::pin(ready(Ok(())))
    }

    fn handle(&self, from: Did, message: Message) -> BoxFuture<'static, Handled> {
        let caller = self.caller.clone();
        let now = caller.peer.host().monotonic_now();
        let input = locked(&self.recorded)[&message.body].clone();
        if message.kind == Kind::Reply {
            match locked(&self.introductions).check_reply(from, &message.body, now) {
                Ok(_) => caller.acted(&input, Repeatable::Never),
                Err(error) => caller.refused(&input, error.id()),
            }
        } else if input.step.has("defers") {
            return Box::pin(ready(locked(&self.introductions).defer(from, now)));
        } else if message.kind == Kind::Ordinary || !input.step.is_forged() {
            // Nothing authenticates an opening, so a forged one is handled too.
            let may_be_evicted = locked(&self.recorded).len() > self.seen_capacity;
            caller.acted(&input, if may_be_evicted { Repeatable::Now } else { Repeatable::AfterRestart });
        }
        Box::pin(async move {
            caller.stall(input.step.get("handler_ms")).await;
            if input.step.has("fails") { Handled::Failed } else { Handled::Done }
        })
    }

    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, _: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        Box::pin(ready(Ok(())))
    }
}

fn kind_of(Input { step, .. }: &Input) -> Kind {
    match (step.has("opening"), step.has("reply")) {
        (true, _) => Kind::Opening,
        (false, true) => Kind::Reply,
        (false, false) => Kind::Ordinary,
    }
}

struct OpenDevice {
    receipts: Receipts,
    device: Arc<Handler>,
}

impl OpenDevice {
    fn sender_of(&self, input: &Input) -> Sender {
        let account = self.device.caller.keys_of(input.account).public().did();
        if input.step.is_forged() { Sender::Claimed(account) } else { Sender::Bound(account) }
    }

    fn receive(&self, input: &Input) -> Result<(), &'static str> {
        let Input { step, account, sequence, .. } = input;
        let caller = &self.device.caller;
        let kind = kind_of(input);
        let padding = vec![0; step.get("bytes") as usize];
        let mut body =
            Bytes::from([&input.unique_bytes()[..], &[step.is_forged().into()], &padding].concat());
        if kind == Kind::Reply {
            let keys = caller.keys_of(*account);
            let Invitations { latest, answered } = &mut locked(&caller.history).invitations;
            let number = answered.entry(input.unique_bytes()).or_insert(*latest.entry(*account).or_default());
            let invited = Introductions::new(keys.public().did(), step.network(), caller.peer.crypto());
            body = step.tampered(&invited.reply(&keys, caller.account, Nonce(number.to_be_bytes()), &body));
        }
        let id = MessageId(u128::from(sequence / ATTEMPTS).to_be_bytes());
        let attempt = (sequence % ATTEMPTS) as u32 + 1;
        let frame = Frame::Message { message: Message { kind, id, body: body.clone() }, attempt };
        let received = self.receipts.receive(self.sender_of(input), &frame.encode());
        if received.map_err(|reason| reason.id())? != Received::Recorded {
            return Err("duplicate");
        }
        locked(&self.device.recorded).insert(body, input.clone());
        Ok(())
    }

    async fn send(&self, input: &Input) -> Result<(), &'static str> {
        let Input { step, account, .. } = input;
        let Handler { caller, introductions, .. } = &*self.device;
        let peer = self.sender_of(input);
        let kind = kind_of(input);
        if kind == Kind::Opening {
            let latest = &mut locked(&caller.history).invitations.latest;
            let nonce =
                Nonce(latest.entry(*account).and_modify(|last| *last += 1).or_insert(1).to_be_bytes());
            let now = caller.peer.host().monotonic_now();
            locked(introductions).invite(peer.identity(), nonce, now).map_err(|error| error.id())?;
        }
        let id = MessageId(input.unique_bytes());
        let message = Message { kind, id, body: vec![0; step.get("bytes") as usize].into() };
        let answer = async {
            caller.stall(step.get("delay_ms")).await;
            let receipt = Frame::Receipt { id, attempt: 1 + step.get("later_attempts") as u32 };
            // The send reports whether the receipt has counted.
            let _ = self.receipts.receive(peer, &receipt.encode());
        };
        let result = if step.has("no_receipt") {
            self.receipts.send_without_receipt(peer.identity(), message).await
        } else {
            join(self.receipts.send(peer.identity(), message, Jitter::default()), answer).await.0
        };
        // Only the receipt of an ordinary message is authenticated.
        let is_proven = result.map_err(|error| error.id())? != Delivery::Sent && kind == Kind::Ordinary;
        caller.delivered(input, is_proven && step.is_forged());
        Ok(())
    }
}

impl Target for OpenDevice {
    fn call(&self, input: Input) -> BoxFuture<'_, Result<(), &'static str>> {
        Box::pin(async move {
            if input.step.verb == Verb::Send { self.send(&input).await } else { self.receive(&input) }
        })
    }
}
