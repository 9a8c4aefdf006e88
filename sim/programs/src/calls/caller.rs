//! Makes the calls of one boot, and checks their results against what the node has done before.

use super::answers::Answer;
use super::call::{Input, Step, Verb};
use super::circumstances::{Circumstances, ClockMark};
use super::engine::{Engine, Target};
use super::machine::MachineOptions;
use super::settings::Settings;
use crate::extra_host::extra_host;
use futures_util::future::{BoxFuture, join_all, pending, select};
use groundhog_core::accounts::derive_key;
use groundhog_core::program::{NodeEvent, Peer};
use groundhog_core::units::{ActionId, Life, MessageId};
use groundhog_core::world::queue::Queue;
use groundhog_engine::host::Host;
use groundhog_engine::identity::{Did, signing::KeyPair};
use groundhog_engine::units::WallMs;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

#[derive(Clone, Copy)]
pub enum Rule {
    Authentic,
    AtMostOnce,
    Ends,
    TrueRefusal,
    Reassembly,
    MailOrder,
}

/// A case of a rule, and how the node has violated it, if it has.
pub struct Case(pub Rule, pub Option<String>);

/// What outlives the crashes of a node.
#[derive(Default)]
pub struct History {
    /// Calls wait here until the node is ready.
    pub waiting: Queue<Arc<Step>>,
    pub running: BTreeSet<ActionId>,
    /// The call that last led to an act on each message, and the boot of that act.
    acts: BTreeMap<MessageId, (Arc<Step>, Life)>,
    /// Deriving a key takes longer than most calls.
    keys: BTreeMap<u64, KeyPair>,
    /// The last sequence of each issued range, by its counter and its first sequence.
    issued: BTreeMap<([u64; 2], u64), u64>,
    pub(super) mail: Vec<super::streams::CarriedMail>,
    pub invitations: Invitations,
    pub(super) streams: super::streams::Reasons,
    pub(super) guard: super::guard::Reasons,
    circumstances: Arc<Mutex<Circumstances>>,
}

/// Numbers the invitations to each account from 1.
#[derive(Default)]
pub struct Invitations {
    latest: BTreeMap<u64, u128>,
    answered: BTreeMap<MessageId, u128>,
}

impl Invitations {
    pub fn next(&mut self, account: u64) -> u128 {
        *self.latest.entry(account).and_modify(|last| *last += 1).or_insert(1)
    }

    /// A reply answers the invitation that was the latest when it first arrived.
    pub fn answered_by(&mut self, reply: &Input) -> u128 {
        *self.answered.entry(reply.id).or_insert(*self.latest.entry(reply.account).or_default())
    }
}

/// When a node may act on a message again.
#[derive(Clone, Copy)]
pub enum Repeatable {
    Never,
    AfterRestart,
    /// The message may have been evicted.
    Now,
}

#[derive(Clone)]
pub struct Caller {
    pub peer: Peer,
    pub account: Did,
    pub history: Arc<Mutex<History>>,
    /// It has a lock of its own, because the engine reads its clock at any time.
    pub(super) circumstances: Arc<Mutex<Circumstances>>,
    /// A bit for each [`Answer`] that this boot has given.
    given_answers: Arc<AtomicU64>,
    /// The number of an [extra](super::extra) engine. Its messages are not those of the run, so only a model sees them.
    pub extra: Option<u32>,
}

/// A panic of the engine is a violation, and must not end the run.
pub fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Caller {
    pub fn new(peer: Peer, history: Arc<Mutex<History>>, extra: Option<u32>) -> Self {
        let circumstances = Arc::clone(&locked(&history).circumstances);
        let account = peer.key_pair().public().did();
        Self { account, peer, history, circumstances, given_answers: Arc::default(), extra }
    }

    pub fn host(&self) -> Host {
        if self.extra.is_some() { extra_host(&self.peer) } else { MachineOptions::default().host(self) }
    }

    /// Counts the first answer of each kind as a coverage point.
    pub fn answered(&self, answer: Answer) {
        let bit = 1 << answer as u32;
        if self.extra.is_none() && self.given_answers.fetch_or(bit, Ordering::Relaxed) & bit == 0 {
            self.peer.observe(&answer);
        }
    }

    /// The machine starts no further task in this boot.
    pub fn shut_down(&self) {
        locked(&self.circumstances).shuts_down_in = Some(self.peer.life());
    }

    pub(super) fn is_shutting_down(&self) -> bool {
        locked(&self.circumstances).shuts_down_in == Some(self.peer.life())
    }

    /// Whether a disk call has failed in this boot.
    pub(super) fn has_disk_failed(&self) -> bool {
        locked(&self.circumstances).disk_failed_in == Some(self.peer.life())
    }

    pub(super) fn mark_clock(&self) -> ClockMark {
        let now = self.peer.host().wall_now();
        let mut circumstances = locked(&self.circumstances);
        circumstances.add_reading(now);
        circumstances.mark()
    }

    /// What the engine can have read from the wall clock since `mark`.
    pub(super) fn clock_since(&self, mark: ClockMark) -> RangeInclusive<WallMs> {
        locked(&self.circumstances).readings_since(mark)
    }

    /// Judges a refusal of `what`, such as a message.
    pub fn justify(&self, what: impl std::fmt::Display, why: &str, is_confirmed: bool) {
        let violation =
            (!is_confirmed).then(|| format!("refused {what} as {why}, which its history does not confirm"));
        self.peer.observe(&Case(Rule::TrueRefusal, violation));
    }

    pub async fn open(&self, engine: &Engine, opening: &Step) -> Option<Arc<dyn Target>> {
        let opener =
            (engine.configure)(&mut Settings { given: opening.settings.clone(), ..Settings::default() });
        let target = opener(self.clone()).await;
        if target.is_none() {
            self.justify("to open its store", "failed", self.has_disk_failed() || self.is_shutting_down());
        }
        target
    }

    pub fn start(&self, target: &Arc<dyn Target>, step: Arc<Step>) {
        locked(&self.history).running.insert(step.action);
        self.peer.start("caller", self.clone().perform(Arc::clone(target), step));
    }

    pub fn cancellation(&self, step: &Step) -> BoxFuture<'static, ()> {
        match step.with.cancel_us {
            Some(cancel_us) => self.peer.host().sleep(Duration::from_micros(cancel_us)),
            None => Box::pin(pending()),
        }
    }

    async fn perform(self, target: Arc<dyn Target>, step: Arc<Step>) {
        let calls = join_all(Vec::from_iter(step.inputs().map(|input| self.call(&*target, input))));
        if target.cancels_its_calls() {
            calls.await;
        } else {
            select(calls, self.cancellation(&step)).await;
        }
        locked(&self.history).running.remove(&step.action);
    }

    async fn call(&self, target: &dyn Target, input: Input) {
        let input = Input { began: self.mark_clock(), ..input };
        if let Err(why) = target.call(input.clone()).await {
            self.refused(&input, why);
        }
    }

    pub(crate) fn keys_of(&self, account: u64) -> KeyPair {
        let derive = || derive_key(&[b"groundhog random calls", &account.to_be_bytes()]);
        locked(&self.history).keys.entry(account).or_insert_with(derive).clone()
    }

    pub async fn stall(&self, ms: u64) {
        self.stall_for(Duration::from_millis(ms)).await;
    }

    /// The run waits for a slow application, so that it is not taken for a call that never ends.
    pub(crate) async fn stall_for(&self, time: Duration) {
        if time.is_zero() {
            return;
        }
        if self.extra.is_none() {
            self.peer.node.alive(|world| world.await_until(world.now().plus_ns(time.as_nanos() as u64)));
        }
        self.peer.host().sleep(time).await;
    }

    fn record(&self, event: &NodeEvent) {
        if self.extra.is_none() {
            self.peer.record_event(event);
        }
    }

    pub fn refused(&self, &Input { id: message, ref step, .. }: &Input, why: &'static str) {
        let copy = u32::from(step.verb == Verb::Repeat);
        let life = self.peer.life();
        self.record(&NodeEvent::Refused { message, node: step.node, life, copy, in_order: true, why });
    }

    /// Counts a message as delivered, which may happen any number of times.
    pub fn delivered(&self, &Input { id: message, ref step, .. }: &Input, is_forged: bool) {
        let violation = is_forged.then(|| format!("accepted a forgery of action {}", step.action.0));
        self.peer.observe(&Case(Rule::Authentic, violation));
        let copy = u32::from(step.verb == Verb::Repeat);
        let life = self.peer.life();
        let intended_ns = step.creator().at.0;
        let sent_ns = step.at.0;
        self.record(&NodeEvent::Acted { message, node: step.node, life, copy, intended_ns, sent_ns });
    }

    /// Like [`Self::delivered`], for an act that must not happen twice.
    pub fn acted(&self, input: &Input, repeatable: Repeatable) {
        let Input { id, step, .. } = input;
        self.delivered(input, step.is_forged());
        let earlier = locked(&self.history).acts.insert(*id, (Arc::clone(step), self.peer.life()));
        let violation = earlier.and_then(|(earlier, life)| {
            let is_allowed = match repeatable {
                Repeatable::Never => false,
                Repeatable::AfterRestart => life != self.peer.life(),
                Repeatable::Now => true,
            };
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
        let violation = is_reused.then(|| match last - first {
            0 => format!("issued sequence {first} twice"),
            _ => format!("issued one of the sequences {first} to {last} twice"),
        });
        self.peer.observe(&Case(Rule::AtMostOnce, violation));
        self.delivered(input, /* is_forged */ false);
    }
}
