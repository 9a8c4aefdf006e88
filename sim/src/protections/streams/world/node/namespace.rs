//! A simulated application that provides its own replay protection, using the engine's reference namespace.

use super::DATA_DIRECTORY;
use crate::protections::streams::world::prelude::*;
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskPath};
use groundhog_engine::identity::signing::sha256;
use groundhog_engine::streams::link_local::{
    Delegates, Epoch, Namespace, Namespaces, ReferenceNamespace, ReferenceSender, next_incarnation,
};
use std::collections::BTreeMap;
use std::sync::Mutex;

const NAME: &str = "onion";

/// The declaration that the engine needs before the first frame arrives.
pub fn declaration(message_limit: bool) -> Namespaces {
    let namespace =
        Namespace::new(NAME, Delegates { replay: true, message_limit }).expect("the name is valid");
    let mut namespaces = Namespaces::default();
    namespaces.declare(namespace).expect("there is no other namespace");
    namespaces
}

/// The sending and receiving sides of the namespace in one incarnation.
#[derive(Debug)]
pub struct NamespaceApplication {
    /// Senders must address their payloads to this epoch.
    pub epoch: Epoch,
    prefix: Vec<u8>,
    receiver: Mutex<ReferenceNamespace>,
    sender: Mutex<ReferenceSender>,
    /// Each action's latest payload, for sending it again in another transaction.
    latest: Mutex<BTreeMap<ActionId, Vec<u8>>>,
}

impl NamespaceApplication {
    /// Starts a new epoch.
    pub async fn open(host: &Host, bugs: Bugs) -> Result<Self, DiskError> {
        let incarnation = next_incarnation(host, &DiskPath::new(DATA_DIRECTORY).join(NAME), bugs).await?;
        let epoch = Epoch(u128::from(incarnation).to_be_bytes());
        let receiver = ReferenceNamespace::open(NAME, epoch).expect("the name is valid");
        let sender = ReferenceSender::open(NAME, incarnation).expect("the name is valid");
        Ok(Self {
            epoch,
            prefix: receiver.namespace().prefix().to_vec(),
            receiver: Mutex::new(receiver),
            sender: Mutex::new(sender),
            latest: Mutex::default(),
        })
    }

    /// Whether a transaction's data belongs to this namespace.
    pub fn owns(&self, data: &[u8]) -> bool {
        data.starts_with(&self.prefix)
    }

    /// Returns a message's data. Each group of `envelopes` consecutive messages carries the same payload.
    pub fn payload(&self, message: MessageId, envelopes: u32, epoch: Epoch, content: &[u8]) -> Vec<u8> {
        let mut latest = self.latest.lock().expect("a panic ends the incarnation");
        let is_repeat = !message.ordinal.is_multiple_of(envelopes.max(1));
        if is_repeat && let Some(data) = latest.get(&message.action) {
            return data.clone();
        }
        let data = self.sender.lock().expect("a panic ends the incarnation").payload(epoch, content);
        latest.insert(message.action, data.clone());
        data
    }

    /// Handles a dispatched payload, and returns the event to record.
    pub fn handle(&self, message: Option<MessageId>, origin: Did, data: &Bytes) -> LinkEvent {
        let result = self.receiver.lock().expect("a panic ends the incarnation").act(origin, data);
        let refused = result.err().map(|error| error.id());
        LinkEvent::Acted { message, payload: sha256(&[&origin.0, data]), refused }
    }
}
