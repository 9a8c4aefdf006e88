//! Opens a node's guard. This implements the keys `guard.open_retries` and `guard.reopens`, and rollbacks.

use super::journal_copies::{self, Inspection};
use super::two_stores::{self, Merge};
use super::{Config, generated_stores};
use bytes::Bytes;
use groundhog_core::program::Peer;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_engine::guard::{Guard, GuardConfig, OpenError};
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskErrorKind, DiskPath};
use groundhog_engine::store::name::{JOURNAL, JOURNAL_FENCE, JOURNAL_MARKER};
use std::time::Duration;

/// The wait after a failed open, and for the task of a dropped guard to close its store.
const PAUSE: Duration = Duration::from_millis(10);

/// A file of another program, which the store must tolerate in its directory.
const FOREIGN_FILE: &str = "notes.txt";

/// What a node has done with its store between two opens, or with one on another machine, as the invariants
/// observe it.
pub(super) enum StoreStep {
    Closed,
    /// The node will not use the guard that it opens next.
    Unchecked,
    Inspected(Box<Inspection>),
    Compacted {
        from_epoch: u64,
        to_epoch: u64,
    },
    Merged(Box<Merge>),
    /// What the engine did wrong, as a phrase that follows the node's name.
    Mistake(String),
}

pub(super) fn report_mistake(peer: &Peer, mistake: &str) {
    peer.observe(&StoreStep::Mistake(mistake.to_owned()));
}

/// A release that knows only files has opened a directory that holds a journal.
pub(super) struct RolledBackBesideJournal;

/// Such a release has refused a directory in which an import has begun.
pub(super) struct RollbackRefused;

/// Whether a release that knows only files can run the node. If an import has begun, this starts that release
/// only to see it refuse. After damage to the marker it cannot, and would run without its records.
pub(super) async fn may_roll_back(peer: &Peer, config: GuardConfig) -> bool {
    let root = DiskPath::new(DATA_DIRECTORY);
    let entries = match peer.host().list(&root).await {
        Ok(entries) => entries,
        Err(error) => return error.kind == DiskErrorKind::NotFound,
    };
    let has = |name| entries.iter().any(|entry| entry.name == name);
    if ![JOURNAL, JOURNAL_MARKER, JOURNAL_FENCE].into_iter().any(has) {
        return true;
    }
    peer.observe(&StoreStep::Unchecked);
    match Guard::open(peer.host(), root, config).await {
        Ok(_) if has(JOURNAL) => peer.observe(&RolledBackBesideJournal),
        // To such a release, the fence and the marker are records with the last batch number.
        Err(OpenError::Store(groundhog_engine::StoreOpenError::BatchesExhausted { .. })) => {
            peer.observe(&RollbackRefused)
        }
        Err(OpenError::Store(groundhog_engine::StoreOpenError::Disk(error)))
            if error.kind == DiskErrorKind::WrongKind =>
        {
            report_mistake(peer, "recognised its journal after a rollback, which an earlier release cannot");
        }
        _ => {}
    }
    false
}

/// Puts a foreign file into the store's directory. After a disk error, the node runs without it.
pub(super) async fn add_foreign_file(host: &Host) {
    if let Ok(file) = host.create(&DiskPath::new(DATA_DIRECTORY).join(FOREIGN_FILE)).await {
        host.close(file);
    }
}

pub(super) async fn open(peer: &Peer, settings: &Config, config: GuardConfig) -> Result<Guard, OpenError> {
    if settings.reopens == 0 {
        return open_with_retries(peer, settings, config).await;
    }
    let host = peer.host();
    let has_journal = settings.has_journal(peer.id(), peer.life());
    let earlier_journal = if has_journal { read(host, JOURNAL).await.ok().flatten() } else { None };
    drop(open_with_retries(peer, settings, config).await?);
    host.sleep(PAUSE).await;
    peer.observe(&StoreStep::Closed);
    if let Some(earlier) = earlier_journal
        && let Ok(Some(successor)) = read(host, JOURNAL).await
        && let Ok(marker) = read(host, JOURNAL_MARKER).await
        // An open that finds the disk full leaves the journal as it is.
        && (successor != earlier || !has_found_disk_full(peer))
    {
        journal_copies::inspect(peer, &earlier, &successor, marker).await;
        two_stores::merge(peer, successor, config).await;
    }
    generated_stores::check(peer).await;
    if has_journal && Guard::open(host, DiskPath::new(DATA_DIRECTORY), config).await.is_ok() {
        report_mistake(peer, "opened its journal as a store of files");
    }
    open_with_retries(peer, settings, config).await
}

fn has_found_disk_full(peer: &Peer) -> bool {
    peer.node.shared().with(|world| world.liveness.recovery.node(peer.id()).lacked_space_in)
        == Some(peer.life())
}

/// The content of a file of the store, or `None` if it does not exist.
async fn read(host: &Host, name: &str) -> Result<Option<Bytes>, DiskError> {
    let file = match host.open(&DiskPath::new(DATA_DIRECTORY).join(name)).await {
        Err(error) if error.kind == DiskErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    let content = host.read(file).await;
    host.close(file);
    content.map(Some)
}

async fn open_with_retries(peer: &Peer, settings: &Config, config: GuardConfig) -> Result<Guard, OpenError> {
    let has_journal = settings.has_journal(peer.id(), peer.life());
    let open = || settings.limits.open(peer.host(), DiskPath::new(DATA_DIRECTORY), config, has_journal);
    for _ in 0..settings.open_retries {
        match open().await {
            Err(OpenError::Store(_)) => peer.host().sleep(PAUSE).await,
            result => return result,
        }
    }
    open().await
}
