//! Tests of appends, of damaged histories and of the limits.

use super::*;

/// An attempt at the same run as all other test entries. Tests identify it by `next_seed`. Its commit has
/// a multi-byte character and escapes, which truncation can split.
fn entry(verdict: &str, next_seed: u64) -> Entry {
    let night = NightlyRun {
        commit: Some("é\"\u{1}".into()),
        verdict: verdict.into(),
        next_seed,
        ..NightlyRun::default()
    };
    Entry { night, run_id: Some("run".into()), ..Entry::default() }
}

fn next_seeds(history: History) -> Vec<u64> {
    history.into_runs().iter().map(|night| night.next_seed).collect()
}

#[test]
fn appending_keeps_every_byte_wherever_the_last_entry_was_truncated() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let line = serde_json::to_vec(&entry("FAILED", 10)).unwrap();
    for length in 0..=line.len() {
        let before = [&line[..], b"\n", &line[..length]].concat();
        fs::write(&file, &before).unwrap();
        HistoryWriter::open(file.path()).unwrap().append(&entry("PASSED", 20)).unwrap();
        assert!(fs::read(&file).unwrap().starts_with(&before));
        // The second entry is read only if it was not truncated.
        let expected: &[u64] = if length == line.len() { &[10, 10, 20] } else { &[10, 20] };
        assert_eq!(next_seeds(History::read(file.path()).unwrap()), expected, "{length} bytes");
    }
}

#[test]
fn concurrent_writers_each_see_all_earlier_entries() {
    let file = tempfile::NamedTempFile::new().unwrap();
    // Each writer stores the number of entries that it saw as its `next_seed`.
    let append = |_, _: &u64| {
        let writer = HistoryWriter::open(file.path()).unwrap();
        let earlier_entries = writer.history.entries.len() as u64;
        writer.append(&entry("PASSED", earlier_entries)).unwrap();
    };
    let threads = 8;
    crate::runner::campaign::pool::run(threads, 0..64, append, |_, ()| ());
    assert_eq!(next_seeds(History::read(file.path()).unwrap()), Vec::from_iter(0..64));
}

#[test]
fn a_later_attempt_supersedes_an_incomplete_one_but_never_a_failure() {
    let mut history = History::default();
    for (verdict, next_seed) in [("INCOMPLETE", 1), ("FAILED", 2), ("INCOMPLETE", 9), ("PASSED", 3)] {
        history.push(entry(verdict, next_seed));
    }
    // The attempt that reached seed 2 replaces the incomplete one before it, and stays because it failed.
    // The last attempt stopped at 3, so it does not replace the one that reached 9.
    assert_eq!(next_seeds(history), [2, 9, 3]);
}

#[test]
fn entries_are_appended_in_the_encoding_of_the_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    // The byte order mark of UTF-16.
    fs::write(&file, b"\xff\xfe").unwrap();
    for seed in [1, 2] {
        HistoryWriter::open(file.path()).unwrap().append(&entry("PASSED", seed)).unwrap();
    }
    assert_eq!(next_seeds(History::read(file.path()).unwrap()), [1, 2]);
}

/// An entry that is appended to a valid history is read back.
#[test]
fn fuzz_histories() {
    let sample = include_str!("../../../tests/released/90409bd/history.jsonl");
    let appended = serde_json::to_vec(&entry("PASSED", 77)).unwrap();
    let parse = |bytes: &[u8]| History::parse(Path::new("history.jsonl"), bytes);
    crate::input::fuzz::check(&[sample], |bytes| {
        if parse(bytes).is_err() {
            return false;
        }
        let longer = parse(&[bytes, b"\n", &appended].concat()).unwrap();
        assert_eq!(next_seeds(longer).last(), Some(&77));
        true
    });
}

/// A gzip file with one member for each of `next_seeds`.
fn gzip_history(next_seeds: &[u64]) -> Vec<u8> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let empty = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()).finish().unwrap();
    fs::write(&file, empty).unwrap();
    for seed in next_seeds {
        HistoryWriter::open(file.path()).unwrap().append(&entry("PASSED", *seed)).unwrap();
    }
    fs::read(&file).unwrap()
}

#[test]
fn a_gzip_history_loses_only_its_torn_entry() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let intact = gzip_history(&[1, 2]);
    let whole = gzip_history(&[1, 2, 3]);
    // A member ends with its length, whose high bytes are zero. Padding would complete it.
    let last_nonzero = whole.iter().rposition(|byte| *byte != 0).unwrap();
    for length in intact.len() + 1..whole.len() {
        let padding = if length <= last_nonzero { 4_096 } else { 0 };
        for zeros in [0, padding] {
            fs::write(&file, [&whole[..length], &vec![0; zeros]].concat()).unwrap();
            let history = History::read(file.path()).unwrap();
            assert!(history.ends_truncated && history.truncated_lines == [3], "{length} bytes");
            assert_eq!(next_seeds(history), [1, 2]);
            HistoryWriter::open(file.path()).unwrap().append(&entry("PASSED", 4)).unwrap();
            assert!(fs::read(&file).unwrap().starts_with(&intact));
            assert_eq!(next_seeds(History::read(file.path()).unwrap()), [1, 2, 4]);
        }
    }
}

#[test]
fn damage_inside_a_gzip_history_is_not_taken_for_a_torn_entry() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let whole = gzip_history(&[1, 2, 3]);
    for offset in gzip_history(&[1]).len()..gzip_history(&[1, 2]).len() {
        for bit in 0..8 {
            let mut damaged = whole.clone();
            damaged[offset] ^= 1 << bit;
            fs::write(&file, damaged).unwrap();
            // Some bits of a member's header have no meaning.
            if let Ok(history) = History::read(file.path()) {
                assert_eq!(next_seeds(history), [1, 2, 3], "bit {bit} of byte {offset}");
            }
        }
    }
}

#[test]
fn an_invalid_byte_in_a_complete_entry_is_rejected() {
    let mut line = serde_json::to_vec(&entry("PASSED", 1)).unwrap();
    line.insert(ENTRY_START.len(), 0xe9);
    let error = History::parse(Path::new("history.jsonl"), &line).err().unwrap();
    assert!(error.contains("line 1") && error.contains("invalid unicode"), "{error}");
}

#[test]
fn a_full_history_is_not_made_unreadable() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, "\n".repeat(MAX_LINES - 1)).unwrap();
    let append = |seed| HistoryWriter::open(file.path()).unwrap().append(&entry("PASSED", seed));
    append(1).unwrap();
    assert!(append(2).unwrap_err().contains("at most 100000 lines"));
    assert_eq!(next_seeds(History::read(file.path()).unwrap()), [1]);
}
