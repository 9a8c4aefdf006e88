//! A log that names no senders is shared among those of the scenario. A result that depends on them says nothing
//! about the real load.

use crate::input::scenario_file::Setting;
use crate::input::targets::{self, Target};
use crate::requirements::requirement::Requirement;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::protection::limit::{Content, Driver, Filler};
use groundhog_sim::metrics::FOOTPRINT;
use groundhog_sim::plan::Scenario;
use groundhog_sim::protection::Limit;

/// Why a requirement is not judged, as a clause.
pub const OBJECTION: &str = "the log names no senders, and the result depends on them; name their column with \
    traffic.columns=sender=NAME, or set traffic.senders to their number";

/// Whether neither the log nor the user has chosen the senders of the scenario `name`. Those of a file describe the
/// file's own load. `is_set` takes the path of a key, and returns whether the command line sets it.
pub fn are_used(name: &str, scenario: &Scenario, is_set: impl Fn(&str) -> bool) -> bool {
    if scenario.log.as_ref().is_none_or(|log| log.senders.is_some()) || is_set(TRAFFIC.senders.path) {
        return false;
    }
    // A log overwrites the key, so only the scenario without it shows whether the file sets it.
    let no_log = [Setting { key: TRAFFIC.log.path.to_owned(), value: String::new() }];
    let sets_senders = |target: &Target| {
        target.as_scenario().is_some_and(|scenario| scenario.draws.contains_key(TRAFFIC.senders.path))
    };
    is_set(TRAFFIC.log.path)
        || !targets::find(name, &no_log).is_ok_and(|targets| targets.iter().all(sets_senders))
}

/// Whether other senders could miss requirements that those of `scenario` meet.
pub fn affect(scenario: &Scenario, requirements: &[Requirement]) -> bool {
    let is_affected = |limit: &Limit| {
        let counts_senders =
            limit.facts.content == Content::Senders || limit.facts.filler == Some(Filler::Senders);
        // A single sender is the worst case for a limit that applies to each.
        counts_senders
            || (limit.facts.driver >= Driver::Senders
                && scenario.distribution(&TRAFFIC.senders).bounds().1 > 1)
    };
    let has_affected_limit = scenario.protection.limits().iter().any(is_affected);
    requirements.iter().any(|requirement| has_affected_limit || requirement.metric.figure_id() == FOOTPRINT)
}
