//! The first lines of a failed nightly run: the invariant that was violated first, where, and the code that it checks.
//!
//! Most later violations of a run are consequences, and the full list of failures can fill several screens.

use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, Failure, InvariantViolations, Report};

/// The engine's file or folder that invariants check, by the start of their ids. The first match counts.
const CHECKED_CODE: &[(&str, &[&str])] = &[
    ("commit/", &["commit/", "guard/commit-cost"]),
    ("store/journal/", &["guard/journal"]),
    ("store/", &["store/", "streams/old-or-new", "streams/store-bounds", "streams/bad-records"]),
    ("reserve.rs", &["streams/lease", "streams/one-digest", "guard/new-numbers"]),
    ("guard/conduct.rs", &["guard/standing", "guard/blames-nobody"]),
    ("guard/", &["guard/"]),
    ("registry/", &["registry/"]),
    ("receipts/", &["receipts/"]),
    ("streams/lanes/", &["links/scheduler", "streams/stalled-class"]),
    ("streams/references/", &["links/reference-"]),
    ("streams/chunks/", &["links/reassembly", "streams/chunks"]),
    ("streams/node/mail.rs", &["streams/mail-drain"]),
    ("streams/node/", &["links/", "streams/relay-unchanged"]),
    ("streams/inbox/", &["streams/relay-inbox"]),
    ("streams/link_local/", &["streams/link-local", "streams/namespace-"]),
    ("streams/quota/", &["streams/quota", "streams/origin-rate"]),
    ("streams/slots/", &["streams/slots"]),
    ("streams/window.rs", &["streams/verdict"]),
    ("streams/verify.rs", &["streams/verification", "streams/authentic"]),
    ("streams/evidence.rs", &["streams/fork-evidence"]),
    ("streams/tables/restore.rs", &["streams/restore"]),
    ("streams/tables/custody.rs", &["streams/stall-ends", "streams/mail"]),
    ("streams/tables/", &["streams/tables", "streams/refusal", "streams/available", "streams/counters"]),
    ("streams/", &["streams/"]),
];

fn checked_code(invariant: &str) -> Option<String> {
    let checks = |ids: &[&str]| ids.iter().any(|start| invariant.starts_with(start));
    CHECKED_CODE.iter().find(|(_, ids)| checks(ids)).map(|(path, _)| format!("engine/src/{path}"))
}

/// `None` if no invariant was violated. Of several, it names the one that came first in the most new seeds.
pub(super) fn describe(report: &Report<'_>, bugs: &[Bug]) -> Option<Failure> {
    let mut failure = in_new_seeds(report).or_else(|| {
        let violation = report.failures.iter().find(|failure| failure.exit == Exit::Broken)?;
        let failure = Failure::new(Exit::Broken, &violation.what, "failed outside the new seeds");
        Some(Failure { repeat: violation.repeat.clone(), ..failure })
    })?;
    if let Some(path) = checked_code(&failure.what) {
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

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn every_path_exists_and_is_used() {
        let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let invariants = groundhog_sim::protection::invariants();
        let used = Vec::from_iter(invariants.iter().filter_map(|invariant| checked_code(invariant.id)));
        for (path, _) in CHECKED_CODE {
            let path = format!("engine/src/{path}");
            assert!(repository.join(&path).exists() && used.contains(&path), "{path}");
        }
    }
}
