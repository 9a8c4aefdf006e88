//! Ends a campaign before its first seed if an HTTP service refuses a request that meets no fault.

use super::Campaign;
use super::monitor::Monitor;
use super::tally::Tally;
use crate::input::targets::Source;
use crate::process::print::text;
use crate::runner::simulate::run_options;
use groundhog_exec::{RefusedContact, try_first_contact};
use groundhog_reports::{Exit, Failure};
use std::sync::Mutex;

impl Campaign {
    /// Records a refusal as the failure of `seed` in the first target.
    pub fn make_first_contact(&self, seed: u64, tally: &Mutex<Tally>, monitor: &Monitor) {
        let target = &self.targets[0];
        // A stored plan must run as it is.
        if !target.protection().is_external() || matches!(target.source, Source::Plan(_)) {
            return;
        }
        let plan = target.plan(seed, &self.bugs);
        let run = || try_first_contact(&plan, run_options(&self.run_settings, None));
        let failure = match monitor.track_run(0, 0, seed, run) {
            Ok(None) => return,
            Ok(Some(RefusedContact { invariant: None, status, output, .. })) => {
                let output = output.join("\n  | ");
                return text::err(format_args!(
                    "warning: a first request without any fault got {status}\n  | {output}\n"
                ));
            }
            Ok(Some(RefusedContact { invariant: Some(invariant), status, output, .. })) => {
                let description = format!(
                    "no request was accepted: the first got {status} without any fault, so check that the request \
                     file has what the service expects"
                );
                Failure::new(Exit::Broken, invariant, description).detail(Failure::STDERR, output.join("\n"))
            }
            Err(error) => self.run_failure(0, &plan, &error),
        };
        tally.lock().expect("the tally's holders do not panic").by_target[0].fail(seed, failure);
    }
}
