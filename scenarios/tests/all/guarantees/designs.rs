//! An in-memory replay cache, as a `Program` for the tests of `[guarantee]` settings.
//!
//! Its `[cache]` settings select four common designs, each with a known bug and its fix: replicas that may
//! not check a packet's receiver, a sliding window, entries that expire, and a challenge after each boot.

use groundhog_sim::program::Packet;
use groundhog_sim::program::prelude::*;
use serde::{Deserialize, Serialize};

groundhog_sim::section! {
    /// The design of the cache.
    CACHE Keys cache {
        /// If 1, packets that are addressed to another node are refused.
        checks_receiver = 0, 0..=1;
        /// Packets this far behind a sender's highest number are refused; 0 is unlimited.
        window = 0, 0..=1_000_000;
        /// Lifetime of an entry in milliseconds; 0 is unlimited.
        ttl_ms = 0, 0..=1_000_000;
        /// If 1, a duplicate renews its entry.
        renews = 0, 0..=1;
        /// If 1, each sender must echo a token after each boot. If 2, the token is the same in every boot.
        challenges = 0, 0..=2;
    }
}

/// The values of the `[cache]` section in one run.
#[derive(Deserialize)]
struct Config {
    checks_receiver: u8,
    window: u64,
    ttl_ms: u64,
    renews: u8,
    challenges: u8,
}

/// The whole content of a packet, as JSON.
#[derive(Serialize, Deserialize)]
struct Header {
    from: NodeId,
    to: NodeId,
    number: u64,
    /// The token of the receiver's challenge, if this packet answers one.
    token: Option<u64>,
}

/// What a node remembers about one sender.
#[derive(Default)]
struct Sender {
    /// When each packet number was seen, by the wall clock.
    seen_at_ms: BTreeMap<u64, u64>,
    /// The number of the first packet that echoed this boot's token. Older packets may be replays from an
    /// earlier boot.
    floor: Option<u64>,
}

pub struct Cache;

impl Program for Cache {
    const ID: &'static str = "cache";
    const SECTIONS: &'static [Section] = &[Keys::SECTION];

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let config = peer.config();
            let mut senders = BTreeMap::new();
            // The boot number in the high bits keeps packet numbers unique across restarts.
            let boot_number = peer.life().0;
            let mut number = u64::from(boot_number) << 32;
            tracing::info!("cache is empty");
            peer.ready();
            loop {
                match peer.next().await {
                    Work::Send(message) => {
                        number += 1;
                        let header =
                            Header { from: peer.id(), to: message.to, number, token: message.challenge() };
                        peer.send(&message, serde_json::to_vec(&header).unwrap().into());
                    }
                    Work::Packet(packet) => decide(&peer, &config, &mut senders, packet),
                }
            }
        })
    }
}

/// Accepts, refuses or challenges an arriving packet.
fn decide(peer: &Peer, config: &Config, senders: &mut BTreeMap<NodeId, Sender>, packet: Packet) {
    let Header { from, to, number, token } = serde_json::from_slice(&packet.bytes).unwrap();
    if config.checks_receiver == 1 && to != peer.id() {
        return peer.refuse(packet, "wrong-receiver");
    }
    let sender = senders.entry(from).or_default();
    let highest = sender.seen_at_ms.keys().next_back().copied().unwrap_or(0);
    let is_behind_window = config.window > 0 && number + config.window <= highest;
    let is_below_floor = sender.floor.is_some_and(|floor| number < floor);
    if is_behind_window || is_below_floor {
        return peer.refuse(packet, "too-old");
    }
    let now_ms = peer.host().wall_now().0;
    if let Some(seen_ms) = sender.seen_at_ms.get_mut(&number)
        && (config.ttl_ms == 0 || now_ms < *seen_ms + config.ttl_ms)
    {
        if config.renews == 1 {
            *seen_ms = now_ms;
        }
        return peer.refuse(packet, "replay");
    }
    sender.seen_at_ms.insert(number, now_ms);
    if config.challenges > 0 && sender.floor.is_none() {
        // `random(0)` is constant within a boot and differs between boots. A fixed token lets an attacker
        // replay the answer from an earlier boot.
        let expected_token = if config.challenges == 1 { peer.random(0) } else { 0 };
        if token != Some(expected_token) {
            return peer.challenge(packet, expected_token);
        }
        sender.floor = Some(number);
    }
    peer.act(packet);
}
