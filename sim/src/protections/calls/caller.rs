//! Makes the calls of one boot, and checks their results against what the node has done before.

use super::call::{Input, Step, Verb};
use super::{Case, Rule, Run, guard, streams};
use crate::invariants::View;
use crate::program::{NodeEvent, Peer, transport::inboxes::Queue};
use crate::units::{ActionId, MessageId, SimTime};
use crate::world::Node;
use futures_util::future::{BoxFuture, join_all, poll_fn, select};
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::units::WallMs;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{task::Poll, time::Duration};

/// An open engine.
pub trait Target: Send + Sync {
    /// An error is the reason of a refusal.
    fn call(&self, input: Input) -> BoxFuture<'_, Result<(), &'static str>>;
}

/// What outlives the crashes of a node.
#[derive(Default)]
pub struct History {
    /// Calls wait here until the node is ready.
    pub waiting: Queue<Arc<Step>>,
    pub running: BTreeSet<ActionId>,
    /// The call that last led to an act on each message.
    acts: BTreeMap<MessageId, Arc<Step>>,
    /// The last sequence of each issued range, by its counter and its first sequence.
    issued: BTreeMap<([u64; 2], u64), u64>,
    pub mail: Vec<streams::CarriedMail>,
    pub guard_peers: BTreeMap<u64, guard::PeerHistory>,
}

#[derive(Clone)]
pub struct Caller {
    pub peer: Peer,
    pub history: Arc<Mutex<History>>,
}

/// A panic of the engine is a violation, and must not end the run.
pub fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub fn keys_of(account: u64) -> KeyPair {
    crate::accounts::derive_key(&[b"groundhog random calls", &account.to_be_bytes()])
}

pub async fn live(node: Node) {
    let (open, history) = node.shared().with(|world| {
        let Run { steps, histories } = world.protection_state();
        (steps.iter().find(|step| step.node == node.id()).cloned(), Arc::clone(&histories[node.id().index()]))
    });
    let Some(open) = open else { return node.ready(None) };
    let caller = Caller { peer: Peer { node }, history };
    let mut read =
        |name, _, default| open.with.get(name).copied().filter(|value| *value > 0).unwrap_or(default);
    let target = match open.verb {
        Verb::OpenStreams => streams::open(caller.clone(), streams::configure(&mut read)).await,
        _ => guard::open(caller.clone(), guard::configure(&mut read)).await,
    };
    let Some(target) = target else { return caller.peer.exit_and_restart("open-failed") };
    caller.peer.ready();
    loop {
        let step = poll_fn(|context| {
            locked(&caller.history).waiting.pop(context.waker()).map_or(Poll::Pending, Poll::Ready)
        })
        .await;
        locked(&caller.history).running.insert(step.action);
        caller.peer.start("caller", caller.clone().perform(Arc::clone(&target), step));
    }
}

impl Caller {
    async fn perform(self, target: Arc<dyn Target>, step: Arc<Step>) {
        let calls = join_all(Vec::from_iter(step.inputs().map(|input| self.call(&*target, input))));
        if step.has("cancel_us") {
            select(calls, self.peer.host().sleep(Duration::from_micros(step.get("cancel_us")))).await;
        } else {
            calls.await;
        }
        locked(&self.history).running.remove(&step.action);
    }

    async fn call(&self, target: &dyn Target, input: Input) {
        if let Err(why) = target.call(input.clone()).await {
            self.refused(&input, why);
        }
    }

    pub fn refused(&self, Input { id: message, step, .. }: &Input, why: &'static str) {
        let copy = u32::from(step.verb == Verb::Repeat);
        let life = self.peer.life();
        self.peer.record_event(&NodeEvent::Refused {
            message: *message,
            node: step.node,
            life,
            copy,
            in_order: true,
            why,
        });
    }

    /// Counts a message as delivered, which may happen any number of times.
    pub fn delivered(&self, Input { id: message, step, .. }: &Input) {
        let is_forged = step.is_forged() && step.verb != Verb::Send;
        let violation = is_forged.then(|| format!("accepted a forgery of action {}", step.action.0));
        self.peer.observe(&Case(Rule::Authentic, violation));
        let copy = u32::from(step.verb == Verb::Repeat);
        let life = self.peer.life();
        let SimTime(sent_ns) = step.at;
        self.peer.record_event(&NodeEvent::Acted {
            message: *message,
            node: step.node,
            life,
            copy,
            intended_ns: sent_ns,
            sent_ns,
        });
    }

    /// Like [`Self::delivered`], for an act that may be repeated only if the wall clock has been set back since the
    /// first, and the engine `may_have_forgotten` that. It gets the time of the first call, and the clock's highest reading.
    pub fn acted(&self, input: &Input, may_have_forgotten: impl FnOnce(SimTime, WallMs) -> bool) {
        let Input { id, step, .. } = input;
        self.delivered(input);
        let earlier = locked(&self.history).acts.insert(*id, Arc::clone(step));
        let violation = earlier.and_then(|earlier| {
            let since = earlier.at.min(step.at);
            let clock =
                self.peer.node.alive(|world| world.view().clock_span(step.node, since, world.now()))?;
            let highest_wall = self.peer.host().wall_now().plus_ms(clock.lost_ms);
            let is_allowed = clock.lost_ms > 0 && may_have_forgotten(since, highest_wall);
            (!is_allowed).then(|| {
                format!("acted on message {id} in actions {} and {}", earlier.action.0, step.action.0)
            })
        });
        self.peer.observe(&Case(Rule::AtMostOnce, violation));
    }

    /// Records that `counter` has issued the sequences `first..=last` for a message.
    pub fn issued(&self, input: &Input, counter: [u64; 2], first: u64, last: u64) {
        let mut history = locked(&self.history);
        let nearest = history.issued.range((counter, 0)..=(counter, last)).next_back();
        let is_reused = nearest.is_some_and(|(_, earlier_last)| *earlier_last >= first);
        history.issued.insert((counter, first), last);
        drop(history);
        let violation = is_reused.then(|| format!("issued a sequence from {first} to {last} twice"));
        self.peer.observe(&Case(Rule::AtMostOnce, violation));
        self.delivered(input);
    }
}
