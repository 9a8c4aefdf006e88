//! Chooses random edge-case submissions for one registry. The reference model checks the results.
//!
//! Ids and signers often differ from recent ones in a single bit, and submissions often arrive just as their
//! message expires.

use super::saturating_u32;
use super::target::Target;
use crate::plan::Dice;
use crate::protections::edge_calls::{flip_bit, near_integer_limit, one_of};
use crate::protections::registry::calls::wall_s;
use groundhog_engine::registry::{Certificate, Message, MessageId, Rejection};

/// The longest wait, for an expiry or in a handler. It exceeds the default limit on a message's lifetime (30
/// minutes), so a message with that lifetime can expire during the wait.
const MAX_WAIT_MS: u64 = 2_000_000;

pub struct Caller<'a> {
    target: Target,
    dice: &'a mut Dice,
    /// The messages generated so far. An id always has the same expiry, as it would if it were a digest.
    messages: Vec<Message>,
    certificates: Vec<Certificate>,
}

impl<'a> Caller<'a> {
    pub fn new(target: Target, dice: &'a mut Dice) -> Self {
        Self { target, dice, messages: Vec::new(), certificates: Vec::new() }
    }

    /// Starts one submission with a random message, authentication result and handler result. It runs
    /// concurrently with later ones.
    pub async fn make_call(&mut self) {
        let message = self.generate_message();
        self.pause(message).await;
        let authentication = match self.dice.below(10) {
            0 => Err(()),
            // Authentic, without a certificate.
            1..4 => Ok(None),
            _ => Ok(Some(self.generate_certificate())),
        };
        let handler_result = match self.dice.below(10) {
            // The submission is cancelled in its handler.
            0 => None,
            1 => Some(Err(Rejection::Panicked)),
            2..4 => Some(Err(Rejection::Rejected(()))),
            _ => Some(Ok(())),
        };
        let authentication_ms = one_of(self.dice, &[0, 0, 1, 1_000]);
        let handler_ms = one_of(self.dice, &[0, 0, 1, 1_000, 5_000, MAX_WAIT_MS]);
        let connection = self.target.clone();
        self.target.peer.start("probe", async move {
            let authenticate = connection.delayed(authentication_ms, authentication);
            connection.submit(message, authenticate, connection.delayed(handler_ms, handler_result)).await;
        });
    }

    /// Repeats a recent message, or flips one bit of its id. The first message starts from an id of zeros.
    fn generate_message(&mut self) -> Message {
        let recent = &self.messages[self.messages.len().saturating_sub(4)..];
        let mut id = self.dice.pick(recent).map_or(MessageId([0; 32]), |earlier| earlier.id);
        if self.dice.per_mille(600) {
            flip_bit(self.dice, &mut id.0);
        }
        if let Some(earlier) = self.messages.iter().find(|earlier| earlier.id == id) {
            return *earlier;
        }
        let now_s = wall_s(&self.target.peer);
        let expires_at_s = match self.dice.below(10) {
            // Already expired, or extremely far away. One value differs from the clock only in bit 31, which
            // is the sign if the expiry is mistaken for a signed number.
            0 => one_of(self.dice, &[0, now_s.saturating_sub(1), now_s ^ (1 << 31), u32::MAX.into()]),
            // At the longest allowed lifetime, or one second beyond it.
            1..4 => now_s + self.target.lifetime_s + self.dice.below(2),
            _ => now_s + self.dice.below(4),
        };
        let message = Message { id, expires_at_s: saturating_u32(expires_at_s) };
        self.messages.push(message);
        message
    }

    /// A recent certificate, which is usually changed in one bit of its signer or in its number.
    fn generate_certificate(&mut self) -> Certificate {
        let recent = &self.certificates[self.certificates.len().saturating_sub(3)..];
        let mut certificate =
            self.dice.pick(recent).copied().unwrap_or(Certificate { signer: [0; 32], number: 1 });
        match self.dice.below(8) {
            // Another signer, who starts with a low number.
            0..2 => {
                flip_bit(self.dice, &mut certificate.signer);
                certificate.number = self.dice.below(2);
            }
            // An older certificate.
            2 => certificate.number = certificate.number.wrapping_sub(1),
            // A newer one. Skipping a number lets the arm above produce an older one that was never used.
            3..5 => certificate.number = certificate.number.wrapping_add(2),
            // The largest value of an integer width, or one of its two neighbours.
            5 => certificate.number = near_integer_limit(self.dice, u64::BITS).wrapping_add(1),
            _ => {}
        }
        self.certificates.push(certificate);
        certificate
    }

    /// Waits before a submission. One time in five, it waits for an edge of the message's expiry: the first
    /// or the last millisecond of its last valid second, or the millisecond after that.
    async fn pause(&mut self, message: Message) {
        let edge_ms = u64::from(message.expires_at_s) * 1_000 + one_of(self.dice, &[0, 999, 1_000]);
        let until_edge_ms = edge_ms.saturating_sub(self.target.peer.host().wall_now().0);
        let is_edge_near = until_edge_ms <= MAX_WAIT_MS;
        let pause_ms = match self.dice.below(10) {
            0..2 if is_edge_near => until_edge_ms,
            // This arm also takes 0 and 1 if the edge is too far away.
            0..6 => self.dice.below(300),
            _ => 0,
        };
        self.target.delayed(pause_ms, ()).await;
    }
}
