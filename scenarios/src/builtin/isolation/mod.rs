//! Checks that one hostile peer cannot harm the others, on the production code of each protection.
//!
//! It compares the same honest traffic with and without an attack, and knows no rule of any protection. A
//! simulation can miss such harm, because its models follow the same rules as the engine.
//!
//! An outcome is what the node does for a message, whichever copy causes it. A hostile peer that delivers a message
//! early has done no harm, although the original is then refused.

mod guard;
mod receipts;
mod receipts_sending;
mod registry;
mod streams;
mod streams_mail;
#[cfg(test)]
mod tests;

use super::diskless::DisklessMachine;
use crate::error::Result;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, pending};
use groundhog_engine::bugs::Bugs;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

pub const PROTECTIONS: [&str; 4] = ["streams", "guard", "registry", "receipts"];

/// The number of frames in a flood. It exceeds each limit of the nodes here.
const FLOOD_FRAMES: u64 = 80;

/// Describes the first harm that each attack does to one of [`PROTECTIONS`].
pub fn harms(protection: &str, bugs: Bugs) -> Result<Vec<String>> {
    match protection {
        "streams" => {
            Ok([harms_to::<streams::Receiver>(bugs)?, harms_to::<streams_mail::Inbox>(bugs)?].concat())
        }
        "guard" => harms_to::<guard::Receiver>(bugs),
        "registry" => harms_to::<registry::Receiver>(bugs),
        "receipts" => {
            Ok([harms_to::<receipts::Receiver>(bugs)?, harms_to::<receipts_sending::Exchange>(bugs)?]
                .concat())
        }
        _ => Err(format!("unknown protection `{protection}`").into()),
    }
}

/// A node of one protection, and the traffic for it.
trait Subject: Sized {
    /// A frame with all that accompanies it, signed or not.
    type Frame;

    fn honest_messages() -> Vec<Honest<Self::Frame>>;

    /// What a hostile peer can sign or has seen, with each value of the fields that no signature covers.
    fn attacks() -> Vec<Attack<Self::Frame>>;

    fn open(setup: &Setup) -> Result<Self>;

    /// Returns the id of the refusal, if there is one.
    fn receive(&self, over: Link, frame: &Self::Frame) -> BoxFuture<'static, Option<&'static str>>;
}

struct Honest<Frame> {
    name: String,
    frames: Vec<Frame>,
    /// The refusals that another peer may cause. The manual must name each.
    shared_limits: &'static [&'static str],
}

struct Attack<Frame> {
    name: String,
    frames: Vec<Frame>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Link {
    Honest,
    /// The hostile peer's connection with this index.
    Hostile(usize),
}

/// How the hostile peer sends the frames of an attack.
#[derive(Clone, Copy)]
struct Manner {
    connections: usize,
    /// Whether its frames are spread between the honest ones. Otherwise they all come first.
    is_interleaved: bool,
    /// Whether all that the node does for this peer hangs, as if it had stopped reading.
    is_stalled: bool,
}

impl Manner {
    const MAX_CONNECTIONS: usize = 2;

    fn all() -> Vec<Self> {
        let mut manners = Vec::new();
        for connections in 1..=Self::MAX_CONNECTIONS {
            for is_interleaved in [false, true] {
                manners.extend([false, true].map(|is_stalled| Self {
                    connections,
                    is_interleaved,
                    is_stalled,
                }));
            }
        }
        manners
    }

    fn describe(self) -> String {
        let peer = if self.is_stalled { "a stalled peer" } else { "a peer" };
        let connections = if self.connections == 1 { "one connection" } else { "two connections" };
        let order = if self.is_interleaved { "between" } else { "before" };
        format!("from {peer} over {connections}, {order} the honest frames")
    }
}

/// Something that the node has done, as its application or its transport sees it.
#[derive(Clone, PartialEq, Eq)]
struct Effect {
    action: &'static str,
    /// Identifies the message.
    content: Vec<u8>,
}

/// The surroundings of the node in one run. Clones share them.
#[derive(Clone)]
struct Setup {
    machine: DisklessMachine,
    bugs: Bugs,
    is_stalled: bool,
    effects: Arc<Mutex<Vec<Effect>>>,
}

impl Setup {
    fn effects(&self) -> MutexGuard<'_, Vec<Effect>> {
        self.effects.lock().expect("recording does not panic")
    }

    fn record(&self, action: &'static str, content: &[u8]) {
        self.effects().push(Effect { action, content: content.to_vec() });
    }

    /// Records an action that the protection is allowed to repeat.
    fn record_idempotent(&self, action: &'static str, content: &[u8]) {
        let effect = Effect { action, content: content.to_vec() };
        let mut effects = self.effects();
        if !effects.contains(&effect) {
            effects.push(effect);
        }
    }

    /// Stands for the application's work on behalf of the hostile peer.
    async fn serve_hostile_peer(&self) {
        if self.is_stalled {
            pending::<()>().await;
        }
    }
}

/// What the delivery of one honest message's own frames has caused.
#[derive(Default)]
struct Delivery {
    effects: Vec<Effect>,
    refusal: Option<&'static str>,
}

struct Run {
    deliveries: Vec<Delivery>,
    /// The effects of all frames, honest or not.
    effects: Vec<Effect>,
}

fn run<S: Subject>(
    honest: &[Honest<S::Frame>],
    hostile: &[S::Frame],
    manner: Manner,
    bugs: Bugs,
) -> Result<Run> {
    let machine = DisklessMachine::default();
    let setup =
        Setup { machine: machine.clone(), bugs, is_stalled: manner.is_stalled, effects: Arc::default() };
    let node = S::open(&setup)?;
    let honest_frames: usize = honest.iter().map(|message| message.frames.len()).sum();
    let frames_per_turn =
        if manner.is_interleaved { hostile.len().div_ceil(honest_frames) } else { hostile.len() };
    let mut hostile = hostile.iter().enumerate();
    let mut deliveries = Vec::new();
    for message in honest {
        let mut delivery = Delivery::default();
        for frame in &message.frames {
            for (index, frame) in hostile.by_ref().take(frames_per_turn) {
                let receiving = node.receive(Link::Hostile(index % manner.connections), frame);
                machine.host().spawn("hostile frame", receiving.map(drop))?;
                machine.pass(Duration::ZERO);
            }
            let earlier_effects = setup.effects().len();
            let refusal = machine.finish(node.receive(Link::Honest, frame)).unwrap_or(Some("no answer"));
            machine.pass(Duration::ZERO);
            delivery.refusal = delivery.refusal.or(refusal);
            delivery.effects.extend_from_slice(&setup.effects()[earlier_effects..]);
        }
        deliveries.push(delivery);
    }
    machine.end_tasks();
    Ok(Run { deliveries, effects: setup.effects().clone() })
}

fn harms_to<S: Subject>(bugs: Bugs) -> Result<Vec<String>> {
    let honest = S::honest_messages();
    let manners = Manner::all();
    let alone = run::<S>(&honest, &[], manners[0], bugs)?;
    for (message, delivery) in honest.iter().zip(&alone.deliveries) {
        if delivery.effects.is_empty() {
            return Err(format!("{} has no effect even without a hostile peer", message.name).into());
        }
    }
    let mut harms = Vec::new();
    for attack in S::attacks() {
        for &manner in &manners {
            let attacked = run::<S>(&honest, &attack.frames, manner, bugs)?;
            if let Some(harm) = first_harm(&honest, &alone, &attacked) {
                harms.push(format!("{harm}, given {} {}", attack.name, manner.describe()));
                break;
            }
        }
    }
    Ok(harms)
}

fn first_harm<Frame>(honest: &[Honest<Frame>], alone: &Run, attacked: &Run) -> Option<String> {
    for (index, Honest { name, shared_limits, .. }) in honest.iter().enumerate() {
        for effect in &alone.deliveries[index].effects {
            let action = effect.action;
            let times = attacked.effects.iter().filter(|other| *other == effect).count();
            match (times, attacked.deliveries[index].refusal) {
                (1, _) => {}
                (0, Some(refusal)) if shared_limits.contains(&refusal) => {}
                (0, Some(refusal)) => return Some(format!("{name} was not {action} (`{refusal}`)")),
                _ => return Some(format!("{name} was {action} {times} times")),
            }
        }
    }
    None
}
