//! The client side of a node. It signs and submits messages, and retries after temporary refusals.

use super::submission::{IdWord, Submission};
use crate::registry::{Config, LATE_COPY_INTERVAL_MS};
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::program::{Message, Peer};
use groundhog_engine::host::Work;
use groundhog_engine::identity::signing::{KeyPair, Signature};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

pub(crate) struct Client {
    peer: Peer,
    config: Config,
    keys: KeyPair,
    /// The number of the next message.
    next_number: AtomicU64,
    /// The submissions that have a final answer, by `releases_rejected` and number.
    settled: Mutex<PagedMap<(bool, u64), ()>>,
}

impl Client {
    pub fn new(peer: &Peer, config: Config) -> Self {
        let next_number = AtomicU64::new(Submission::first_number(peer.id(), peer.life()));
        Self { peer: peer.clone(), config, keys: peer.key_pair(), next_number, settled: Mutex::default() }
    }

    /// Reads the servers' answers, and records the final ones.
    pub async fn read_answers(self: Arc<Self>) {
        loop {
            // An answer is a control message: the message number, one byte for the registry, and the verdict
            // as text.
            let answer = self.peer.next_control_message().await.bytes;
            let (number, after_number) =
                answer.split_first_chunk().expect("an answer starts with a message number");
            let (releases_rejected, verdict) =
                after_number.split_first().expect("an answer names its registry");
            // A message refused as `full` or `rejected` may be accepted later. Every other answer is final.
            if !matches!(verdict, b"full" | b"rejected") {
                let submission = (*releases_rejected == 1, u64::from_be_bytes(*number));
                self.settled.lock().expect("no task panics while holding the lock").insert(submission, ());
            }
        }
    }

    /// Submits a workload message to each registry of its server.
    pub fn start_submissions(self: &Arc<Self>, message: Message) {
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        for releases_rejected in self.config.release_policies() {
            self.peer.start("client", Arc::clone(self).submit(message, number, *releases_rejected));
        }
    }

    fn is_settled(&self, number: u64, releases_rejected: bool) -> bool {
        self.settled
            .lock()
            .expect("no task panics while holding the lock")
            .contains_key((releases_rejected, number))
    }

    /// Signs a message and submits it to one registry, until the answer is final or the tries are used up.
    async fn submit(self: Arc<Self>, message: Message, number: u64, releases_rejected: bool) {
        let Config { valid_for_s, certificate_messages, tries, again_ms, .. } = self.config;
        let host = self.peer.host();
        let expires_at_s = host.wall_now().0 / 1_000 + valid_for_s;
        host.charge(Work { signatures: 1, ..Work::default() }).await;
        let crypto = self.peer.crypto();
        let certificate = number.checked_div(certificate_messages).unwrap_or(0);
        let sign = |keys: &KeyPair| Submission::sign(crypto, keys, number, expires_at_s as u32, certificate);
        let signed = sign(self.peer.extra_key_pair(message.id).as_ref().unwrap_or(&self.keys));
        let signed = Submission { releases_rejected, ..signed };
        // Sometimes a forged copy goes first. It must not reserve the real message's id.
        let random = signed.id_word(IdWord::Forgery);
        if random % 1_000 < self.config.forged_per_mille && !message.id.is_retry() {
            let forged = Submission { signature: Signature([0; 64]), ..signed };
            self.peer.send(&message, forged.encode(message.bytes));
        }
        for attempt in 0..tries {
            if attempt > 0 {
                host.sleep(Duration::from_millis(again_ms)).await;
            }
            if self.is_settled(number, releases_rejected) {
                break;
            }
            // Send a copy for each connection, so that copies of one message race at the server.
            for connection in 0..self.config.connections {
                self.peer.send(&message, Submission { connection, ..signed }.encode(message.bytes));
            }
        }
        self.send_late_copies(message, signed, expires_at_s).await;
    }

    /// Sends duplicates from the message's last valid second on, so that they race with its expiry.
    async fn send_late_copies(&self, message: Message, signed: Submission, expires_at_s: u64) {
        let host = self.peer.host();
        for copy in 0..self.config.late_copies {
            let due_at_ms = expires_at_s * 1_000 + copy * LATE_COPY_INTERVAL_MS;
            let wait_ms = due_at_ms.saturating_sub(host.wall_now().0);
            host.sleep(Duration::from_millis(wait_ms)).await;
            self.peer.send(&message, signed.encode(message.bytes));
        }
    }
}
