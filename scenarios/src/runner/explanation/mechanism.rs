//! Explains a failure in which only mechanism invariants were violated. It may be a harmless change of the engine.

use groundhog_reports::Failure;
use groundhog_sim::invariants::{About, InvariantKind};

/// The label of the note.
pub const MECHANISM_ONLY: &str = "mechanism only";

/// The file below `sim/` that holds the rule of each built-in mechanism invariant.
const RULES: &[(&str, &str)] = &[
    ("commit/cost", "streams/src/invariants/cost.rs"),
    ("commit/release", "streams/src/invariants/release.rs"),
    ("commit/two-batches", "streams/src/invariants/two_batches.rs"),
    ("commit/undo-digest", "streams/src/invariants/undo_digest.rs"),
    ("engine/resources", "core/src/world/checks/resources.rs"),
    ("guard/commit-cost", "programs/src/guard/invariants/commit_cost.rs"),
    ("guard/journal", "programs/src/guard/invariants/journal.rs"),
    ("guard/standing", "programs/src/guard/invariants/standing.rs"),
    ("guard/verdict", "programs/src/guard/invariants/reference/mod.rs"),
    ("links/framing", "streams/src/conformance/framing.rs"),
    ("links/pipeline", "streams/src/world/node/lane/checks.rs"),
    ("links/reassembly", "streams/src/conformance/reassembly.rs"),
    ("links/reference-tables", "streams/src/conformance/references/mod.rs"),
    ("links/scheduler", "streams/src/conformance/scheduler.rs"),
    ("registry/matches-model", "programs/src/registry/invariants/reference.rs"),
    ("store/directory", "streams/src/invariants/directory.rs"),
    ("store/restart", "core/src/world/checks/restarts.rs"),
    ("streams/defaults", "streams/src/conformance/defaults.rs"),
    ("streams/fork-evidence", "streams/src/conformance/verification/evidence.rs"),
    ("streams/lease", "streams/src/invariants/lease.rs"),
    ("streams/mail-drain", "streams/src/conformance/drain.rs"),
    ("streams/namespace-window", "streams/src/conformance/namespace.rs"),
    ("streams/quota", "streams/src/invariants/quota.rs"),
    ("streams/quota-charges", "streams/src/invariants/quota_charges.rs"),
    ("streams/relay-inbox", "streams/src/conformance/carrier.rs"),
    ("streams/restore", "streams/src/invariants/restore.rs"),
    ("streams/tables", "streams/src/invariants/tables/mod.rs"),
    ("streams/verification", "streams/src/conformance/verification/mod.rs"),
];

fn mechanism_invariants() -> Vec<&'static str> {
    let is_mechanism = |about: &About| about.kind == InvariantKind::Mechanism;
    groundhog_core::protections::invariants().into_iter().filter(is_mechanism).map(|about| about.id).collect()
}

/// Whether each of `invariants` is a mechanism invariant.
pub fn are_all<'i>(invariants: impl IntoIterator<Item = &'i str>) -> bool {
    let mechanisms = mechanism_invariants();
    invariants.into_iter().all(|invariant| mechanisms.contains(&invariant))
}

/// Adds the note to the failure of a run in which all outcome invariants were checked to the end, and held.
pub fn add_note(failure: Failure) -> Failure {
    let mut note = "the engine differs from its model, but this run violated no outcome invariant".to_owned();
    if let Some((_, file)) = RULES.iter().find(|(invariant, _)| *invariant == failure.what) {
        note += &format!("; the rule is in sim/{file}");
    }
    failure.detail(MECHANISM_ONLY, note)
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::path::Path;

    #[test]
    fn every_mechanism_invariant_names_a_file_that_exists() {
        let sim = Path::new(env!("CARGO_MANIFEST_DIR")).join("../sim");
        for (_, file) in RULES {
            assert!(sim.join(file).is_file(), "{file}");
        }
        let listed: BTreeSet<&str> = RULES.iter().map(|(invariant, _)| *invariant).collect();
        assert_eq!(listed, BTreeSet::from_iter(mechanism_invariants()));
    }
}
