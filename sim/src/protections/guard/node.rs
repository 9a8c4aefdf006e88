//! One incarnation of a node. It signs and sends messages, and passes arriving ones to its guard.

use super::tampering::Tampering;
use super::{Config, inherited};
use crate::ledger::alias::AliasKind;
use crate::ledger::event::{Copy, OfMessage, Seen};
use crate::program::{Message, Packet, Peer, Work};
use crate::units::{Life, MessageId, NodeId};
use crate::world::DATA_DIRECTORY;
use bytes::Bytes;
use groundhog_engine::bugs::Bug;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::regime::Shown;
use groundhog_engine::guard::window::Place;
use groundhog_engine::guard::{Connection, Guard, GuardConfig, IssueError, OpenError, Refused};
use groundhog_engine::host::Work as Charge;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::observe::{Reported, Whose};
use groundhog_engine::identity::signing::{KeyPair, PublicKey, Signature};
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::units::{Sequence, WallMs};
use std::fmt;
use std::future::poll_fn;
use std::num::NonZeroU64;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

groundhog_engine::events! {
    /// What is on the wire, and when it comes.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    Observed,
    /// The kinds of these.
    ObservedKind;

    /// A node has signed a message: from now on others may know its number. `stamped` is what the node's clock says.
    Signed = 46 "sign" { message: MessageId, node: NodeId, life: Life, sequence: Sequence, stamped: WallMs, };
    /// A packet is at its receiver, whose clock says `now`.
    Arrived = 47 "arrive" { message: MessageId, node: NodeId, life: Life, copy: u32, now: WallMs, };
}

impl Seen for Observed {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        match *self {
            Self::Signed { node, life, .. } | Self::Arrived { node, life, .. } => (Some(node), Some(life)),
        }
    }
}

impl Reported for Observed {
    fn say(&self, out: &mut dyn fmt::Write, _: Whose<'_>) -> fmt::Result {
        match *self {
            Self::Signed { message, sequence, stamped, .. } => {
                write!(out, "#{sequence}:{} at {stamped}", OfMessage(Some(message)))
            }
            Self::Arrived { message, copy, now, .. } => {
                write!(out, "at {now}:{}{}", OfMessage(Some(message)), Copy(copy))
            }
        }
    }
}

const NETWORK: NetworkId = NetworkId(1);

/// The input of one call to [`Guard::receive`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub message: MessageId,
    pub signer: Did,
    pub sequence: Sequence,
    pub stamped: WallMs,
    pub connection: Connection,
    pub tampering: Option<Tampering>,
}

const NEVER_POISONED: &str = "the lock is only held to copy a value";

pub(super) async fn live(peer: Peer) {
    let (keys, own): (_, Config) = (peer.key_pair(), peer.config());
    let is_earlier = own.is_earlier(peer.id(), peer.life());
    let usual = GuardConfig::new(NETWORK, keys.public().did());
    let semantics = own.record_version(peer.id(), peer.life());
    // The engine has this behaviour only as an injected bug. As a setting, the invariants allow for its delays.
    let bugs =
        if own.limits.serial_flush == 1 { peer.bugs().with(Bug::OneFlushAtATime) } else { peer.bugs() };
    if peer.life() == Life(0)
        && let Err(reason) = inherited::write_records(&peer, &own).await
    {
        return peer.gives_up(reason);
    }
    let mut limits = own.limits.engine();
    if own.is_misconfigured(peer.life()) {
        limits.max_peer_age_ms = limits.max_age_ms + limits.max_skew_ms;
    }
    let config = GuardConfig { crypto: peer.crypto(), bugs, limits, semantics, ..usual };
    let guard = match Guard::open(peer.host(), DiskPath::new(DATA_DIRECTORY), config).await {
        Ok(guard) => guard.with_lease_length(own.limits.lease_length),
        Err(error) => return peer.gives_up(reason(&error)),
    };
    let current_call = Arc::new(Mutex::new(None));
    let published = Arc::clone(&current_call);
    peer.ready_to_say(move || *published.lock().expect(NEVER_POISONED));
    let in_memory = is_earlier.then(AtomicU64::default);
    let node = Arc::new(Node { config: own, keys, guard, in_memory, current_call, peer });
    loop {
        match node.peer.next().await {
            Work::Send(message) => node.peer.start("sender", Arc::clone(&node).send(message)),
            Work::Packet(packet) => node.peer.start("receiver", Arc::clone(&node).receive(packet)),
        }
    }
}

const fn reason(error: &OpenError) -> &'static str {
    match error {
        OpenError::Limits(_) => "peer-age-too-short",
        OpenError::Store(error) => error.id(),
        OpenError::Unscheduled(_) => "unscheduled",
    }
}

struct Node {
    peer: Peer,
    config: Config,
    keys: KeyPair,
    guard: Guard,
    /// The last number of the earlier release, which keeps it in memory alone.
    in_memory: Option<AtomicU64>,
    current_call: Arc<Mutex<Option<Call>>>,
}

impl Node {
    async fn send(self: Arc<Self>, mut message: Message) {
        let Ok(sequence) = self.next_sequence().await else { return self.peer.withhold(&message) };
        let host = self.peer.host();
        host.charge(Charge { signatures: 1, ..Charge::default() }).await;
        let stamped = host.wall_now();
        let content = (1, vec![0; message.bytes as usize].into());
        let signed = Envelope::sign(&self.keys, (sequence, stamped), content, NETWORK, self.peer.crypto());
        let (node, life) = (self.peer.id(), self.peer.life());
        self.peer.see(&Observed::Signed { message: message.id, node, life, sequence, stamped });
        let bytes = encode(&signed);
        for copy in 0..self.config.copies {
            if copy > 0 {
                host.sleep(Duration::from_millis(self.config.again_ms)).await;
            }
            message.copy = copy;
            self.peer.send(&message, bytes.clone());
        }
    }

    async fn next_sequence(&self) -> Result<Sequence, IssueError> {
        match &self.in_memory {
            Some(last) => Ok(Sequence(last.fetch_add(1, Ordering::SeqCst) + 1)),
            None => Ok(self.guard.issue(NonZeroU64::MIN).await?.first),
        }
    }

    /// Publishes `call` whenever it runs. The guard's reports do not tell concurrent copies of a message apart.
    async fn call_guard(&self, envelope: &Envelope, call: Call) -> Result<Place, Refused> {
        let mut verdict = pin!(self.guard.receive(envelope, call.connection));
        poll_fn(|task| {
            *self.current_call.lock().expect(NEVER_POISONED) = Some(call);
            verdict.as_mut().poll(task)
        })
        .await
    }

    async fn receive(self: Arc<Self>, packet: Packet) {
        let (message, copy, now) = (packet.id(), packet.copy, self.peer.host().wall_now());
        let (node, life) = (self.peer.id(), self.peer.life());
        self.peer.see(&Observed::Arrived { message, node, life, copy, now });
        let mut envelope = decode(&packet.bytes).expect("nodes send nothing else");
        let signer = Did::parse(&envelope.from).expect("nodes send their own name");
        let shown = self.config.asks(node, life).then(|| {
            let is_earlier = self.config.is_earlier(packet.from, packet.from_life);
            if is_earlier { Shown::Unproven } else { Shown::Durable }
        });
        let mut connection = Connection { peer: self.peer.account_of(packet.from), shown };
        let tampering = self.config.tampering(message, copy);
        if let Some(tampering) = tampering {
            tampering.apply(&mut envelope, &mut connection, self.peer.account_of(node));
        }
        let Envelope { sequence, stamped, .. } = envelope;
        let name = |whose: Whose<'_>| format!("{}#{sequence}", signer.named(whose));
        self.peer.alias(message, AliasKind::Sequence(sequence.0), name);
        let call = Call { message, signer, sequence, stamped, connection, tampering };
        match self.call_guard(&envelope, call).await {
            Ok(_) => self.peer.act(packet),
            Err(refused) => {
                if let Some(violation) = refused.violation {
                    self.peer.blame(&packet, violation.id());
                }
                self.peer.refuse(packet, refused.reason.id());
            }
        }
    }
}

/// The text of a DID: `0x` and 40 digits.
const NAME_BYTES: usize = 42;

fn encode(envelope: &Envelope) -> Bytes {
    let Envelope { from, key, sequence, stamped, kind, payload, signature } = envelope;
    let numbers = [sequence.0, stamped.0].map(u64::to_be_bytes);
    [from.as_bytes(), &key.0, &signature.0, numbers.as_flattened(), &[*kind], payload].concat().into()
}

/// Reads it; `None` where it is no envelope.
fn decode(bytes: &Bytes) -> Option<Envelope> {
    let (from, rest) = bytes.split_at_checked(NAME_BYTES)?;
    let (key, rest) = rest.split_first_chunk()?;
    let (signature, rest) = rest.split_first_chunk()?;
    let (sequence, rest) = rest.split_first_chunk()?;
    let (stamped, rest) = rest.split_first_chunk()?;
    let (kind, payload) = rest.split_first()?;
    Some(Envelope {
        from: std::str::from_utf8(from).ok()?.into(),
        key: PublicKey(*key),
        sequence: Sequence(u64::from_be_bytes(*sequence)),
        stamped: WallMs(u64::from_be_bytes(*stamped)),
        kind: *kind,
        payload: bytes.slice_ref(payload),
        signature: Signature(*signature),
    })
}

/// The same envelope under another spelling of its sender's name, which no signature covers.
pub(super) fn respelled(bytes: &Bytes) -> Bytes {
    let mut bytes = bytes.to_vec();
    bytes[2..NAME_BYTES].make_ascii_uppercase();
    bytes.into()
}
