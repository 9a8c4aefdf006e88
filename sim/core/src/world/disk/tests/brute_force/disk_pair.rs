//! Applies the actions of a property test to the disk under test and to the reference model.
//!
//! A choice is identified by the number of its operation, so both disks must number their operations alike.
//!
//! All paths are below the directory `d`, which always exists. Each `_GEN` constant is a generation that only
//! one kind of write uses, so that its data can be recognised after a crash.

use super::actions::{Action, DIRECTORIES, FAULTY_GEN, INTERRUPTED_GEN, INTERRUPTED_LEN, NAMES};
use crate::plan::DiskProfile;
use crate::world::disk::tests::reference_model::{Reference, parent};
use crate::world::disk::tests::{DiskExt, NO_FAULT, TWO_SECTOR_LEN, new_disk, path, record};
use crate::world::disk::{Choice, Disk, OpFault};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskAnswer, DiskErrorKind, DiskRequest, FileHandle};

/// The tests stop adding operations once more choices than this are pending, because each choice can double
/// the number of crash outcomes to enumerate.
pub(super) const CHOICES_MAX: usize = 10;

/// Whether a choice is kept. The answer is pseudo-random, and depends only on `bits` and the choice.
pub(super) fn coin(bits: u64, choice: Choice) -> bool {
    // The arbitrary offsets make the choices of one operation use different bits.
    let index = match choice {
        Choice::Name { operation } | Choice::Effect { operation } => operation,
        Choice::Size { operation, .. } => operation + 7,
        Choice::Sector { operation, sector, .. } => operation + 13 + u64::from(sector),
    };
    bits.rotate_left((index % 64) as u32) & 1 == 1
}

/// The disk under test and the reference model, which follows only the fault-free actions.
pub(super) struct DiskPair {
    pub disk: Disk,
    pub reference: Reference,
    /// Each open file's handle, and its inode number in the reference model.
    pub files: Vec<(FileHandle, u64)>,
    renames: Renames,
}

/// Which renames a [`DiskPair`] performs. It skips the others.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Renames {
    /// Only those that the reference model supports.
    WithinDirectory,
    Anywhere,
}

impl DiskPair {
    pub fn new(profile: DiskProfile, renames: Renames) -> Self {
        Self { disk: new_disk(profile), reference: Reference::new(profile), files: Vec::new(), renames }
    }

    /// The open file at `index`, modulo their number.
    fn file(&self, index: usize) -> Option<(FileHandle, u64)> {
        (!self.files.is_empty()).then(|| self.files[index % self.files.len()])
    }

    /// Applies an action to both, if it is possible in the current state.
    pub fn apply(&mut self, action: &Action) {
        let parent_exists = |name: &str| self.reference.exists(parent(name));
        match *action {
            Action::Create { name } if parent_exists(NAMES[name]) => {
                self.files.push((self.disk.create(NAMES[name]), self.reference.create(NAMES[name])));
            }
            Action::CreateDirectory { directory: index } => {
                let name = DIRECTORIES[index];
                if parent_exists(name) && !self.reference.exists(name) {
                    self.disk.must_succeed(DiskRequest::CreateDirectory { path: path(name) });
                    self.reference.create_directory(name);
                }
            }
            Action::RemoveDirectory { directory } => self.remove_directory(DIRECTORIES[directory]),
            Action::Write { file, offset, length, fill } => {
                self.write(file, offset, vec![fill; length].into());
            }
            Action::Record { file, generation, length } => self.write(file, 0, record(generation, length)),
            Action::Flush { file } => {
                if let Some((handle, inode)) = self.file(file) {
                    let _ = self.disk.flush(handle);
                    self.reference.flush(inode);
                }
            }
            Action::Rename { from, to } => self.rename(NAMES[from], NAMES[to]),
            Action::Remove { name } if self.reference.exists(NAMES[name]) => {
                self.disk.must_succeed(DiskRequest::Remove { path: path(NAMES[name]) });
                self.reference.remove(NAMES[name]);
            }
            Action::FlushDirectory { depth } => {
                let directory = ["d", DIRECTORIES[0], DIRECTORIES[1]][depth];
                let directory = if self.reference.exists(directory) { directory } else { "d" };
                self.disk.flush_directory(directory);
                self.reference.flush_directory(directory);
            }
            // The action is impossible now, or only `apply_any` supports it.
            _ => {}
        }
    }

    /// Tries to remove a directory, and checks the disk's answer against the reference model.
    fn remove_directory(&mut self, name: &str) {
        let answer = self.disk.try_request(DiskRequest::RemoveDirectory { path: path(name) }, NO_FAULT);
        let expected = if !self.reference.exists(name) {
            Err(DiskErrorKind::NotFound)
        } else if !self.reference.is_empty(name) {
            Err(DiskErrorKind::WrongKind)
        } else {
            Ok(DiskAnswer::Done)
        };
        assert_eq!(answer, expected);
        if answer.is_ok() {
            self.reference.remove(name);
        } else {
            // The disk under test numbers failed operations too.
            self.reference.skip_operation();
        }
    }

    fn write(&mut self, file: usize, offset: usize, bytes: Bytes) {
        if let Some((handle, inode)) = self.file(file) {
            self.reference.write(inode, offset, &bytes);
            self.disk.must_succeed(DiskRequest::Write { file: handle, offset: offset as u64, bytes });
        }
    }

    fn rename(&mut self, from: &str, to: &str) {
        let is_allowed = parent(from) == parent(to) || self.renames == Renames::Anywhere;
        let target_directory_exists = self.reference.exists(parent(to));
        if self.reference.exists(from) && target_directory_exists && from != to && is_allowed {
            self.disk.rename(from, to);
            self.reference.rename(from, to);
        }
    }

    /// Like `apply`, but also supports the actions that apply only to the disk under test.
    pub fn apply_any(&mut self, action: &Action) {
        match *action {
            Action::Fault { fault, file } => self.inject_fault(fault, file),
            Action::WriteBack { bits } => self.disk.write_back(&mut |choice| coin(bits, choice)),
            Action::InterruptedWrite { bits, file } => {
                if let Some((file, _)) = self.file(file) {
                    let write = DiskRequest::Write {
                        file,
                        offset: 0,
                        bytes: record(INTERRUPTED_GEN, INTERRUPTED_LEN),
                    };
                    self.disk.apply_partly(&write, &mut |choice| coin(bits, choice));
                }
            }
            Action::ProcessCrash => {
                self.disk.process_crash();
                self.disk.prepare_boot();
                self.files.clear();
            }
            ref plain => self.apply(plain),
        }
    }

    /// Makes each sample request that `fault` can affect, with that fault. The paths come from `NAMES` and
    /// `DIRECTORIES` and may not exist, so results are ignored.
    fn inject_fault(&mut self, fault: OpFault, file: usize) {
        let Some((file, _)) = self.file(file) else { return };
        let requests = [
            DiskRequest::Flush { file },
            DiskRequest::FlushDirectory { path: path("d") },
            DiskRequest::Write { file, offset: 0, bytes: record(FAULTY_GEN, TWO_SECTOR_LEN) },
            DiskRequest::Rename { from: path("d/t"), to: path("d/a") },
            DiskRequest::RemoveDirectory { path: path("d/e") },
        ];
        for request in requests.into_iter().filter(|request| fault.kind.strikes(request.into())) {
            let _ = self.disk.try_request(request, Some(fault));
        }
    }

    /// Applies actions until too many choices are pending.
    pub fn apply_until_limit(&mut self, actions: &[Action]) {
        for action in actions {
            self.apply_any(action);
            if self.has_too_many_choices() {
                break;
            }
        }
    }

    pub fn has_too_many_choices(&self) -> bool {
        self.disk.pending_choices().len() > CHOICES_MAX
    }
}
