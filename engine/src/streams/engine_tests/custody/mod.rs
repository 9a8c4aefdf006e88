//! Tests of custody. This file has the helpers that they share.

#[cfg(feature = "bugs")]
mod bugs;
mod capacity;
mod crashes;
mod durability;
mod expiry;
mod redelivery;

use crate::streams::engine::tests::{
    ALICE, CONTENT, DEFAULT_INTRODUCER, TestNode, conflicting_from, signer_of, stream_of, transaction_from,
};
use crate::streams::fixtures::{NOW, receiver, sign};
use crate::streams::key::Class;
use crate::streams::record::{CUSTODY_MAX_ENTRIES, Introducer};
use crate::streams::transaction::Transaction;
use crate::streams::{TakeError, Taking};
use std::assert_matches;

const INBOX: Introducer = Introducer::Inbox;
const CONNECTION: Introducer = DEFAULT_INTRODUCER;

/// A third origin besides Alice and Bob.
const DAVE: u8 = 2;

// Lifetimes of mail.
const SHORT_MS: u64 = 1_000;
const MEDIUM_MS: u64 = 2_000;
const LONG_MS: u64 = 9_000;

/// An application message with the default lifetime.
fn mail(origin: u8, sequence: u64) -> Transaction {
    transaction_from(origin, sequence)
}

fn mail_with_lifetime(origin: u8, sequence: u64, lifetime_ms: u64) -> Transaction {
    sign(&signer_of(origin), receiver().account(), Class::Application, sequence, CONTENT, (NOW, lifetime_ms))
}

/// Has the same stream and sequence as [`mail`], but another digest.
fn conflicting_mail(origin: u8, sequence: u64) -> Transaction {
    conflicting_from(origin, sequence)
}

impl TestNode {
    /// Admits a transaction from the relay inbox, and returns the id of the result.
    async fn deliver(&self, mail: Transaction) -> &'static str {
        self.verdict_via(INBOX, mail).await
    }

    /// Delivers a mail, and checks that it is admitted as new.
    async fn deliver_new(&self, mail: Transaction) {
        let verdict = self.deliver(mail).await;
        assert_matches!(verdict, "first" | "advance");
    }

    /// Removes the mail from custody in memory. The future completes once that is durable.
    fn start_take(&self, mail: &Transaction) -> Taking {
        self.streams.taken(&stream_of(mail), mail.sequence, &mail.digest())
    }

    /// Takes the mail as the application would, and returns "taken" or the id of the error.
    async fn take(&self, mail: &Transaction) -> &'static str {
        take_outcome_id(self.start_take(mail).await)
    }

    /// Starts a node whose custody is filled with Alice's mails 0 to 63.
    async fn with_full_custody() -> Self {
        let node = TestNode::start().await;
        for sequence in 0..CUSTODY_MAX_ENTRIES as u64 {
            node.deliver_new(mail(ALICE, sequence)).await;
        }
        node
    }
}

fn take_outcome_id(result: Result<(), TakeError>) -> &'static str {
    result.map_or_else(|error| error.id(), |()| "taken")
}
