//! Tests of archiving, resuming, locking and writing in an output folder.
//!
//! Weekdays stand in for start times.

use super::{EARLIER, MARKER, ReportError, RunFolder, moved, write_files};
use std::assert_matches;
use std::fs;
use std::path::Path;

fn file(name: &str, content: &str) -> (String, String) {
    (name.to_owned(), content.to_owned())
}

/// Every file below a folder, with its text. The marker file, which identifies an output folder, is omitted.
fn files_under(folder: &Path) -> Vec<(String, String)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        if path.is_dir() {
            files.extend(
                files_under(&path).into_iter().map(|(inner, text)| (format!("{name}/{inner}"), text)),
            );
        } else if name != MARKER {
            files.push((name, fs::read_to_string(path).unwrap()));
        }
    }
    files.sort();
    files
}

#[test]
fn the_newest_archived_copy_is_found_whatever_its_archive_is_called() {
    let root = tempfile::tempdir().unwrap();
    let oldest_first = ["unknown", "2030-01-01-9", "2030-01-01-10"];
    let copies = oldest_first.map(|archive| root.path().join(EARLIER).join(archive).join("case.json"));
    for (second, copy) in (1..).zip(&copies) {
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        let modified = std::time::UNIX_EPOCH + std::time::Duration::from_secs(second);
        fs::File::create(copy).unwrap().set_modified(modified).unwrap();
    }
    assert_eq!(moved(&root.path().join("case.json")).as_ref(), copies.last());
}

#[test]
fn a_folder_holds_the_newest_run_and_archives_earlier_ones() {
    let root = tempfile::tempdir().unwrap();
    let folder = root.path().join("deep/out");
    for (now, text) in [("monday", "1"), ("monday", "2"), ("tuesday", "3"), ("friday", "4")] {
        let run = RunFolder::begin(&folder, now, None).unwrap();
        write_files(run.path(), &[file("a", text)]).unwrap();
        write_files(&run.path().join("seed"), &[file("b", text)]).unwrap();
    }
    // The folder has Friday's files. The second run on Monday got a numbered archive.
    let expected =
        [("a", "4"), ("earlier/monday/a", "1"), ("earlier/monday-2/a", "2"), ("earlier/tuesday/a", "3")];
    let files = files_under(&folder);
    for (name, text) in expected {
        assert!(files.contains(&(name.to_owned(), text.to_owned())), "{name}: {files:?}");
    }
    // Each of the four runs wrote two files.
    assert_eq!(files.len(), 8, "{files:?}");
    // A file that is gone is found in the newest archive.
    fs::remove_file(folder.join("seed/b")).unwrap();
    assert_eq!(moved(&folder.join("seed/b")), Some(folder.join("earlier/tuesday/seed/b")));
    assert_eq!(moved(&folder.join("seed/c")), None);
}

#[test]
fn an_interrupted_run_resumes_in_its_folder() {
    let root = tempfile::tempdir().unwrap();
    for now in ["monday", "tuesday"] {
        let run = RunFolder::begin(root.path(), now, Some("journal")).unwrap();
        write_files(run.path(), &[file("journal", now), file(now, "")]).unwrap();
    }
    // The journal made Tuesday's run resume, so the folder holds the journal and a file of each day.
    assert_eq!(files_under(root.path()).len(), 3);
    // Without the journal, the next run archives both files under the original start time.
    fs::remove_file(root.path().join("journal")).unwrap();
    RunFolder::begin(root.path(), "friday", Some("journal")).unwrap();
    assert_eq!(files_under(root.path()).len(), 2);
    assert!(root.path().join("earlier/monday/tuesday").exists());
}

#[test]
fn a_foreign_folder_is_rejected_unchanged() {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join("theirs"), "mine").unwrap();
    let error = RunFolder::begin(root.path(), "monday", None).unwrap_err();
    assert_matches!(error, ReportError::Foreign { .. });
    assert_eq!(files_under(root.path()), [file("theirs", "mine")]);
}

#[test]
fn a_folder_cannot_be_created_below_a_file() {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join("file"), "").unwrap();
    let error = RunFolder::begin(&root.path().join("file/out"), "monday", None).unwrap_err();
    assert_matches!(error, ReportError::Folder { .. });
}

#[test]
fn a_locked_folder_is_rejected() {
    let root = tempfile::tempdir().unwrap();
    let first = RunFolder::begin(&root.path().join("out"), "monday", None).unwrap();
    let error = RunFolder::begin(first.path(), "monday", None).unwrap_err();
    assert_matches!(error, ReportError::Busy { .. });
}

#[test]
fn nothing_is_replaced_when_one_file_cannot_be_written() {
    let root = tempfile::tempdir().unwrap();
    write_files(root.path(), &[file("a", "old")]).unwrap();
    let refused = write_files(root.path(), &[file("a", "new"), file("no/such", "new")]);
    assert_matches!(refused, Err(ReportError::File { .. }));
    assert_eq!(files_under(root.path()), [("a".to_owned(), "old".to_owned())]);
}

#[test]
fn a_written_file_has_the_permissions_of_any_new_file() {
    let root = tempfile::tempdir().unwrap();
    write_files(root.path(), &[file("written", "")]).unwrap();
    fs::write(root.path().join("ordinary"), "").unwrap();
    let permissions = |name| fs::metadata(root.path().join(name)).unwrap().permissions();
    assert_eq!(permissions("written"), permissions("ordinary"));
}
