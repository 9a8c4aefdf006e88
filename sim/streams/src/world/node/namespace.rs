//! A simulated application that provides its own replay protection, using the engine's reference namespace.
//!
//! A [`NamespaceModel`] predicts each result of the namespace.

use super::DATA_DIRECTORY;
use crate::conformance::namespace::{NAME, NamespaceModel};
use crate::world::prelude::*;
use groundhog_core::world::Node;
use groundhog_engine::host::disk::{DiskError, DiskPath};
use groundhog_engine::identity::signing::sha256;
use groundhog_engine::streams::link_local::{
    Delegates, Epoch, Namespace, Namespaces, ReferenceNamespace, ReferenceSender, next_incarnation,
};

/// The declaration that the engine needs before the first frame arrives. With `message_limit`, the namespace
/// also takes over the quota on the number of messages.
pub fn declaration(message_limit: bool) -> Namespaces {
    let namespace =
        Namespace::new(NAME, Delegates { replay: true, message_limit }).expect("the name is valid");
    let mut namespaces = Namespaces::default();
    namespaces.declare(namespace).expect("there is no other namespace");
    namespaces
}

/// An upper bound on the node's boot counter: the boots so far of all nodes that share its account. The
/// others count because a plan can start a second node of the same account from a copy of the disk, which
/// includes the counter.
fn boots_of_account(world: &mut World, node: NodeId) -> u64 {
    let world = StreamsWorld(world);
    let account = world.account_of(node);
    let sharing_nodes =
        world.streams().plan.nodes.iter().filter(|other| world.account_of(other.id) == account);
    // Boots are numbered from 0.
    sharing_nodes.map(|other| u64::from(world.life(other.id).0) + 1).sum()
}

/// The sending and receiving sides of the namespace during one boot.
#[derive(Debug)]
pub struct NamespaceApplication {
    /// Senders must address their payloads to this epoch.
    pub epoch: Epoch,
    /// The bytes with which the data of the namespace's messages begins.
    prefix: Vec<u8>,
    receiver: Mutex<ReferenceNamespace>,
    sender: Mutex<ReferenceSender>,
    model: Mutex<NamespaceModel>,
    /// Each action's latest payload, for sending it again in another transaction.
    latest_payloads: Mutex<SortedMap<ActionId, Vec<u8>>>,
}

impl NamespaceApplication {
    /// Increments the boot counter on disk, which starts a new epoch. Checks that this leaves no file open.
    pub async fn open(machine: &Node, bugs: Bugs, auditor: Auditor) -> Result<Self, DiskError> {
        let open_files = || machine.alive(|world| world.disk(machine.id()).open_handles());
        let open_before = open_files();
        let result = next_incarnation(machine.host(), &DiskPath::new(DATA_DIRECTORY).join(NAME), bugs).await;
        if let (Some(open_before), Some(open_after)) = (open_before, open_files()) {
            auditor.compare("the number of files left open", open_after.saturating_sub(open_before), 0);
        }
        let incarnation = result?;
        if let Some(boots) = machine.alive(|world| boots_of_account(world, machine.id())) {
            // A counter above the number of boots shows that the engine accepted a damaged file. That is
            // unsafe, because other damage could lower the counter and so repeat an epoch.
            auditor.require(incarnation <= boots, "the boot counter exceeds the number of boots");
        }
        let epoch = Epoch(u128::from(incarnation).to_be_bytes());
        let receiver = ReferenceNamespace::open(NAME, epoch).expect("the name is valid");
        let sender = ReferenceSender::open(NAME, incarnation).expect("the name is valid");
        Ok(Self {
            epoch,
            prefix: receiver.namespace().prefix().to_vec(),
            receiver: Mutex::new(receiver),
            sender: Mutex::new(sender),
            model: Mutex::new(NamespaceModel::new(epoch, incarnation, auditor)),
            latest_payloads: Mutex::default(),
        })
    }

    /// Whether a transaction's data belongs to this namespace.
    pub fn owns(&self, data: &[u8]) -> bool {
        data.starts_with(&self.prefix)
    }

    /// Returns a message's data. Each group of `group_size` consecutive messages carries the same payload, so
    /// that only the namespace can detect the repeats.
    pub fn payload(&self, message: MessageId, group_size: u32, epoch: Epoch, content: &[u8]) -> Vec<u8> {
        let mut latest_payloads = self.latest_payloads.lock().expect("a panic ends the incarnation");
        let is_repeat = !message.ordinal.is_multiple_of(group_size.max(1));
        if is_repeat && let Some(data) = latest_payloads.get(&message.action) {
            return data.clone();
        }
        let data = self.sender.lock().expect("a panic ends the incarnation").payload(epoch, content);
        self.model.lock().expect("a panic ends the incarnation").check_sent(epoch, content, &data);
        latest_payloads.insert(message.action, data.clone());
        data
    }

    /// Handles a dispatched payload, and returns the event to record.
    pub fn handle(&self, message: Option<MessageId>, origin: Did, data: &Bytes) -> LinkEvent {
        let result = self.receiver.lock().expect("a panic ends the incarnation").act(origin, data);
        self.model.lock().expect("a panic ends the incarnation").check_received(origin, data, &result);
        let refused = result.err().map(|error| error.id());
        LinkEvent::Acted { message, payload: sha256(&[&origin.0, data]), refused }
    }
}
