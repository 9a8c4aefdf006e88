//! Tests of the disk, and the helpers that they share.
//!
//! Most tests write records, which are recognisably torn if any part is missing. A test then simulates a
//! power failure with a function that decides which pending changes survive, and checks which record is left.

mod brute_force;
mod crashes;
mod effects;
mod faults;
mod flushes;
mod images;
mod in_place;
mod reference_model;
mod space;

use super::{Choice, Disk, DiskConfig, Images, OpFault, RecordContent, SECTOR_BYTES, State};
use crate::plan::DiskFault;
use crate::plan::DiskProfile;
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskAnswer, DiskErrorKind, DiskPath, DiskRequest, FileHandle};

/// The generations of the successive versions of a file.
const FIRST_GEN: u8 = 1;
const SECOND_GEN: u8 = 2;
const THIRD_GEN: u8 = 3;

/// Record lengths that end within the first, second and third sector.
const SHORT_LEN: usize = 10;
const TWO_SECTOR_LEN: usize = 600;
const THREE_SECTOR_LEN: usize = 1_300;

/// A limit on the number of crash images that no test reaches.
const MAX_IMAGES: usize = 65_536;

const NO_FAULT: Option<OpFault> = None;

/// A complete record of `generation`, in which every byte is the generation, except that bytes 1 and 2 hold
/// the length. `length` must be at least 3.
pub(super) fn record(generation: u8, length: usize) -> Bytes {
    let mut bytes = vec![generation; length];
    bytes[1..3].copy_from_slice(&(length as u16).to_be_bytes());
    bytes.into()
}

/// The generation of a record, if it is complete. The disk is configured with this function, so that it can
/// tell the versions of a file apart.
pub(super) fn tag(bytes: &[u8]) -> Option<u64> {
    let generation = *bytes.first()?;
    (bytes.len() >= 3 && bytes == record(generation, bytes.len())).then_some(u64::from(generation))
}

pub(super) fn path(text: &str) -> DiskPath {
    DiskPath::new(text)
}

/// An unlimited disk with the directory `d`.
pub(super) fn config(profile: DiskProfile) -> DiskConfig {
    DiskConfig { profile, capacity_bytes: None, directories: vec![path("d")], tag }
}

/// A new disk with the durable directory `d`.
pub(super) fn new_disk(profile: DiskProfile) -> Disk {
    Disk::new(config(profile))
}

pub(super) const PROFILES: [DiskProfile; 2] = [DiskProfile::Strict, DiskProfile::Ordered];

type Outcome = Result<DiskAnswer, DiskErrorKind>;

/// Shorthands for disk operations. Errors are reduced to their kind.
pub(super) trait DiskExt {
    fn try_request(&mut self, request: DiskRequest, fault: Option<OpFault>) -> Outcome;

    fn must_succeed(&mut self, request: DiskRequest) {
        self.try_request(request, NO_FAULT).expect("no fault is injected");
    }

    fn create(&mut self, name: &str) -> FileHandle {
        match self.try_request(DiskRequest::Create { path: path(name) }, NO_FAULT) {
            Ok(DiskAnswer::File(file)) => file,
            other => panic!("create {name}: {other:?}"),
        }
    }

    fn open(&mut self, name: &str) -> FileHandle {
        match self.try_request(DiskRequest::Open { path: path(name) }, NO_FAULT) {
            Ok(DiskAnswer::File(file)) => file,
            other => panic!("open {name}: {other:?}"),
        }
    }

    /// Writes at the start of the file.
    fn write(&mut self, file: FileHandle, bytes: Bytes) {
        self.must_succeed(DiskRequest::Write { file, offset: 0, bytes });
    }

    fn flush(&mut self, file: FileHandle) -> Outcome {
        self.try_request(DiskRequest::Flush { file }, NO_FAULT)
    }

    fn read(&mut self, name: &str) -> Result<Bytes, DiskErrorKind> {
        let file = self.open(name);
        match self.try_request(DiskRequest::Read { file }, NO_FAULT)? {
            DiskAnswer::Bytes(bytes) => Ok(bytes),
            other => panic!("read {name}: {other:?}"),
        }
    }

    fn rename(&mut self, from: &str, to: &str) {
        self.must_succeed(DiskRequest::Rename { from: path(from), to: path(to) });
    }

    fn flush_directory(&mut self, name: &str) {
        self.must_succeed(DiskRequest::FlushDirectory { path: path(name) });
    }

    /// Creates a file with durable content whose name is still pending.
    fn create_flushed(&mut self, name: &str, bytes: Bytes) -> FileHandle {
        let file = self.create(name);
        self.write(file, bytes);
        self.flush(file).expect("no fault is injected");
        file
    }

    /// Creates a file whose content and name are durable.
    fn create_durable(&mut self, name: &str, bytes: Bytes) -> FileHandle {
        let file = self.create_flushed(name, bytes);
        self.flush_directory(name.rsplit_once('/').map_or("", |(parent, _)| parent));
        file
    }
}

impl DiskExt for Disk {
    fn try_request(&mut self, request: DiskRequest, fault: Option<OpFault>) -> Outcome {
        self.apply(&request, fault.as_ref()).map_err(|error| error.kind)
    }
}

impl Disk {
    /// The number of allocated inodes, visible or not.
    pub(super) fn inode_count(&self) -> usize {
        self.inodes.iter().count()
    }

    pub(super) fn pending_names(&self) -> usize {
        self.name_changes.len()
    }

    /// The visible content of a file, parsed as a record.
    pub(super) fn visible_record(&self, path: &DiskPath) -> RecordContent {
        match self.readable(path) {
            None => RecordContent::Absent,
            Some(content) => {
                content.and_then(|bytes| tag(&bytes)).map_or(RecordContent::Torn, RecordContent::Generation)
            }
        }
    }
}

/// The records that a file could hold after a power failure now.
pub(super) fn possible_contents(disk: &Disk, name: &str) -> Vec<RecordContent> {
    disk.possible_contents(path(name).as_str()).into_vec()
}

/// The result of [`possible_contents`] if this generation is certain to survive.
pub(super) fn only_generation(generation: u8) -> Vec<RecordContent> {
    vec![RecordContent::Generation(u64::from(generation))]
}

/// A file's content after a power failure on a copy of the disk, or `None` if the file is lost.
pub(super) fn after_power_failure(
    disk: &Disk,
    name: &str,
    mut choose: impl FnMut(Choice) -> bool,
) -> Option<Bytes> {
    let mut copy = disk.clone();
    copy.power_failure(&mut choose);
    copy.prepare_boot();
    copy.visible(&path(name))
}

pub(super) const fn lose_all(_: Choice) -> bool {
    false
}

pub(super) const fn keep_all(_: Choice) -> bool {
    true
}

/// Decides that only name changes survive: creations, removals and renames.
pub(super) const fn is_name_change(choice: Choice) -> bool {
    matches!(choice, Choice::Name { .. })
}
