//! The first lines of a failed nightly run: the invariant that was violated first, where, and the code that it checks.
//!
//! Most later violations of a run are consequences, and the full list of failures can fill several screens.

use crate::runner::explanation::sources;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, Failure, InvariantViolations, Report};

/// `None` if no invariant was violated. Of several, it names the one that came first in the most new seeds.
pub(super) fn describe(report: &Report<'_>, bugs: &[Bug]) -> Option<Failure> {
    let mut failure = in_new_seeds(report).or_else(|| {
        let violation = report.failures.iter().find(|failure| failure.exit == Exit::Broken)?;
        let failure = Failure::new(Exit::Broken, &violation.what, "failed outside the new seeds");
        Some(Failure { repeat: violation.repeat.clone(), ..failure })
    })?;
    if let Some(path) = sources::most_likely(&failure.what) {
        failure = failure.detail("look in", path);
    }
    // Otherwise a test of the alerts would look like a regression.
    if !bugs.is_empty() {
        let ids = Vec::from_iter(bugs.iter().map(|bug| bug.id()));
        failure = failure.detail("injected bugs", ids.join(", "));
    }
    Some(failure)
}

fn in_new_seeds(report: &Report<'_>) -> Option<Failure> {
    let all_totals = report.scenarios.iter().map(|scenario| &scenario.totals);
    let causes = all_totals.flat_map(|totals| totals.causes.iter().map(move |cause| (totals, cause)));
    let seeds_of = |invariant: &str| -> u64 {
        causes.clone().filter(|(_, (first, _))| **first == invariant).map(|(_, (_, cause))| cause.seeds).sum()
    };
    let (totals, (invariant, cause)) = causes.clone().max_by_key(|(_, (first, _))| seeds_of(first))?;
    let InvariantViolations { first_seed, first, .. } = cause.broken.get(invariant)?;
    let place = format!("was violated first, in seed {first_seed} of {}: {}", totals.scenario, first.saw);
    Some(Failure::new(Exit::Broken, *invariant, place))
}
