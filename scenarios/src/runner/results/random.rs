//! The tally of the random-settings phase within the results of a nightly run.

use super::Results;
use crate::process::print::text;
use crate::runner::random_settings::RandomTally;
use groundhog_reports::{ReportError, write_files};
use std::path::Path;

/// The file that holds the tally and every failure.
const FILE: &str = "random-settings.json";

impl Results<'_> {
    /// Calls `access` with the tally, while holding its lock.
    pub fn with_random<T>(&self, access: impl FnOnce(&mut RandomTally) -> T) -> T {
        access(&mut self.other_results().random)
    }

    /// Writes the tally, if the phase ran.
    pub(super) fn write_random_settings_tally(&self, folder: &Path) -> Result<(), ReportError> {
        let json = self.with_random(|tally| if tally.runs > 0 { Some(text::as_json(tally)) } else { None });
        if let Some(json) = json {
            write_files(folder, &[(FILE.to_owned(), json)])?;
        }
        Ok(())
    }
}
