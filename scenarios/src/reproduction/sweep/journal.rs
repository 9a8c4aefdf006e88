//! The journal from which an interrupted sweep resumes. It has one line of JSON for each finished part.
//!
//! The file's name is a hash of the plan, the options and the build, so that only the same sweep finds it.

use super::Arguments;
use crate::process::external;
use groundhog_core::explore::sweep::{Settings, Tally};
use groundhog_core::untested::Tested;
use groundhog_sim::plan::Plan;
use groundhog_sim::units::NodeId;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::ops::Range;
use std::path::Path;
use std::time::UNIX_EPOCH;

/// A finished range of one node's crash points. Each is one line of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub node: NodeId,
    /// The numbers of the crash points.
    pub points: Range<u64>,
    /// The results of the sweep at these points.
    pub tally: Tally,
    /// Counts of what the runs put the program through. Empty if the protection does not keep such counts.
    #[serde(default)]
    pub tested: Tested,
}

/// A file name derived from the plan, the options and the build.
pub fn journal_name(plan: &Plan, settings: &Settings, arguments: &Arguments) -> String {
    let mut hash = Sha256::new_with_prefix(b"groundhog sweep\0");
    hash.update(plan.to_json());
    // These arguments name the external program under test, if there is one.
    hash.update(format!("{:?}", external::arguments()));
    hash.update(format!("{settings:?} {:?} {}", arguments.invariants, arguments.errors));
    // Another build may behave differently, so hash the executable's size and modification time. If it cannot
    // be found, only the version identifies the build.
    let executable = crate::runner::campaign::executable::path().and_then(fs::metadata);
    let size_and_time = executable.and_then(|executable| Ok((executable.len(), executable.modified()?)));
    if let Ok((length, modified)) = size_and_time {
        let since_epoch = modified.duration_since(UNIX_EPOCH).unwrap_or_default();
        hash.update(format!("{length} {}", since_epoch.as_nanos()));
    }
    hash.update(env!("CARGO_PKG_VERSION"));
    format!("sweep-{}.journal", groundhog_reports::format::hex(&hash.finalize()[..8]))
}

/// Opens or creates a journal, and returns the finished parts. A torn last line is removed.
pub fn open_journal(path: &Path) -> io::Result<(File, Vec<Part>)> {
    let file = OpenOptions::new().create(true).append(true).open(path)?;
    let text = fs::read(path)?;
    let mut parts = Vec::new();
    let mut valid_length = 0;
    for line in text.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
        let Ok(part) = serde_json::from_slice(line) else { break };
        parts.push(part);
        valid_length += line.len();
    }
    file.set_len(valid_length as u64)?;
    Ok((file, parts))
}

pub fn append_part(mut journal: &File, part: &Part) -> io::Result<()> {
    journal.write_all((serde_json::to_string(part)? + "\n").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A part with four crash points.
    fn part(first_point: u64) -> Part {
        let points = first_point..first_point + 4;
        Part { node: NodeId(3), points, tally: Tally::default(), tested: Tested::default() }
    }

    #[test]
    fn a_reopened_journal_keeps_complete_lines_and_drops_a_torn_one() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("a.journal");
        let (journal, parts) = open_journal(&path).expect("a journal");
        assert!(parts.is_empty());
        for first_point in [0, 4, 8] {
            append_part(&journal, &part(first_point)).expect("written");
        }
        drop(journal);
        let text = fs::read_to_string(&path).expect("text");
        // Cut the last line inside its JSON, or only before its newline. Both drop the third part, and
        // appending it again restores the file.
        for torn in [&text[..text.len() - 3], &text[..text.len() - 1]] {
            fs::write(&path, torn).expect("written");
            let (reopened, parts) = open_journal(&path).expect("a journal");
            assert_eq!(parts, [part(0), part(4)]);
            append_part(&reopened, &part(8)).expect("written");
            assert_eq!(fs::read_to_string(&path).expect("text"), text);
        }
    }
}
