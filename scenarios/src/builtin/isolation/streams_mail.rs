//! The relay inbox of streams. Any peer can wrap a message that it has seen as mail, with a hold time of its choice.

use super::streams::{HOSTILE, sign};
use super::{Attack, Honest, Link, Setup, Subject};
use crate::builtin::streams::bench::admissions::node::{CRYPTO, NETWORK, NODE, PEER};
use crate::error::Result;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::identity::delegation::Signer;
use groundhog_engine::identity::signing::sha256;
use groundhog_engine::streams::inbox::HeldMail;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::node::{Application, Mail, Node};
use groundhog_engine::streams::transaction::DEFAULT_LIFETIME_MS;
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::streams::{Streams, StreamsConfig};
use groundhog_engine::units::WallMs;
use std::sync::{Arc, Mutex};

/// The last is more than a window ahead of the others.
const SEQUENCES: [u64; 3] = [0, 1, 40];

fn wrap(sequence: u64, holder: &Signer, held: WallMs) -> Bytes {
    let payload = sign(&PEER, NODE.account(), sequence, &[MessageKind::Custom as u8]);
    HeldMail::sign(payload, held, holder, NETWORK, CRYPTO).encoded().clone()
}

/// Each honest mail causes a drain pass, which also fetches all hostile mail so far.
pub(super) struct Inbox {
    setup: Setup,
    node: Arc<Node>,
    hostile_mail: Mutex<Vec<Bytes>>,
}

impl Subject for Inbox {
    type Frame = Bytes;

    fn honest_messages() -> Vec<Honest<Bytes>> {
        let mail = |sequence| Honest {
            name: format!("mail {sequence}"),
            frames: vec![wrap(sequence, &PEER, WallMs(0))],
            shared_limits: &[],
        };
        SEQUENCES.map(mail).into()
    }

    fn attacks() -> Vec<Attack<Bytes>> {
        let attack = |held_ms: u64| Attack {
            name: format!("the honest messages as mail that it holds {held_ms} ms ahead"),
            frames: SEQUENCES.map(|sequence| wrap(sequence, &HOSTILE, WallMs(held_ms))).into(),
        };
        [0, DEFAULT_LIFETIME_MS * 9 / 10].map(attack).into()
    }

    fn open(setup: &Setup) -> Result<Self> {
        let config =
            StreamsConfig { crypto: CRYPTO, bugs: setup.bugs, ..StreamsConfig::new(NETWORK, NODE.account()) };
        let streams =
            setup.machine.finish(Streams::open(&setup.machine.host(), DiskPath::new("store"), config))??;
        let node = Arc::new(Node::new(streams, || Arc::clone(&NODE)));
        Ok(Self { setup: setup.clone(), node, hostile_mail: Mutex::default() })
    }

    fn receive(&self, over: Link, mail: &Bytes) -> BoxFuture<'static, Option<&'static str>> {
        let mut hostile_mail = self.hostile_mail.lock().expect("storing mail does not panic");
        let mut inbox = Vec::new();
        match over {
            Link::Hostile(_) => hostile_mail.push(mail.clone()),
            Link::Honest => {
                let stored = hostile_mail.iter().chain([mail]);
                inbox.extend(stored.map(|bytes| Mail::new(sha256(&[bytes]), bytes.clone(), ())));
            }
        }
        let node = Arc::clone(&self.node);
        let setup = self.setup.clone();
        Box::pin(async move {
            node.drain_inbox(inbox, &setup, drop).await;
            None
        })
    }
}

impl Application<()> for Setup {
    async fn dispatch(&self, (): &(), mail: &Verified, _: VerdictKind) {
        self.record("dispatched", mail.digest());
    }
}
