//! Opens a guard's store, as files or as a journal.
//!
//! Either opens on a full disk, because peers become idle only while a guard runs. What it has read may then not be
//! durable before its first batch. That is safe, because it accepts and issues nothing without a batch.

use super::limits::Limits;
use super::record::journal_schema;
use crate::bugs::Bugs;
use crate::host::Host;
use crate::host::disk::DiskPath;
use crate::store::journal::{Journal, JournalConfig, SPARE_BYTES};
use crate::store::{Backend, FileStore, OpenError, Scan, StoreConfig};
use std::time::Duration;

/// Options for [`Guard::open_journal`](super::Guard::open_journal). Start from the default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct JournalOptions {
    /// The least room that a compaction leaves for commits, 256 KiB by default. More room makes compactions
    /// rarer, and the file longer. A large commit that compacts leaves up to 16 times as much.
    pub spare_bytes: u32,
}

impl Default for JournalOptions {
    fn default() -> Self {
        Self { spare_bytes: SPARE_BYTES }
    }
}

/// An open store, and what it held.
pub(super) struct OpenStore {
    pub store: Backend,
    pub scan: Scan,
    /// Whether the state of unknown peers may be missing from `scan`.
    pub is_incomplete: bool,
}

impl OpenStore {
    pub(super) async fn files(host: &Host, root: DiskPath, bugs: Bugs) -> Result<Self, OpenError> {
        let (mut files, scan) =
            FileStore::open_even_if_full(host, root, StoreConfig { bugs, ..StoreConfig::default() }).await?;
        // Allow bad records to be overwritten: after its quarantine, a peer gets a fresh record.
        files.give_up_bad_records();
        Ok(Self { store: Backend::Files(files), scan, is_incomplete: false })
    }

    pub(super) async fn journal(
        host: &Host,
        root: DiskPath,
        options: JournalOptions,
        limits: Limits,
        bugs: Bugs,
    ) -> Result<Self, OpenError> {
        let config = JournalConfig {
            schema: journal_schema(),
            spare_bytes: options.spare_bytes,
            quarantine: Duration::from_millis(limits.wait_ms()),
            bugs,
        };
        let (journal, restored) = Journal::open(host, root, config).await?;
        Ok(Self {
            store: Backend::Journal(journal),
            scan: restored.scan,
            is_incomplete: restored.is_incomplete,
        })
    }
}
