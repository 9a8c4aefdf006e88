//! Calls the engine's [`Introductions`], and compares each result with the invitations that must be pending.

use crate::calls::call::Input;
use crate::calls::caller::{Caller, locked};
use crate::calls::engine::NETWORK;
use crate::receipts::edge_calls::CheckedCase;
use bytes::Bytes;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::Handled;
use groundhog_engine::receipts::introduction::{Introductions, Nonce};
use groundhog_engine::units::MonotonicNs;
use std::collections::BTreeMap;
use std::time::Duration;

/// The specified lifetime of an invitation, and the limit on pending ones.
const LIFETIME: Duration = Duration::from_mins(10);
const MAX_PENDING: usize = 256;

const ACCEPTED: &str = "accepted";

pub struct CheckedIntroductions {
    caller: Caller,
    engine: Introductions,
    /// The number and the expiry of each peer's unanswered invitation.
    invited: BTreeMap<Did, (u128, MonotonicNs)>,
}

impl CheckedIntroductions {
    pub fn new(caller: Caller) -> Self {
        let engine = Introductions::new(caller.account, NETWORK, caller.peer.crypto());
        Self { caller, engine, invited: BTreeMap::new() }
    }

    fn now(&self) -> MonotonicNs {
        self.caller.peer.host().monotonic_now()
    }

    fn pending_number(&self, peer: Did) -> Option<u128> {
        self.invited.get(&peer).filter(|(_, expiry)| self.now() < *expiry).map(|(number, _)| *number)
    }

    /// The result must be one of the `refusals` that are true, or else an acceptance.
    fn check(&self, case: &'static str, result: Result<(), &'static str>, refusals: &[(bool, &'static str)]) {
        let actual = result.err().unwrap_or(ACCEPTED);
        let true_refusals = refusals.iter().filter(|(is_true, _)| *is_true).map(|(_, refusal)| *refusal);
        let expected = true_refusals.min_by_key(|refusal| *refusal != actual).unwrap_or(ACCEPTED);
        self.caller.peer.observe(&CheckedCase { case, actual, expected });
    }

    pub fn invite(&mut self, peer: Did, account: u64) -> Result<(), &'static str> {
        let now = self.now();
        let number = locked(&self.caller.history).invitations.next(account);
        let result = self.engine.invite(peer, Nonce(number.to_be_bytes()), now).map_err(|error| error.id());
        self.invited.retain(|invited, (_, expiry)| *invited != peer && now < *expiry);
        self.check("an invitation", result, &[(self.invited.len() >= MAX_PENDING, "too-many-pending")]);
        if result.is_ok() {
            self.invited.insert(peer, (number, now.plus(LIFETIME)));
        }
        result
    }

    pub fn check_reply(&mut self, from: Did, body: &Bytes, reply: &Input) -> Result<(), &'static str> {
        let result = self.engine.check_reply(from, body, self.now()).map(drop).map_err(|error| error.id());
        let pending = self.pending_number(from);
        let answered = locked(&self.caller.history).invitations.answered_by(reply);
        let is_signed_by_sender = from == self.caller.keys_of(reply.account).public().did();
        let refusals = [
            (pending.is_none(), "not-invited"),
            (reply.step.is_forged() || !is_signed_by_sender, "invalid-signature"),
            (pending != Some(answered) || reply.step.with.flipped_bit.is_some(), "wrong-nonce"),
        ];
        self.check("a reply", result, &refusals);
        if result.is_ok() {
            self.invited.remove(&from);
        }
        result
    }

    pub fn defer(&self, from: Did) -> Handled {
        let result = self.engine.defer(from, self.now());
        let expected = if self.pending_number(from).is_some() { Handled::NotYet } else { Handled::Abandoned };
        let case = "a message of a peer that is not introduced";
        self.caller.peer.observe(&CheckedCase { case, actual: result.id(), expected: expected.id() });
        result
    }
}
