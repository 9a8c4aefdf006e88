//! Prints failures when they are found, because a job that is killed may leave nothing but its log.

use super::{Results, State};
use crate::process::print::progress::Progress;
use crate::process::print::text;
use groundhog_reports::one_line;

impl Results<'_> {
    /// Prints a line with a repeat command for each invariant or other subject that has failed for the first time.
    pub fn announce_new_failures(&self, progress: &Progress) {
        // Scenarios are needed only for their coverage, which is not judged before the end.
        for failure in self.all_failures(/* scenarios */ &[], State::Running) {
            if failure.exit.is_failed()
                && let Some(repeat) = &failure.repeat
                && self.other_results().announced.insert(failure.what.clone())
            {
                let subject = one_line(&failure.what);
                progress
                    .suspend(|| text::err(format_args!("found        {subject}, repeat with {repeat}\n")));
            }
        }
    }
}
