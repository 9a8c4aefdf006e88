//! The guard. No signature covers the spelling of the sender's name, or the counter that a connection declares.

use super::{Attack, FLOOD_FRAMES, Honest, Link, Setup, Subject};
use crate::builtin::streams::bench::admissions::node::{CRYPTO, NETWORK, NODE};
use crate::error::Result;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use groundhog_engine::guard::conduct::Standing;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::regime::Shown;
use groundhog_engine::guard::{Connection, Guard, GuardConfig};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::units::{Sequence, WallMs};
use std::time::Duration;

const HOSTILE: Did = Did([1; 20]);

/// `None` stands for a connection on which the application does not ask.
const DECLARED_COUNTERS: [Option<Shown>; 3] = [None, Some(Shown::Unproven), Some(Shown::Durable)];

/// The seed of the honest sender with a durable counter, which the node already knows.
const KNOWN_SENDER: u8 = 0;

/// The seeds of the honest senders, and what they declare.
const SENDERS: [(u8, Shown); 2] = [(KNOWN_SENDER, Shown::Durable), (1, Shown::Unproven)];

/// The traffic starts once the quarantine of the known sender's migration has ended.
const START: WallMs = WallMs(11 * 60_000);

fn sign(seed: u8, sequence: u64, stamped: WallMs) -> Envelope {
    let key = KeyPair::from_seed(&[seed; 32]);
    Envelope::sign(&key, (Sequence(sequence), stamped), (0, Bytes::new()), NETWORK, CRYPTO)
}

pub(super) struct Receiver {
    setup: Setup,
    guard: Guard,
}

impl Subject for Receiver {
    type Frame = (Envelope, Option<Shown>);

    fn honest_messages() -> Vec<Honest<Self::Frame>> {
        let mut messages = Vec::new();
        for sequence in [2, 4, 3] {
            messages.extend(SENDERS.map(|(seed, shown)| Honest {
                name: format!("message {sequence} of sender {seed}"),
                frames: vec![(sign(seed, sequence, START), Some(shown))],
                shared_limits: if seed == KNOWN_SENDER { &[] } else { &["full"] },
            }));
        }
        messages
    }

    fn attacks() -> Vec<Attack<Self::Frame>> {
        let honest: Vec<_> = Self::honest_messages().into_iter().flat_map(|message| message.frames).collect();
        let altered = |alter: &dyn Fn(Envelope) -> Envelope| {
            honest.iter().map(|(copy, _)| alter(copy.clone())).collect()
        };
        let upper_case =
            |copy: Envelope| Envelope { from: copy.from.to_uppercase().replace("0X", "0x").into(), ..copy };
        let own_seed = SENDERS.len() as u8;
        let own = sign(own_seed, u64::MAX, START);
        let envelopes: [(&str, Vec<Envelope>); 7] = [
            ("copies", altered(&|copy| copy)),
            ("copies in reverse order", honest.iter().rev().map(|(copy, _)| copy.clone()).collect()),
            ("copies with the sender in upper case", altered(&upper_case)),
            (
                "copies with the highest sequence",
                altered(&|copy| Envelope { sequence: own.sequence, ..copy }),
            ),
            (
                "its own message under honest names",
                altered(&|copy| Envelope { from: copy.from, ..own.clone() }),
            ),
            ("its own messages", (1..FLOOD_FRAMES).map(|sequence| sign(own_seed, sequence, START)).collect()),
            ("new senders", (own_seed..FLOOD_FRAMES as u8).map(|seed| sign(seed, 1, START)).collect()),
        ];
        let mut attacks = Vec::new();
        for (name, envelopes) in envelopes {
            attacks.extend(DECLARED_COUNTERS.map(|shown| Attack {
                name: format!("{name}, with the declared counter {shown:?},"),
                frames: envelopes.iter().map(|envelope| (envelope.clone(), shown)).collect(),
            }));
        }
        attacks
    }

    fn open(setup: &Setup) -> Result<Self> {
        let machine = &setup.machine;
        let mut config =
            GuardConfig { crypto: CRYPTO, bugs: setup.bugs, ..GuardConfig::new(NETWORK, NODE.account()) };
        config.limits.max_peers = 16;
        let guard = machine.finish(Guard::open(&machine.host(), DiskPath::new("store"), config))??;
        let node = Self { setup: setup.clone(), guard };
        let declaration = (sign(KNOWN_SENDER, 1, WallMs(0)), Some(Shown::Durable));
        machine.finish(node.receive(Link::Honest, &declaration))?;
        machine.pass(Duration::from_millis(START.0));
        Ok(node)
    }

    fn receive(&self, over: Link, frame: &Self::Frame) -> BoxFuture<'static, Option<&'static str>> {
        let (envelope, shown) = frame.clone();
        let sender = envelope.key.did();
        let peer = if over == Link::Honest { sender } else { HOSTILE };
        let setup = self.setup.clone();
        let guard = self.guard.clone();
        Box::pin(async move {
            // An application may close such a connection. The hostile peer would return with another identity.
            if over == Link::Honest && guard.standing(&peer) != Standing::Good {
                return Some(guard.standing(&peer).id());
            }
            if let Err(refused) = guard.receive(&envelope, Connection { peer, shown }).await {
                return Some(refused.reason.id());
            }
            setup.record("accepted", &envelope.signature.0);
            None
        })
    }
}
