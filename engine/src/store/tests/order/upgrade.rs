//! The first open of a store without a note, which writes every file again.

use super::{open, write_and_finish};
use crate::bugs::Bugs;
use crate::host::disk::DiskErrorKind;
use crate::host::observe::BatchNumber;
use crate::host::test_machine::TestMachine;
use crate::store::name::{is_note, note_path};
use crate::store::tests::{concerns_note, put, root};
use crate::store::{CAPACITY_BYTES, FileStore, StoreConfig};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const RECORDS: usize = 200;

async fn store_without_note() -> Arc<TestMachine> {
    let machine = TestMachine::new();
    let (mut store, _) = open(&machine, Bugs::NONE).await;
    let puts: Vec<_> = (0..RECORDS).map(|key| put(&key.to_string(), b"value")).collect();
    write_and_finish(&mut store, BatchNumber(1), &puts, &[]).await;
    store.close();
    machine.delete(&note_path(&root(), CAPACITY_BYTES));
    machine.take_disk_log();
    machine
}

fn temporary_files(machine: &TestMachine) -> usize {
    machine.file_names(&root()).iter().filter(|name| name.ends_with(".tmp") && !is_note(name)).count()
}

#[tokio::test(start_paused = true)]
async fn an_open_that_is_killed_repeatedly_keeps_its_progress_and_needs_little_space() {
    let machine = store_without_note().await;
    let mut flushed = BTreeSet::new();
    for attempt in 1..=4 {
        // The scan takes 400 operations, and writing all files 1,200 more.
        machine.hang_after(1_000);
        let opened = tokio::time::timeout(Duration::from_secs(1), open(&machine, Bugs::NONE)).await;
        assert!(temporary_files(&machine) <= 64);
        assert_eq!(machine.content(&note_path(&root(), CAPACITY_BYTES)).unwrap().len(), 64);
        let log = machine.take_disk_log().into_iter().rev();
        let before_last_flush = log.skip_while(|line| !line.starts_with("flush directory"));
        flushed.extend(before_last_flush.filter(|line| line.starts_with("rename") && !concerns_note(line)));
        if let Ok((_, scan)) = opened {
            assert!(attempt > 1);
            assert_eq!((scan.records.len(), flushed.len()), (RECORDS, 2 * RECORDS));
            return;
        }
        machine.crash();
    }
    panic!("the store never opened");
}

#[tokio::test]
async fn an_open_that_lacks_space_frees_its_temporary_files_and_resumes() {
    let machine = store_without_note().await;
    machine.fail("flush", "", DiskErrorKind::NoSpace);
    let (_, scan) =
        FileStore::open(&machine.host(), root(), StoreConfig::default()).await.expect("it resumes");
    assert_eq!((scan.records.len(), temporary_files(&machine)), (RECORDS, 0));
}

#[tokio::test]
async fn a_failed_open_removes_its_temporary_files() {
    let machine = store_without_note().await;
    machine.fail("flush", "", DiskErrorKind::Io);
    FileStore::open(&machine.host(), root(), StoreConfig::default()).await.expect_err("the flush fails");
    assert_eq!(temporary_files(&machine), 0);
}
