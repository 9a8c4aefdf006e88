//! Opens generated stores of files on other machines, writes to them, and compares each result with a model.
//!
//! Their budgets are within a byte of each limit, which a node's own store almost never is. They also hold files
//! that only earlier releases or other programs leave.

use super::opening::report_mistake;
use crate::edge_calls;
use crate::edge_calls::one_of;
use bytes::Bytes;
use groundhog_core::plan::Dice;
use groundhog_core::program::Peer;
use groundhog_core::sorted::SortedMap;
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::host::observe::BatchNumber;
use groundhog_engine::store::frame;
use groundhog_engine::store::name::{EXCESS_NOTE, marker_path, record_name, record_path};
use groundhog_engine::store::{FileStore, Put, Record, Removal, StoreConfig};
use groundhog_engine::streams::key::Table;
use groundhog_engine::{RecordName, StoreError, StoreOpenError};

const STORES_PER_BOOT: usize = 4;
const BATCHES_PER_STORE: u64 = 4;
const KEYS: [&str; 3] = ["a", "b", "c"];

#[derive(Clone, Copy, PartialEq, Eq)]
enum FileState {
    Absent,
    Intact,
    Damaged,
    /// The file is listed, but gone when the open reads it.
    Vanishing,
}

/// The expected contents of a store.
#[derive(Default)]
struct Model {
    budget: u64,
    /// The length of the file of each intact record.
    intact: SortedMap<RecordName, u64>,
    /// The same for damaged and missing records.
    bad: SortedMap<RecordName, u64>,
}

pub(super) async fn check(peer: &Peer) {
    let mut dice = edge_calls::boot_dice(peer, "generated stores");
    for _ in 0..STORES_PER_BOOT {
        if let Err(mistake) = check_store(&mut dice).await {
            return report_mistake(peer, &format!("{mistake}, in a generated store of files"));
        }
    }
}

/// A record with one of two adjacent lengths, and the content of its file.
fn generate_record(key: &str, dice: &mut Dice) -> (Record, Bytes) {
    let record = Record { storage_key: key.into(), value: vec![0; dice.below(2) as usize].into() };
    let content = frame::encode(BatchNumber(1), BatchNumber(0), &record);
    (record, content)
}

/// Creates records and markers, and chooses a budget. Also returns the bytes of the listed files with a marker.
fn generate_files(machine: &MemoryMachine, root: &DiskPath, dice: &mut Dice) -> (Model, u64) {
    use FileState::{Absent, Damaged, Intact, Vanishing};
    let mut model = Model::default();
    let mut marked_bytes = 0;
    let mut limits = Vec::new();
    for key in KEYS {
        let name = record_name(key);
        let state = one_of(dice, &[Absent, Intact, Intact, Damaged, Vanishing]);
        let (_, content) = generate_record(key, dice);
        let length = content.len() as u64;
        limits.push(length);
        let content = if state == Damaged { vec![0; content.len()].into() } else { content };
        machine.put(&record_path(root, name), (state != Absent).then_some(content));
        let is_marked = dice.per_mille(600);
        machine.put(&marker_path(root, name), is_marked.then(Bytes::new));
        if is_marked && state != Absent {
            marked_bytes += length;
        }
        if state == Vanishing {
            machine.fail("open", &name.to_string(), DiskErrorKind::NotFound);
        }
        match state {
            Intact => _ = model.intact.insert(name, length),
            Damaged => _ = model.bad.insert(name, length),
            Absent | Vanishing if is_marked => _ = model.bad.insert(name, 0),
            Absent | Vanishing => {}
        }
    }
    limits.extend([marked_bytes, model.used_bytes(), limits.iter().sum()]);
    model.budget = one_of(dice, &limits).saturating_sub(dice.below(2));
    (model, marked_bytes)
}

async fn check_store(dice: &mut Dice) -> Result<(), String> {
    let machine = MemoryMachine::new();
    let root = DiskPath::new("store");
    let (mut model, marked_bytes) = generate_files(&machine, &root, dice);
    let budget = model.budget;
    let note = |budget: u64| root.join(&format!("{}.{budget}.tmp", RecordName([0; 20])));
    let earlier_note = one_of(dice, &[None, Some(budget), Some(budget + 1)]);
    let has_excess_note = dice.per_mille(300);
    machine.put(&note(earlier_note.unwrap_or(budget)), earlier_note.map(|_| Bytes::new()));
    machine.put(&root.join(EXCESS_NOTE), has_excess_note.then(Bytes::new));

    let is_lowered = marked_bytes > budget && earlier_note > Some(budget) && !has_excess_note;
    let config = StoreConfig { capacity_bytes: budget, ..StoreConfig::default() };
    let (mut store, scan) = match FileStore::open(&machine.host(), root.clone(), config).await {
        Err(StoreOpenError::BudgetLowered { .. }) if is_lowered => return Ok(()),
        Err(error) => return Err(format!("failed an open as {}", error.id())),
        Ok(_) if is_lowered => {
            return Err(format!("opened {marked_bytes} bytes with a budget lowered to {budget}"));
        }
        Ok(opened) => opened,
    };
    if !scan.records.iter().map(|record| &record.name).eq(model.intact.keys())
        || !scan.bad.iter().map(|bad| &bad.name).eq(model.bad.keys())
    {
        return Err("misjudged which records are intact and which are bad".to_owned());
    }
    for name in KEYS.map(record_name) {
        let exists = model.intact.contains_key(&name) || model.bad.contains_key(&name);
        if machine.content(&marker_path(&root, name)).is_some() != exists {
            return Err("left a marker without a record, or a record without a marker".to_owned());
        }
    }
    if [note(budget + 1), root.join(EXCESS_NOTE)].iter().any(|path| machine.content(path).is_some()) {
        return Err("kept an obsolete note".to_owned());
    }
    for number in 0..BATCHES_PER_STORE {
        let batch = BatchNumber(store.next_batch().0 + number);
        check_batch(&machine, &mut store, batch, &mut model, dice).await?;
    }
    Ok(())
}

/// Writes one record, and sometimes removes another.
async fn check_batch(
    machine: &MemoryMachine,
    store: &mut FileStore,
    batch: BatchNumber,
    model: &mut Model,
    dice: &mut Dice,
) -> Result<(), String> {
    let (record, content) = generate_record(one_of(dice, &KEYS), dice);
    let name = record_name(&record.storage_key);
    let removed = Some(record_name(one_of(dice, &KEYS))).filter(|removed| *removed != name);
    let mut after = model.intact.clone();
    after.insert(name, content.len() as u64);
    if let Some(removed) = removed {
        after.remove(&removed);
    }
    let required_bytes: u64 = after.values().chain(model.bad.values()).sum();
    let expected = if model.bad.contains_key(&name) {
        "its record is bad"
    } else if content.len() as u64 > model.budget || required_bytes > model.budget.max(model.used_bytes()) {
        "it does not fit"
    } else if dice.per_mille(200) {
        machine.fail("create", "", DiskErrorKind::NotFound);
        "the directory is gone"
    } else {
        "it is durable"
    };

    let table = Table::Receiver;
    let removals = Vec::from_iter(removed.map(|name| Removal { name, table }));
    let result = store.write_batch(batch, &[Put { name, table, record }], &removals).await;
    let actual = match result.map_err(|error| error.source) {
        Ok(()) => {
            store.finish_batch().await;
            model.intact = after;
            "it is durable"
        }
        Err(StoreError::RecordUnavailable { .. }) => "its record is bad",
        Err(StoreError::StorageBudgetExhausted { .. } | StoreError::StorageValueExceedsCapacity { .. }) => {
            "it does not fit"
        }
        Err(StoreError::StorageRootMissing { .. }) => "the directory is gone",
        Err(StoreError::Disk(_)) => "the disk has failed",
    };
    if actual == expected {
        Ok(())
    } else {
        Err(format!("reported of a batch that {actual}, although {expected}"))
    }
}

impl Model {
    fn used_bytes(&self) -> u64 {
        self.intact.values().chain(self.bad.values()).sum()
    }
}
