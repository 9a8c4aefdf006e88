//! Tests of the journal on an in-memory disk. The simulator sweeps its crash points.

use super::block::seal;
use super::open::Restored;
use super::recovery::{Recovered, recover};
use super::*;
use crate::host::disk::DiskErrorKind;
use crate::host::memory::MemoryMachine;
use crate::host::observe::Table;
use crate::store::name::{JOURNAL_FENCE, JOURNAL_MARKER, marker_path, record_name, record_path};
use crate::store::{FileStore, OpenError, Record, StoreConfig, frame, inspect};
use futures_util::FutureExt;
use proptest::prelude::*;
use std::sync::Arc;

const LEASE: &str = "lease";
const QUARANTINE: Duration = Duration::from_secs(600);

/// Values are one byte, and `None` is a damaged record.
type Values = BTreeMap<RecordName, Option<u8>>;

fn values<const N: usize>(records: [(&str, Option<u8>); N]) -> Values {
    records.into_iter().map(|(key, value)| (record_name(key), value)).collect()
}

fn values_in(records: &Records) -> Values {
    let value = |entry: &Entry| if let Entry::Put(record) = entry { Some(record.value[0]) } else { None };
    records.iter().map(|(name, entry)| (*name, value(entry))).collect()
}

fn put(key: &str, value: &[u8]) -> Put {
    let record = Record { storage_key: key.into(), value: value.to_vec().into() };
    Put { name: record_name(key), table: Table::Receiver, record }
}

fn removal(key: &str) -> Removal {
    Removal { name: record_name(key), table: Table::Receiver }
}

fn root() -> DiskPath {
    DiskPath::new("data/guard")
}

fn now<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().expect("the disk answers at once")
}

/// The higher of two values wins, unless one is damaged.
fn schema() -> Schema {
    let merge = |[a, b]: [Option<&Record>; 2]| Some(std::cmp::max_by_key(a?, b?, |it| &it.value).clone());
    Schema { pinned: record_name(LEASE), merge }
}

fn try_open(machine: &Arc<MemoryMachine>) -> Result<(Journal, Restored), OpenError> {
    let config = JournalConfig { schema: schema(), spare_bytes: 0, quarantine: QUARANTINE, bugs: Bugs::NONE };
    now(Journal::open(&machine.host(), root(), config))
}

/// Opens the journal after a power failure, and returns whether it is incomplete.
fn reboot(machine: &Arc<MemoryMachine>) -> (Journal, bool) {
    machine.lose_power();
    let (journal, restored) = try_open(machine).unwrap();
    (journal, restored.is_incomplete)
}

fn write(journal: &mut Journal, puts: &[Put]) {
    now(journal.write_batch(FIRST_BATCH, puts, &[])).unwrap();
}

fn file(machine: &MemoryMachine) -> Vec<u8> {
    machine.content(&root().join(JOURNAL)).unwrap().to_vec()
}

fn block(bytes: &mut [u8], index: usize) -> &mut [u8] {
    &mut bytes[index * BLOCK_BYTES..][..BLOCK_BYTES]
}

/// A journal of ten blocks. Its first frame is empty, and the blocks from 6 on are blank.
fn two_batches() -> Arc<MemoryMachine> {
    let machine = MemoryMachine::new();
    let (mut journal, _) = reboot(&machine);
    write(&mut journal, &[put(LEASE, &[1]), put("a", &[1]), put("b", &[1])]);
    write(&mut journal, &[put(LEASE, &[2]), put("a", &[2])]);
    machine
}

fn recover_edited(edit: impl FnOnce(&mut Vec<u8>)) -> Recovered {
    let mut bytes = file(&two_batches());
    edit(&mut bytes);
    recover(&bytes, record_name(LEASE), Bugs::NONE).unwrap()
}

fn damage_first_batch(machine: &MemoryMachine) {
    let mut bytes = file(machine);
    block(&mut bytes, 2).fill(0);
    machine.put(&root().join(JOURNAL), Some(bytes.into()));
}

/// A store of files with a lease and the records `a` and `b`.
fn store_of_files(value_of_b: &[u8]) -> Arc<MemoryMachine> {
    let machine = MemoryMachine::new();
    let (mut files, _) = now(FileStore::open(&machine.host(), root(), StoreConfig::default())).unwrap();
    now(files.write_batch(FIRST_BATCH, &[put(LEASE, &[1]), put("a", &[2]), put("b", value_of_b)], &[]))
        .unwrap();
    now(files.finish_batch());
    now(machine.host().flush_directory(&root())).unwrap();
    files.close();
    machine
}

fn file_names(machine: &Arc<MemoryMachine>) -> Vec<String> {
    now(machine.host().list(&root())).unwrap().into_iter().map(|entry| entry.name).collect()
}

/// Whether the directory holds an intact record with the last batch number.
fn refuses_earlier_releases(machine: &Arc<MemoryMachine>) -> bool {
    file_names(machine).iter().any(|name| {
        frame::decode(&machine.content(&root().join(name)).unwrap()).is_ok_and(|file| {
            file.header.generation == BatchNumber(u64::MAX)
                && record_name(&file.record.storage_key).to_string() == *name
        })
    })
}

#[test]
fn the_format_is_as_documented() {
    let mut expected = b"ghJ\x01\0\0\0\0".to_vec();
    expected.extend(1_u64.to_le_bytes());
    expected.extend([5_u32, 4, 6, 10].iter().flat_map(|number| number.to_le_bytes()));
    expected.extend([0, 1]);
    expected.extend(record_name(LEASE).0);
    expected.extend(b"\x05\x01lease\x02");
    expected.resize(512, 0);
    let checksum = crc32fast::hash(&[&expected[..4], &expected[8..]].concat());
    expected[4..8].copy_from_slice(&checksum.to_le_bytes());
    let mut bytes = file(&two_batches());
    assert_eq!(block(&mut bytes, 5), expected);
    assert_eq!(bytes[6 * 512..], [0xa5; 4 * 512]);
}

#[test]
fn a_torn_frame_is_dropped_apart_from_the_lease() {
    for lost in [4, 5] {
        let recovered = recover_edited(|bytes| block(bytes, lost).fill(BLANK));
        assert_eq!(values_in(&recovered.records), values([(LEASE, Some(2)), ("a", Some(1)), ("b", Some(1))]));
        assert!(recovered.has_torn_tail && !recovered.is_incomplete);
    }
}

#[test]
fn damage_to_any_written_block_is_detected_and_spares_the_lease() {
    for index in 0..10 {
        for byte in [0, 3, 4, 8, 32, 40, 511] {
            let recovered = recover_edited(|bytes| block(bytes, index)[byte] ^= 1);
            assert_eq!(recovered.is_incomplete, index < 6, "byte {byte} of block {index}");
            assert!(!recovered.has_torn_tail);
            assert_eq!(values_in(&recovered.records)[&record_name(LEASE)], Some(2));
        }
    }
}

#[test]
fn a_lost_write_is_damage_unless_it_is_in_the_last_appended_frame() {
    assert!(recover_edited(|bytes| block(bytes, 3).fill(BLANK)).is_incomplete);
    assert!(recover_edited(|bytes| bytes[BLOCK_BYTES..].fill(BLANK)).is_incomplete);
}

#[test]
fn the_lease_is_unknown_if_the_last_frame_may_be_gone() {
    let edits: [fn(&mut Vec<u8>); 4] = [
        |bytes| bytes[4 * BLOCK_BYTES..6 * BLOCK_BYTES].fill(0),
        |bytes| bytes.truncate(4 * BLOCK_BYTES),
        |bytes| bytes.truncate(4 * BLOCK_BYTES + 100),
        Vec::clear,
    ];
    for edit in edits {
        let recovered = recover_edited(edit);
        assert!(recovered.is_incomplete);
        assert_eq!(values_in(&recovered.records)[&record_name(LEASE)], None);
    }
}

#[test]
fn a_block_of_another_place_or_file_is_not_applied() {
    let misplaced =
        recover_edited(|bytes| bytes.copy_within(2 * BLOCK_BYTES..3 * BLOCK_BYTES, 6 * BLOCK_BYTES));
    assert_eq!(misplaced, recover_edited(|_| {}));

    let machine = two_batches();
    let mut old = file(&machine);
    reboot(&machine);
    let mut new = file(&machine);
    block(&mut new, 2).copy_from_slice(block(&mut old, 2));
    let recovered = recover(&new, record_name(LEASE), Bugs::NONE).unwrap();
    assert_eq!(values_in(&recovered.records), values([(LEASE, Some(2)), ("a", Some(2)), ("b", Some(1))]));
    assert!(!recovered.is_incomplete);
}

#[test]
fn damage_is_remembered_until_a_batch_follows_a_whole_quarantine() {
    let machine = two_batches();
    damage_first_batch(&machine);
    let (mut journal, is_incomplete) = reboot(&machine);
    assert!(is_incomplete);
    machine.pass(QUARANTINE - Duration::from_nanos(1));
    // Enough batches for a compaction.
    for lease in 3..9 {
        write(&mut journal, &[put(LEASE, &[lease])]);
    }
    let (mut journal, is_incomplete) = reboot(&machine);
    assert!(is_incomplete);
    machine.pass(QUARANTINE);
    write(&mut journal, &[put("a", &[3])]);
    assert!(!reboot(&machine).1);
}

#[test]
fn a_missing_journal_is_not_an_empty_one() {
    let machine = two_batches();
    machine.put(&root().join(JOURNAL), None);
    assert!(now(FileStore::open(&machine.host(), root(), StoreConfig::default())).is_err());
    let (journal, is_incomplete) = reboot(&machine);
    assert!(is_incomplete);
    assert_eq!(values_in(&journal.records), values([(LEASE, None)]));
}

#[test]
fn a_read_error_or_a_newer_format_fails_the_open_and_changes_nothing() {
    let machine = two_batches();
    let mut bytes = file(&machine);
    machine.fail("read", JOURNAL, DiskErrorKind::Io);
    assert!(try_open(&machine).is_err());
    assert_eq!(file(&machine), bytes);

    bytes[3] = 2;
    seal(block(&mut bytes, 0));
    machine.put(&root().join(JOURNAL), Some(bytes.clone().into()));
    // This also shows that the failed open has released the lock.
    let error = try_open(&machine).err().unwrap().to_string();
    assert!(error.contains("newer release"), "{error}");
    assert_eq!(file(&machine), bytes);
}

#[test]
fn only_a_full_file_or_a_failure_causes_a_compaction() {
    let machine = MemoryMachine::new();
    let (mut journal, _) = reboot(&machine);
    let mut epochs = Vec::new();
    for value in 0..6 {
        write(&mut journal, &[put("a", &[value])]);
        epochs.push(journal.epoch);
    }
    assert_eq!(epochs, [1, 1, 1, 1, 2, 2]);
    assert_eq!(file(&machine).len(), 10 * BLOCK_BYTES);

    machine.fail("flush", JOURNAL, DiskErrorKind::Io);
    assert!(now(journal.write_batch(FIRST_BATCH, &[put("b", &[1])], &[])).unwrap_err().landed);
    write(&mut journal, &[put("a", &[9])]);
    assert_eq!(journal.epoch, 3);
    assert_eq!(values_in(&reboot(&machine).0.records), values([("a", Some(9))]));
}

#[test]
fn the_room_grows_with_the_frame_that_did_not_fit() {
    // A block holds two of these records.
    for (records, room_blocks) in [(6, 1_000), (12, 3_000), (80, 16_000)] {
        let machine = MemoryMachine::new();
        let (mut journal, _) = reboot(&machine);
        journal.config.spare_bytes = 1_000 * BLOCK_BYTES as u32;
        journal.tail = None;
        write(&mut journal, &Vec::from_iter((0..records).map(|key| put(&key.to_string(), &[0; 200]))));
        assert_eq!(file(&machine).len() / BLOCK_BYTES, records / 2 + room_blocks);
    }
}

#[test]
fn an_import_keeps_values_and_damage_and_deletes_the_files() {
    let machine = store_of_files(&[3]);
    machine.put(&record_path(&root(), record_name("a")), None);
    assert!(machine.content(&marker_path(&root(), record_name("a"))).is_some());
    for _ in 0..2 {
        let (journal, is_incomplete) = reboot(&machine);
        assert_eq!(values_in(&journal.records), values([(LEASE, Some(1)), ("a", None), ("b", Some(3))]));
        assert!(!is_incomplete);
        assert_eq!(file_names(&machine), [JOURNAL_MARKER, JOURNAL]);
    }
}

#[test]
fn an_import_that_fails_at_any_operation_loses_nothing() {
    let name = record_name("a").to_string();
    let failures = [
        ("read", &*name),
        ("create", JOURNAL_TEMPORARY),
        ("write", JOURNAL_TEMPORARY),
        ("flush", JOURNAL_TEMPORARY),
        ("rename", JOURNAL_FENCE),
        ("rename", JOURNAL),
        ("rename", JOURNAL_MARKER),
        ("remove", &*name),
        ("remove", JOURNAL_FENCE),
    ];
    for (operation, path) in failures {
        let machine = store_of_files(&[3]);
        machine.fail(operation, path, DiskErrorKind::Io);
        assert!(try_open(&machine).is_err(), "{operation}");
        let has_journal = machine.content(&root().join(JOURNAL)).is_some();
        assert!(!has_journal || refuses_earlier_releases(&machine), "{operation} {path}");
        let (journal, _) = try_open(&machine).unwrap();
        assert_eq!(values_in(&journal.records), values([(LEASE, Some(1)), ("a", Some(2)), ("b", Some(3))]));
        assert_eq!(file_names(&machine), [JOURNAL_MARKER, JOURNAL]);
    }
}

#[test]
fn an_import_refuses_a_record_that_does_not_fit() {
    assert!(try_open(&store_of_files(&[3; 215])).is_ok());
    let machine = store_of_files(&[3; 216]);
    let before = file_names(&machine);
    let error = try_open(&machine).err().unwrap().to_string();
    assert!(error.contains("too long"), "{error}");
    assert_eq!(file_names(&machine), before);
}

#[test]
fn a_journal_does_not_open_as_files() {
    let host = two_batches().host();
    let errors = [
        now(FileStore::open(&host, root(), StoreConfig::default())).unwrap_err(),
        now(inspect::read_contents(&host, &root())).unwrap_err(),
        now(inspect::clear(&host, &root(), record_name("a"))).unwrap_err(),
    ];
    for error in errors {
        assert!(error.to_string().contains("Guard::open_journal"), "{error}");
    }
}

#[test]
fn a_marker_whose_flush_has_failed_is_written_again() {
    let machine = two_batches();
    machine.lose_power();
    assert!(refuses_earlier_releases(&machine));
    // Only a new directory entry makes a later flush cover the name.
    machine.fail("rename", JOURNAL_MARKER, DiskErrorKind::Io);
    assert!(try_open(&machine).is_err());
}

#[test]
fn the_tools_see_and_clear_files_beside_a_journal_without_a_marker() {
    let machine = store_of_files(&[3]);
    machine.put(&root().join(JOURNAL), Some(file(&two_batches()).into()));
    let listed = now(read_contents(&machine.host(), &root(), schema())).unwrap().unwrap();
    assert!(listed.contents.scan.records.iter().any(|stored| stored.record == put("b", &[3]).record));
    now(clear(&machine.host(), &root(), schema(), record_name("a"))).unwrap();
    assert_eq!(values_in(&reboot(&machine).0.records), values([(LEASE, Some(2)), ("b", Some(3))]));
}

#[test]
fn clearing_a_record_keeps_the_others_and_the_quarantine() {
    let machine = two_batches();
    damage_first_batch(&machine);
    now(clear(&machine.host(), &root(), schema(), record_name(LEASE))).unwrap();
    let (journal, is_incomplete) = reboot(&machine);
    assert_eq!(values_in(&journal.records), values([("a", Some(2))]));
    assert!(is_incomplete);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// Each batch maps keys to a new value or to a removal, and may be followed by a power failure.
    #[test]
    fn a_journal_agrees_with_a_map(
        batches in prop::collection::vec((prop::collection::btree_map(0..60_u8, any::<Option<u8>>(), 0..50), any::<bool>()), 1..20),
    ) {
        let machine = MemoryMachine::new();
        let (mut journal, _) = reboot(&machine);
        let mut expected = Values::new();
        for (changes, loses_power) in batches {
            let mut puts = Vec::new();
            let mut removals = Vec::new();
            for (number, value) in changes {
                let key = if number == 0 { LEASE.to_owned() } else { number.to_string() };
                if let Some(value) = value {
                    puts.push(put(&key, &[value]));
                    expected.insert(record_name(&key), Some(value));
                } else {
                    removals.push(removal(&key));
                    expected.remove(&record_name(&key));
                }
            }
            now(journal.write_batch(FIRST_BATCH, &puts, &removals)).unwrap();
            if loses_power {
                let is_incomplete;
                (journal, is_incomplete) = reboot(&machine);
                prop_assert!(!is_incomplete);
            }
            prop_assert_eq!(&values_in(&journal.records), &expected);
        }
    }
}

proptest! {
    #[test]
    fn shortening_keeps_the_records_at_any_crash(
        batches in prop::collection::vec(prop::collection::btree_map(0..30_u8, any::<Option<u8>>(), 1..12), 1..12),
        damage in prop::option::of((0..24_usize, prop::sample::select(vec![0, BLANK]))),
        written_blocks: u64,
    ) {
        let machine = MemoryMachine::new();
        let (mut journal, _) = reboot(&machine);
        journal.config.spare_bytes = 16_384;
        journal.tail = None;
        for batch in batches {
            let mut puts = Vec::new();
            let mut removals = Vec::new();
            for (key, value) in batch {
                match (key, value) {
                    (0, _) => puts.push(put(LEASE, &[value.unwrap_or(0); 30])),
                    (_, Some(value)) => puts.push(put(&key.to_string(), &[value; 65])),
                    (_, None) => removals.push(removal(&key.to_string())),
                }
            }
            now(journal.write_batch(FIRST_BATCH, &puts, &removals)).unwrap();
        }
        let mut bytes = file(&machine);
        if let Some((index, byte)) = damage {
            block(&mut bytes, index).fill(byte);
        }
        let read = |bytes: &[u8]| {
            let recovered = recover(bytes, record_name(LEASE), Bugs::NONE).unwrap();
            (recovered.records, recovered.is_incomplete)
        };
        let expected = read(&bytes);
        let Some(space::Shortened { mut head, .. }) = space::shortened(&bytes, record_name(LEASE)) else {
            prop_assert!(damage.is_some());
            return Ok(());
        };
        let blocks = head.len() / BLOCK_BYTES;
        prop_assert!(blocks <= expected.0.len() / 3 + 4, "{blocks} blocks");
        prop_assert_eq!(&read(&head), &expected);
        for index in (0..blocks).filter(|index| written_blocks >> index & 1 == 1) {
            block(&mut bytes, index).copy_from_slice(block(&mut head, index));
        }
        prop_assert_eq!(read(&bytes), expected);
    }
}
