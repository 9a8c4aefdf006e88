//! Case-insensitive volumes. Names that differ only in case refer to the same file, and a listing shows the
//! spelling of the latest rename. A file that was never renamed is listed in lower case.
//!
//! The mode is off by default and then costs nothing. Paths are stored in lower case. Spellings are kept
//! separately and need no flush.

use super::{Disk, Request};
use crate::sorted::SortedMap;
use groundhog_engine::host::disk::{DiskPath, DiskRequest};

/// The spelling that a rename gave to each name, by lower-case path.
pub(super) type Spellings = SortedMap<DiskPath, String>;

impl Disk {
    /// Makes names ignore ASCII case. Call this before creating files.
    pub(crate) fn ignore_case(&mut self) {
        self.spellings = Some(Spellings::new());
    }

    /// The request with its paths in lower case. `None` if the volume is case-sensitive.
    pub(super) fn with_lowercase_paths(&self, request: &Request) -> Option<Request> {
        // Only a case-insensitive volume has spellings.
        self.spellings.as_ref()?;
        match request {
            Request::Basic(request) => Some(Request::Basic(lowercase_basic_request(request))),
            Request::Link { from, to } => Some(Request::Link { from: lowercase(from), to: lowercase(to) }),
            Request::RenameDirectory { from, to } => {
                Some(Request::RenameDirectory { from: lowercase(from), to: lowercase(to) })
            }
        }
    }

    /// Updates the spellings after a request has succeeded. `request` must have its original case.
    pub(super) fn update_spellings(&mut self, request: &DiskRequest) {
        let Some(spellings) = &mut self.spellings else { return };
        match request {
            DiskRequest::Rename { from, to } => {
                spellings.remove(&lowercase(from));
                spellings.insert(lowercase(to), to.name().to_owned());
            }
            DiskRequest::Remove { path } => drop(spellings.remove(&lowercase(path))),
            _ => {}
        }
    }

    /// The name that a listing shows for a path.
    pub(super) fn listed_name(&self, path: &DiskPath) -> String {
        let spellings = self.spellings.as_ref().and_then(|spellings| spellings.get(path));
        spellings.cloned().unwrap_or_else(|| path.name().to_owned())
    }
}

fn lowercase_basic_request(request: &DiskRequest) -> DiskRequest {
    let mut folded = request.clone();
    match &mut folded {
        DiskRequest::Write { .. }
        | DiskRequest::Flush { .. }
        | DiskRequest::Read { .. }
        | DiskRequest::Length { .. }
        | DiskRequest::Append { .. }
        | DiskRequest::ReadAt { .. }
        | DiskRequest::SetLen { .. }
        | DiskRequest::FlushData { .. } => {}
        DiskRequest::Rename { from, to } => {
            *from = lowercase(from);
            *to = lowercase(to);
        }
        DiskRequest::Create { path }
        | DiskRequest::Open { path }
        | DiskRequest::OpenWith { path, .. }
        | DiskRequest::Remove { path }
        | DiskRequest::CreateDirectory { path }
        | DiskRequest::List { path }
        | DiskRequest::FlushDirectory { path }
        | DiskRequest::LockDirectory { path }
        | DiskRequest::RemoveDirectory { path } => *path = lowercase(path),
    }
    folded
}

fn lowercase(path: &DiskPath) -> DiskPath {
    DiskPath::new(&path.as_str().to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::DiskProfile;
    use crate::world::disk::DiskConfig;
    use crate::world::disk::tests::{DiskExt, config};
    use groundhog_engine::host::disk::DiskAnswer;

    /// A disk with the empty file `ab`.
    fn disk_with_file(ignores_case: bool) -> Disk {
        let mut disk = Disk::new(DiskConfig { directories: Vec::new(), ..config(DiskProfile::Strict) });
        if ignores_case {
            disk.ignore_case();
        }
        disk.create("ab");
        disk
    }

    fn list_root(disk: &mut Disk) -> Vec<String> {
        match disk.apply(&DiskRequest::List { path: DiskPath::root() }, None) {
            Ok(DiskAnswer::Entries(entries)) => entries.into_iter().map(|entry| entry.name).collect(),
            other => panic!("{other:?}"),
        }
    }

    fn can_open(disk: &mut Disk, name: &str) -> bool {
        disk.apply(&DiskRequest::Open { path: DiskPath::new(name) }, None).is_ok()
    }

    #[test]
    fn another_case_opens_the_file_only_on_a_case_insensitive_volume() {
        for ignores_case in [true, false] {
            let mut disk = disk_with_file(ignores_case);
            disk.rename("ab", "AB");
            assert_eq!(list_root(&mut disk), ["AB"]);
            assert_eq!(can_open(&mut disk, "ab"), ignores_case);
            assert!(can_open(&mut disk, "AB"));
        }
    }

    #[test]
    fn a_rename_replaces_the_spelling_and_a_removal_forgets_it() {
        let mut disk = disk_with_file(true);
        disk.rename("ab", "AB");
        disk.create("new");
        // This replaces the file that is listed as `AB`.
        disk.rename("new", "ab");
        assert_eq!(list_root(&mut disk), ["ab"]);
        disk.rename("ab", "Ab");
        // After the removal, a new file must not inherit the spelling `Ab`.
        disk.apply(&DiskRequest::Remove { path: DiskPath::new("aB") }, None).expect("removed");
        disk.create("ab");
        assert_eq!(list_root(&mut disk), ["ab"]);
    }
}
