//! The registry. It sees a message's id and expiry before the application has authenticated them.

use super::{Attack, FLOOD_FRAMES, Honest, Link, Setup, Subject};
use crate::error::Result;
use futures_util::future::BoxFuture;
use groundhog_engine::registry::{Certificate, Message, MessageId, Registry, RegistryConfig};

const HONEST: [u8; 32] = [1; 32];
const HOSTILE: [u8; 32] = [2; 32];
const HONEST_MESSAGES: u8 = 4;
const EXPIRES_AT_S: u32 = 60;

#[derive(Clone, Copy)]
pub(super) struct Submission {
    claimed: Message,
    /// What authentication computes from the signed content.
    signed: Message,
    certificate: Certificate,
}

fn sign(signer: [u8; 32], number: u8, certificate_number: u64) -> Submission {
    let mut id = signer;
    id[0] = number;
    let message = Message { id: MessageId(id), expires_at_s: EXPIRES_AT_S };
    Submission {
        claimed: message,
        signed: message,
        certificate: Certificate { signer, number: certificate_number },
    }
}

fn honest_submissions() -> impl Iterator<Item = Submission> {
    (0..HONEST_MESSAGES).map(|number| sign(HONEST, number, 1))
}

pub(super) struct Receiver {
    setup: Setup,
    registry: Registry,
}

impl Subject for Receiver {
    type Frame = Submission;

    fn honest_messages() -> Vec<Honest<Submission>> {
        let describe = |(number, submission)| Honest {
            name: format!("message {number}"),
            frames: vec![submission],
            shared_limits: &["full"],
        };
        honest_submissions().enumerate().map(describe).collect()
    }

    fn attacks() -> Vec<Attack<Submission>> {
        let own = |number| sign(HOSTILE, number, u64::MAX);
        let under_honest_id = |copy: Submission| Submission { claimed: copy.claimed, ..own(0) };
        let attack = |name: &str, frames| Attack { name: name.to_owned(), frames };
        let mut attacks = vec![
            attack("its own message under honest ids", honest_submissions().map(under_honest_id).collect()),
            attack("one message many times", vec![own(0); FLOOD_FRAMES as usize]),
            attack("its own messages", (0..FLOOD_FRAMES as u8).map(own).collect()),
        ];
        for expires_at_s in [0, EXPIRES_AT_S, EXPIRES_AT_S + 1, u32::MAX] {
            let alter =
                |copy: Submission| Submission { claimed: Message { expires_at_s, ..copy.claimed }, ..copy };
            let name = format!("copies that expire at {expires_at_s} s");
            attacks.push(attack(&name, honest_submissions().map(alter).collect()));
        }
        attacks
    }

    fn open(setup: &Setup) -> Result<Self> {
        let config = RegistryConfig { max_entries: 16, bugs: setup.bugs, ..RegistryConfig::default() };
        Ok(Self { setup: setup.clone(), registry: Registry::new(&setup.machine.host(), config) })
    }

    fn receive(&self, _: Link, submission: &Submission) -> BoxFuture<'static, Option<&'static str>> {
        let Submission { claimed, signed, certificate } = *submission;
        let setup = self.setup.clone();
        let registry = self.registry.clone();
        Box::pin(async move {
            let authenticate = async { if claimed == signed { Ok(Some(certificate)) } else { Err(()) } };
            let handle = async {
                setup.record("handled", &signed.id.0);
                if certificate.signer == HOSTILE {
                    setup.serve_hostile_peer().await;
                }
                Ok(())
            };
            registry.submit(claimed, authenticate, handle).await.err().map(|rejection| rejection.id())
        })
    }
}
