//! One receiver of each protection with its default settings, behind a common interface.

use futures_util::FutureExt;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::guard::{self, Guard, GuardConfig};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::registry::{self, MessageId, Registry, RegistryConfig};
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::streams::verify::Verifier;
use groundhog_engine::streams::{Arrival, Introducer, Streams, StreamsConfig};
use groundhog_engine::units::{Sequence, WallMs};
use std::pin::pin;
use std::sync::Arc;

pub const NETWORK: NetworkId = NetworkId(1);
pub const CRYPTO: Crypto = Crypto::KeyedHash;
pub const RECEIVER: u8 = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protection {
    Streams,
    Guard,
    Registry,
}

impl Protection {
    /// How far the clocks of a sender and a receiver may differ.
    pub fn tolerance_ms(self) -> u64 {
        match self {
            Self::Streams => 3_000,
            Self::Guard => 300_000,
            Self::Registry => 1_000,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Message {
    pub sender: u8,
    pub sequence: u64,
    pub issued: WallMs,
    pub lifetime_ms: u64,
}

impl Message {
    pub fn payload(self, class: Class) -> Payload {
        let draft = Draft {
            destination: signer(RECEIVER).account(),
            id: TransactionId([0; 16]),
            sequence: Sequence(self.sequence),
            reply_via: None,
            data: &[MessageKind::plain(class) as u8],
            issued: self.issued,
            lifetime_ms: self.lifetime_ms,
        };
        let origin = signer(self.sender);
        Payload::sign(Transaction::sign(&draft, &origin, NETWORK, CRYPTO).unwrap(), &origin, NETWORK, CRYPTO)
    }
}

pub fn signer(seed: u8) -> Arc<Signer> {
    let key = KeyPair::from_seed(&[seed; 32]);
    let delegation = Delegation::sign(&key, *key.public(), (WallMs(0), WallMs(u64::MAX)), NETWORK, CRYPTO);
    Arc::new(Signer::new(key, delegation))
}

/// Runs a future and the machine's tasks without advancing the time.
pub fn finish<T>(machine: &MemoryMachine, future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    for _ in 0..10_000 {
        let result = (&mut future).now_or_never();
        machine.settle();
        if let Some(result) = result {
            return result;
        }
    }
    panic!("the call does not end");
}

pub fn open_streams(machine: &Arc<MemoryMachine>) -> Streams {
    let config = StreamsConfig { crypto: CRYPTO, ..StreamsConfig::new(NETWORK, signer(RECEIVER).account()) };
    finish(machine, Streams::open(&machine.host(), DiskPath::new("store"), config)).unwrap()
}

pub enum Engine {
    Streams(Streams, Arc<Signer>),
    Guard(Guard),
    Registry(Registry),
}

impl Engine {
    pub fn open(protection: Protection, machine: &Arc<MemoryMachine>) -> Self {
        let host = machine.host();
        match protection {
            Protection::Streams => Self::Streams(open_streams(machine), signer(RECEIVER)),
            Protection::Guard => {
                let config = GuardConfig::new(NETWORK, Did([RECEIVER; 20]));
                Self::Guard(finish(machine, Guard::open(&host, DiskPath::new("store"), config)).unwrap())
            }
            Protection::Registry => Self::Registry(Registry::new(&host, RegistryConfig::default())),
        }
    }

    /// Returns the reason if the message is refused.
    pub fn receive(&self, machine: &Arc<MemoryMachine>, message: Message) -> Result<(), &'static str> {
        let Message { sender, sequence, issued, lifetime_ms } = message;
        match self {
            Self::Streams(streams, witness) => {
                let mut verifier = Verifier::new(NETWORK, CRYPTO, Bugs::NONE);
                let verified = verifier.verify(message.payload(Class::Control), machine.host().wall_now());
                let arrival = Arrival { introducer: Introducer::Own, link: None, witness };
                let admitting = streams.admit(&verified.map_err(|error| error.id())?, arrival);
                finish(machine, admitting).map(drop).map_err(|error| error.id())
            }
            Self::Guard(guard) => {
                let from = Did([sender; 20]);
                let message =
                    guard::Message { from, sequence: Sequence(sequence), stamped: issued, shown: None };
                finish(machine, guard.judge(message)).map(drop).map_err(|refused| refused.reason.id())
            }
            Self::Registry(registry) => {
                let mut id = [sender; 32];
                id[..8].copy_from_slice(&sequence.to_be_bytes());
                let expires_at_s = u32::try_from((issued.0 + lifetime_ms) / 1_000).unwrap();
                let message = registry::Message { id: MessageId(id), expires_at_s };
                let submission = registry.submit::<()>(message, async { Ok(None) }, async { Ok(()) });
                finish(machine, submission).map_err(|rejection| rejection.id())
            }
        }
    }
}
