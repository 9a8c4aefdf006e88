//! The application that looks after its own replays: the engine's reference namespace, with an epoch that is counted on the
//! node's disk.
//!
//! Promise: no two lives of a node have the same epoch, whatever is lost between them; a payload that is sent in several
//! envelopes is the same bytes in each.

use super::{DATA_DIRECTORY, LifeContext};
use crate::protections::streams::world::prelude::*;
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskErrorKind, DiskPath};
use groundhog_engine::identity::signing::sha256;
use groundhog_engine::streams::link_local::{
    Delegates, Epoch, Namespace, NamespaceError, Namespaces, ReferenceNamespace, ReferenceSender,
};
use std::collections::BTreeMap;
use std::sync::Mutex;

/// The namespace's name.
const NAME: &str = "onion";

/// The namespace in one life of a node: what it receives and what it sends.
#[derive(Debug)]
pub struct Application {
    /// What the data of its transactions begins with.
    pub prefix: Vec<u8>,
    /// What its senders must know.
    pub epoch: Epoch,
    receiver: Mutex<ReferenceNamespace>,
    sender: Mutex<ReferenceSender>,
    /// The last payload of each action, for the further envelopes of it.
    last: Mutex<BTreeMap<ActionId, Vec<u8>>>,
}

impl Application {
    /// The namespace in the life of this number, which no life of the node had before.
    ///
    /// # Errors
    /// [`NamespaceError`].
    pub fn open(number: u64) -> Result<Self, NamespaceError> {
        let mut epoch = [0; 16];
        epoch[8..].copy_from_slice(&number.to_be_bytes());
        let epoch = Epoch(epoch);
        let receiver = ReferenceNamespace::open(NAME, epoch)?;
        let prefix = receiver.namespace().prefix().to_vec();
        let (receiver, sender) = (Mutex::new(receiver), Mutex::new(ReferenceSender::open(NAME, number)?));
        Ok(Self { prefix, epoch, receiver, sender, last: Mutex::default() })
    }

    /// What the engine is told before anything arrives.
    ///
    /// # Errors
    /// [`NamespaceError`].
    pub fn declared(message_limit: bool) -> Result<Namespaces, NamespaceError> {
        let mut namespaces = Namespaces::default();
        namespaces.declare(Namespace::new(NAME, Delegates { replay: true, message_limit })?)?;
        Ok(namespaces)
    }

    /// The data of a message: that of the message before it, where both carry the same payload.
    pub fn payload(&self, message: MessageId, envelopes: u32, epoch: Epoch, content: &[u8]) -> Vec<u8> {
        let mut last = self.last.lock().expect("one task at a time uses this lock");
        let again = !message.ordinal.is_multiple_of(envelopes.max(1));
        if let Some(data) = last.get(&message.action).filter(|_| again) {
            return data.clone();
        }
        let data = self.sender.lock().expect("one task at a time uses this lock").payload(epoch, content);
        last.insert(message.action, data.clone());
        data
    }
}

/// The namespace acts on a dispatched transaction of its own.
pub fn act(context: &LifeContext, message: Option<MessageId>, origin: Did, data: &Bytes) {
    let Some(application) = &context.application else { return };
    let acted = application.receiver.lock().expect("one task at a time uses this lock").act(origin, data);
    let refused = acted.err().map(|why| why.id());
    let payload = sha256(&[&origin.0, data]);
    let event = LinkEvent::Acted { message, payload, refused };
    context.of.alive(|world| world.record_link(context.node, event));
}

/// What an operation gave; `None` where it failed as it may.
fn unless<T>(may_be: DiskErrorKind, done: Result<T, DiskError>) -> Result<Option<T>, DiskError> {
    match done {
        Err(error) if error.kind == may_be => Ok(None),
        done => done.map(Some),
    }
}

/// The number of this life, counted on the disk before anybody is told of it.
///
/// # Errors
/// Those of the disk.
pub async fn next_life(host: &Host) -> Result<u64, DiskError> {
    let data = DiskPath::new(DATA_DIRECTORY);
    let directory = data.join(NAME);
    let (file, fresh) = (directory.join("epoch"), directory.join("epoch.new"));
    unless(DiskErrorKind::AlreadyExists, host.create_directory(&directory).await)?;
    host.flush_directory(&data).await?;
    let mut number = 1;
    if let Some(handle) = unless(DiskErrorKind::NotFound, host.open(&file).await)? {
        let read = host.read(handle).await;
        host.close(handle);
        number += read?.first_chunk::<8>().map_or(0, |bytes| u64::from_be_bytes(*bytes));
    }
    unless(DiskErrorKind::NotFound, host.remove(&fresh).await)?;
    let handle = host.create(&fresh).await?;
    let written = async {
        host.write(handle, 0, Bytes::copy_from_slice(&number.to_be_bytes())).await?;
        host.flush(handle).await
    }
    .await;
    host.close(handle);
    written?;
    host.rename(&fresh, &file).await?;
    host.flush_directory(&directory).await?;
    Ok(number)
}
