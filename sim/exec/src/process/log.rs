//! Picks the lines that may report an act out of a service's output, so that the rest need not be kept.

use crate::command::ExternalProgram;
use crate::command::request_file::Acted;
use crate::system::pipe::Lines;

/// The limit on the lines that are kept from one turn, and on a line that has not ended.
pub const MAX_KEPT_BYTES: usize = 16 << 20;

/// This much is kept of a line that exceeds the limit, because a report of an act may have begun at its end.
const OVERLAP_BYTES: usize = 64 << 10;

#[derive(Default)]
pub struct LogFilter {
    unfinished: Lines,
}

impl LogFilter {
    /// Takes more output, and adds the lines that match `acted.log` to `kept`.
    pub fn add(&mut self, bytes: &[u8], kept: &mut Lines) {
        let Some(Acted::Log(pattern)) = ExternalProgram::http().map(|file| &file.acted) else { return };
        let matches = |line: &[u8]| pattern.ids_in(&String::from_utf8_lossy(line)).next().is_some();
        self.unfinished.extend(bytes);
        while let Some(line) = self.unfinished.next_line() {
            if matches(line) {
                kept.extend(line);
                kept.extend(b"\n");
            }
        }
        if self.unfinished.pending().len() > MAX_KEPT_BYTES {
            // A match makes `kept` exceed the limit, which ends the run.
            if matches(self.unfinished.pending()) {
                kept.extend(self.unfinished.pending());
            }
            self.unfinished.keep_last(OVERLAP_BYTES);
        }
    }
}
