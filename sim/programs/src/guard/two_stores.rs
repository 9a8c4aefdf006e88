//! Opens a directory in which an earlier release has continued with files beside a journal, as an interrupted
//! import of 0.1.4 allowed. It is on another machine, so the node's own store is unaffected.

use super::format::{self, LEASE_KEY};
use super::inherited::{generate_value, write_files};
use super::opening::{StoreStep, report_mistake};
use bytes::Bytes;
use groundhog_core::invariants::RecordImage;
use groundhog_core::ledger::effects::JournalImage;
use groundhog_core::ledger::effects::journal::{Block, intact_blocks};
use groundhog_core::plan::Dice;
use groundhog_core::program::Peer;
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_engine::RecordName;
use groundhog_engine::guard::{Guard, GuardConfig, JournalOptions};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::store::Record;
use groundhog_engine::store::name::{JOURNAL, JOURNAL_FENCE, record_name, record_path};

/// Two stores, and the journal that an open has made of them.
pub(super) struct Merge {
    pub journal: JournalImage,
    pub files: SortedMap<RecordName, RecordImage>,
    /// `None` if the open failed.
    pub merged: Option<JournalImage>,
    /// Whether the result has every storage key of `journal`. Even a damaged record needs it to name its peer.
    pub keeps_keys: bool,
}

fn storage_keys(journal: &[u8]) -> SortedSet<&[u8]> {
    let blocks = intact_blocks(journal);
    blocks.iter().flat_map(Block::entries).map(|entry| entry.key).filter(|key| !key.is_empty()).collect()
}

/// Generates other versions of some of the journal's records, and a lease.
fn generate_files(journal: &[u8], dice: &mut Dice) -> Vec<Record> {
    let lease = [dice.below(3), dice.below(3_000)];
    let mut records = vec![Record { storage_key: LEASE_KEY.into(), value: format::encode(&lease) }];
    for key in storage_keys(journal).iter().filter_map(|key| str::from_utf8(key).ok()) {
        if key != LEASE_KEY
            && let Some(value) = generate_value(dice.bits())
        {
            records.push(Record { storage_key: key.into(), value });
        }
    }
    records
}

/// Puts generated files beside `journal`, which must have one frame, and opens them as files and as a journal.
pub(super) async fn merge(peer: &Peer, journal: Bytes, config: GuardConfig) {
    let mut dice = Dice::new(peer.random(0), "two stores", 0);
    let machine = MemoryMachine::new();
    let host = machine.host();
    let root = DiskPath::new(DATA_DIRECTORY);
    let records = generate_files(&journal, &mut dice);
    if write_files(&host, records.clone()).await.is_err() {
        return;
    }
    let mut files = SortedMap::new();
    for Record { storage_key, value } in records {
        let name = record_name(&storage_key);
        let is_lost = dice.per_mille(150);
        if is_lost {
            machine.put(&record_path(&root, name), None);
        }
        files.insert(
            name,
            if is_lost { RecordImage::Torn } else { RecordImage::Whole { generation: 0, value } },
        );
    }
    machine.put(&root.join(JOURNAL), Some(journal.clone()));
    // An earlier release marks a damaged fence, as it does any bad record.
    let fence_marker = root.join(&format!("{JOURNAL_FENCE}.p"));
    machine.put(&fence_marker, Some(Bytes::new()));

    if Guard::open(&host, root.clone(), config).await.is_ok() {
        report_mistake(peer, "opened its journal as a store of files");
    }
    let mut options = JournalOptions::default();
    options.spare_bytes = 0;
    let owner = Guard::open_journal(&host, root.clone(), config, options).await;
    let is_open = owner.is_ok();
    if is_open && Guard::open_journal(&host, root.clone(), config, options).await.is_ok() {
        report_mistake(peer, "let a second owner open a journal that is in use");
    }
    drop(owner);
    let merged = if is_open { machine.content(&root.join(JOURNAL)) } else { None };
    if is_open && machine.content(&fence_marker).is_some() {
        report_mistake(peer, "kept obsolete files beside a merged journal");
    }
    // This ends the guard's task, which refers to the machine.
    machine.settle();
    let merged_keys = storage_keys(merged.as_deref().unwrap_or_default());
    let keeps_keys = storage_keys(&journal).iter().all(|key| merged_keys.contains(key));
    let merged = merged.as_deref().map(JournalImage::decode);
    peer.observe(&StoreStep::Merged(Box::new(Merge {
        journal: JournalImage::decode(&journal),
        files,
        merged,
        keeps_keys,
    })));
}
