//! Tests that the simulated and in-memory disks return the same results as a real one.
//!
//! Without faults and crashes, an engine cannot distinguish them. The exceptions are the operations on which
//! real file systems differ: opening a directory as a file, flushing a file as a directory, and renaming a
//! directory. Engines do none of these.

use bytes::Bytes;
use futures_util::FutureExt;
use groundhog_core::world::disk::{Disk, DiskConfig};
use groundhog_engine::host::Machine;
use groundhog_engine::host::disk::{
    DiskAnswer, DiskErrorKind, DiskPath, DiskRequest, EntryKind, FileHandle, OpenOptions,
};
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::host::native::NativeMachine;
use groundhog_sim::plan::DiskProfile;
use proptest::prelude::*;
use std::sync::Arc;
use tempfile::TempDir;
use tokio::runtime::Runtime;

/// Paths chosen to conflict: files, a directory, and names below a directory, a missing directory and a file.
const PATHS: [&str; 9] = ["", "a", "b", "d", "d/x", "d/y", "d/e", "missing/z", "a/under"];

/// The handle in a generated request, which [`with_handle`] replaces.
const PLACEHOLDER: FileHandle = FileHandle(0);

/// An index into the files opened so far, [`DiskPair::files`].
type FileIndex = usize;

/// One request, in a form that applies to both disks.
#[derive(Clone, Debug)]
enum Operation {
    /// A request whose placeholder handle, if it has one, is replaced by that of `file`.
    Request {
        file: FileIndex,
        request: DiskRequest,
    },
    Close(FileIndex),
    /// Closes the lock at this index of [`DiskPair::locks`].
    Unlock(usize),
}

/// Generates a request outside the file API. Offsets and lengths favour 0 and the sector size of 512 bytes.
fn basic_request() -> impl Strategy<Value = DiskRequest> {
    let file = PLACEHOLDER;
    let path = || prop::sample::select(&PATHS[..]).prop_map(DiskPath::new);
    let offset = prop_oneof![3 => Just(0), 1 => Just(1), 1 => Just(512), 1 => 0_u64..5_000];
    let length = prop_oneof![Just(0_usize), Just(512), 1_usize..2_000];
    let bytes = (any::<u8>(), length).prop_map(|(first_byte, length)| counting_bytes(first_byte, length));
    prop_oneof![
        6 => path().prop_map(|path| DiskRequest::Create { path }),
        4 => path().prop_map(|path| DiskRequest::Open { path }),
        6 => (offset, bytes).prop_map(move |(offset, bytes)| DiskRequest::Write { file, offset, bytes }),
        1 => Just(DiskRequest::Flush { file }),
        4 => Just(DiskRequest::Read { file }),
        2 => Just(DiskRequest::Length { file }),
        5 => (path(), path()).prop_map(|(from, to)| DiskRequest::Rename { from, to }),
        3 => path().prop_map(|path| DiskRequest::Remove { path }),
        4 => path().prop_map(|path| DiskRequest::CreateDirectory { path }),
        4 => path().prop_map(|path| DiskRequest::RemoveDirectory { path }),
        3 => path().prop_map(|path| DiskRequest::List { path }),
        1 => path().prop_map(|path| DiskRequest::FlushDirectory { path }),
        2 => path().prop_map(|path| DiskRequest::LockDirectory { path }),
    ]
}

/// Generates a request of the file API.
fn file_request() -> impl Strategy<Value = DiskRequest> {
    let file = PLACEHOLDER;
    let open = (prop::sample::select(&PATHS[..]), any::<[bool; 4]>()).prop_map(
        |(path, [create, new, truncate, dsync])| {
            let options = OpenOptions::new().create(create).create_new(new).truncate(truncate).dsync(dsync);
            DiskRequest::OpenWith { path: DiskPath::new(path), options }
        },
    );
    let length = || prop_oneof![1 => Just(0), 1 => Just(512), 4 => 1_usize..2_000];
    let read_offset = prop_oneof![9 => 0_u64..1_500, 1 => Just(u64::MAX)];
    let read_length = prop_oneof![length(), Just(usize::MAX)];
    let read = (read_offset, read_length).prop_map(move |(offset, length)| DiskRequest::ReadAt {
        file,
        offset,
        length,
    });
    let append = (any::<u8>(), length()).prop_map(move |(first_byte, length)| DiskRequest::Append {
        file,
        bytes: counting_bytes(first_byte, length),
    });
    prop_oneof![
        4 => open,
        3 => append,
        3 => read,
        2 => length().prop_map(move |length| DiskRequest::SetLen { file, length: length as u64 }),
        1 => Just(DiskRequest::FlushData { file }),
    ]
}

/// Bytes that count up from `first_byte`, so that misplaced data is noticed.
fn counting_bytes(first_byte: u8, length: usize) -> Bytes {
    (0..length).map(|index| first_byte.wrapping_add(index as u8)).collect()
}

fn with_handle(request: &DiskRequest, handle: FileHandle) -> DiskRequest {
    let mut request = request.clone();
    if let DiskRequest::Write { file, .. }
    | DiskRequest::Flush { file }
    | DiskRequest::Read { file }
    | DiskRequest::Length { file }
    | DiskRequest::Append { file, .. }
    | DiskRequest::ReadAt { file, .. }
    | DiskRequest::SetLen { file, .. }
    | DiskRequest::FlushData { file } = &mut request
    {
        *file = handle;
    }
    request
}

/// Generates any operation.
fn operation() -> impl Strategy<Value = Operation> {
    let file = 0_usize..6;
    let request = prop_oneof![3 => basic_request(), 2 => file_request()];
    prop_oneof![
        75 => (file.clone(), request).prop_map(|(file, request)| Operation::Request { file, request }),
        2 => file.clone().prop_map(Operation::Close),
        1 => file.prop_map(Operation::Unlock),
    ]
}

/// A disk that imitates the real one.
enum Imitation {
    Simulated(Box<Disk>),
    InMemory(Arc<MemoryMachine>),
}

type Answer = Result<DiskAnswer, DiskErrorKind>;

impl Imitation {
    fn simulated(profile: DiskProfile) -> Self {
        let config = DiskConfig { profile, capacity_bytes: None, directories: Vec::new(), tag: |_| None };
        Self::Simulated(Box::new(Disk::new(config)))
    }

    fn apply(&mut self, request: DiskRequest) -> Answer {
        let answer = match self {
            Self::Simulated(disk) => disk.apply(&request, None),
            Self::InMemory(machine) => machine.disk(request).now_or_never().expect("it never waits"),
        };
        answer.map_err(|error| error.kind)
    }

    fn close(&mut self, file: FileHandle) {
        match self {
            Self::Simulated(disk) => disk.close(file),
            Self::InMemory(machine) => machine.close(file),
        }
    }
}

/// A real and a simulated disk, and the handles opened on each.
struct DiskPair {
    runtime: Runtime,
    base: TempDir,
    real: Arc<NativeMachine>,
    simulated: Imitation,
    files: Vec<HandlePair>,
    locks: Vec<HandlePair>,
}

/// The real handle and the simulated handle of the same file.
type HandlePair = (FileHandle, FileHandle);

/// The real answer and the simulated answer to the same request.
type Answers = (Answer, Answer);

#[derive(Clone, Copy)]
enum HandleKind {
    File,
    Lock,
}

impl DiskPair {
    fn new(simulated: Imitation) -> Self {
        let base = tempfile::tempdir().expect("a temporary directory");
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let real = runtime.block_on(async { NativeMachine::new(base.path()).expect("a machine") });
        Self { runtime, base, real, simulated, files: Vec::new(), locks: Vec::new() }
    }

    /// Compares the answer to each operation, and finally all files.
    fn compare(mut self, operations: &[Operation]) -> Result<(), TestCaseError> {
        for (index, operation) in operations.iter().enumerate() {
            if let Some((real, simulated)) = self.apply(operation) {
                prop_assert_eq!(real, simulated, "act {}: {:?}", index, operation);
            }
        }
        self.compare_trees(&DiskPath::root())
    }

    /// The handles at an index, which wraps around. Returns invalid handles for `None`, or if no file was
    /// opened yet.
    fn handles(&self, file: Option<usize>) -> HandlePair {
        let index = file.and_then(|file| file.checked_rem(self.files.len()));
        index.map_or((FileHandle(u64::MAX), FileHandle(u64::MAX)), |index| self.files[index])
    }

    /// Sends the same request to both disks, each with its own handle.
    fn send(&mut self, file: Option<usize>, request: &DiskRequest) -> Answers {
        let (real, simulated) = self.handles(file);
        let real_answer = self.runtime.block_on(self.real.disk(with_handle(request, real)));
        (real_answer.map_err(|error| error.kind), self.simulated.apply(with_handle(request, simulated)))
    }

    /// Whether the result differs between real file systems, and so must not be compared.
    fn is_unspecified(&self, request: &DiskRequest) -> bool {
        let real_path = |path: &DiskPath| self.base.path().join(path.as_str());
        match request {
            DiskRequest::Open { path } => real_path(path).is_dir(),
            DiskRequest::Rename { from, to } => real_path(from).is_dir() || *to == DiskPath::root(),
            DiskRequest::FlushDirectory { path } => real_path(path).is_file(),
            _ => false,
        }
    }

    /// Performs an operation on both disks. Returns `None` if there is nothing to compare.
    fn apply(&mut self, operation: &Operation) -> Option<Answers> {
        match operation {
            Operation::Request { request, .. } if self.is_unspecified(request) => None,
            Operation::Request { file, request } => {
                let answers = self.send(Some(*file), request);
                let is_lock = matches!(request, DiskRequest::LockDirectory { .. });
                Some(self.store_handles(answers, if is_lock { HandleKind::Lock } else { HandleKind::File }))
            }
            Operation::Close(file) => self.close(self.files.get(*file).copied()),
            Operation::Unlock(lock) => self.close(self.locks.get(*lock).copied()),
        }
    }

    /// Stores newly opened handles and removes them from the results, because handle values may differ.
    fn store_handles(&mut self, answers: Answers, kind: HandleKind) -> Answers {
        match answers {
            (Ok(DiskAnswer::File(real)), Ok(DiskAnswer::File(simulated))) => {
                let handles = match kind {
                    HandleKind::File => &mut self.files,
                    HandleKind::Lock => &mut self.locks,
                };
                handles.push((real, simulated));
                (Ok(DiskAnswer::Done), Ok(DiskAnswer::Done))
            }
            other => other,
        }
    }

    /// Closes a handle on both disks. It stays in the list, to test use after close.
    fn close(&mut self, handles: Option<HandlePair>) -> Option<Answers> {
        let (real, simulated) = handles?;
        self.real.close(real);
        self.simulated.close(simulated);
        None
    }

    /// Compares everything below a directory.
    fn compare_trees(&mut self, directory: &DiskPath) -> Result<(), TestCaseError> {
        let (real, simulated) = self.send(None, &DiskRequest::List { path: directory.clone() });
        prop_assert_eq!(&real, &simulated, "{}", directory);
        let Ok(DiskAnswer::Entries(entries)) = real else { panic!("{directory} is listed") };
        for entry in entries {
            let path = directory.join(&entry.name);
            if entry.kind == EntryKind::Directory {
                self.compare_trees(&path)?;
                continue;
            }
            let opened = self.send(None, &DiskRequest::Open { path: path.clone() });
            prop_assert_eq!(
                self.store_handles(opened, HandleKind::File),
                (Ok(DiskAnswer::Done), Ok(DiskAnswer::Done)),
                "{}",
                path
            );
            let last = self.files.len() - 1;
            let (real, simulated) = self.send(Some(last), &DiskRequest::Read { file: PLACEHOLDER });
            prop_assert_eq!(real, simulated, "{}", path);
        }
        Ok(())
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_simulated_disk_answers_as_a_real_one(
        ordered in any::<bool>(),
        operations in prop::collection::vec(operation(), 1..100),
    ) {
        let profile = if ordered { DiskProfile::Ordered } else { DiskProfile::Strict };
        DiskPair::new(Imitation::simulated(profile)).compare(&operations)?;
    }

    #[test]
    fn the_in_memory_disk_answers_as_a_real_one(operations in prop::collection::vec(operation(), 1..100)) {
        DiskPair::new(Imitation::InMemory(MemoryMachine::new())).compare(&operations)?;
    }
}

#[tokio::test]
async fn concurrent_native_appends_do_not_overlap() {
    let base = tempfile::tempdir().unwrap();
    let host = NativeMachine::new(base.path()).unwrap().host();
    let file = host.create(&DiskPath::new("log")).await.unwrap();
    futures_util::future::try_join_all((0..200).map(|_| host.append(file, counting_bytes(0, 10))))
        .await
        .unwrap();
    assert_eq!(host.length(file).await, Ok(2_000));
}

#[tokio::test]
async fn the_in_memory_disk_keeps_only_flushed_and_dsync_writes() {
    let machine = MemoryMachine::new();
    let host = machine.host();
    let path = DiskPath::new("db");
    machine.put(&path, Some("abcdef".into()));
    let file = host.open_with(&path, OpenOptions::new()).await.unwrap();
    let dsync = host.open_with(&path, OpenOptions::new().dsync(true)).await.unwrap();
    // These two changes are flushed, which makes `ab\0X` durable.
    host.set_len(file, 2).await.unwrap();
    host.write(file, 3, "X".into()).await.unwrap();
    host.flush_data(file).await.unwrap();
    // Of these three, only the append through the `dsync` handle is durable.
    host.write(file, 0, "Y".into()).await.unwrap();
    host.append(dsync, "Z".into()).await.unwrap();
    host.set_len(file, 1).await.unwrap();
    machine.lose_power();
    assert_eq!(machine.content(&path).unwrap(), "ab\0XZ");
}
