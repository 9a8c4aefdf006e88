//! The optional rules for drain passes and for the end of a run, which a plan's JSON holds in `groundhog_ending`.

use super::check::ensure;
use super::keys::TIME;
use super::{Draft, Plan, PlanError, is_default};
use serde::{Deserialize, Serialize};

/// Each rule is off by default, so a plan of an earlier release keeps its timing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Ending {
    /// A node leaves out drain passes while its mail does not change.
    pub skips_idle_passes: bool,
    /// A node's first drain pass comes when it has booted, instead of one period later.
    #[serde(skip_serializing_if = "is_default")]
    pub fetches_at_boot: bool,
    /// The run does not end while a send, a retry or a handler is due.
    pub(crate) awaits_work: bool,
    /// A second run measures the recoveries that the workload does not show.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) probes_recovery: bool,
    /// A requirement needs the result of that run, so only the limit on polls may stop it.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) needs_probes: bool,
    /// The run goes on to check `recovery/rest`.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) checks_rest: bool,
}

impl Ending {
    pub(super) fn sample(draft: &Draft) -> Self {
        Self {
            skips_idle_passes: true,
            fetches_at_boot: draft.scenario.protection.has_mail(&draft.scenario),
            awaits_work: true,
            // A second run of real processes could make a passing program exceed the watchdog's limit.
            probes_recovery: !draft.script.source.is_empty() && !draft.scenario.protection.is_external(),
            needs_probes: false,
            checks_rest: draft.roll::<u8>(&TIME.rest, &mut draft.dice(TIME.rest.path, 0)) == 1,
        }
    }
}

impl Plan {
    /// Chooses whether recoveries are measured with probes, or reported as lower bounds. The events stay the same.
    pub fn set_probes_recovery(&mut self, probes_recovery: bool) {
        self.ending.probes_recovery = probes_recovery;
        self.ending.needs_probes = probes_recovery;
    }

    pub(super) fn check_ending(&self) -> Result<(), PlanError> {
        let problem = "only the tables of a built-in protection can be checked for expired entries";
        ensure(!self.ending.checks_rest || self.protection.can_check_rest(), TIME.rest.path, problem)
    }
}
