//! Explains a failure in which only mechanism invariants were violated. It may be a harmless change of the engine.

use groundhog_reports::Failure;
use groundhog_sim::invariants::{About, InvariantKind};

/// The label of the note.
pub const MECHANISM_ONLY: &str = "mechanism only";

/// The file below `sim/src` that holds the rule of each built-in mechanism invariant.
const RULES: &[(&str, &str)] = &[
    ("commit/cost", "protections/streams/invariants/cost.rs"),
    ("commit/release", "protections/streams/invariants/release.rs"),
    ("commit/two-batches", "protections/streams/invariants/two_batches.rs"),
    ("commit/undo-digest", "protections/streams/invariants/undo_digest.rs"),
    ("engine/resources", "world/checks/resources.rs"),
    ("guard/commit-cost", "protections/guard/invariants/commit_cost.rs"),
    ("guard/journal", "protections/guard/invariants/journal.rs"),
    ("guard/standing", "protections/guard/invariants/standing.rs"),
    ("guard/verdict", "protections/guard/invariants/reference/mod.rs"),
    ("links/framing", "protections/streams/conformance/framing.rs"),
    ("links/pipeline", "protections/streams/world/node/lane/checks.rs"),
    ("links/reassembly", "protections/streams/conformance/reassembly.rs"),
    ("links/reference-tables", "protections/streams/conformance/references/mod.rs"),
    ("links/scheduler", "protections/streams/conformance/scheduler.rs"),
    ("registry/matches-model", "protections/registry/invariants/reference.rs"),
    ("store/directory", "protections/streams/invariants/directory.rs"),
    ("store/restart", "world/checks/restarts.rs"),
    ("streams/defaults", "protections/streams/conformance/defaults.rs"),
    ("streams/fork-evidence", "protections/streams/conformance/verification/evidence.rs"),
    ("streams/lease", "protections/streams/invariants/lease.rs"),
    ("streams/mail-drain", "protections/streams/conformance/drain.rs"),
    ("streams/namespace-window", "protections/streams/conformance/namespace.rs"),
    ("streams/quota", "protections/streams/invariants/quota.rs"),
    ("streams/quota-charges", "protections/streams/invariants/quota_charges.rs"),
    ("streams/relay-inbox", "protections/streams/conformance/carrier.rs"),
    ("streams/restore", "protections/streams/invariants/restore.rs"),
    ("streams/tables", "protections/streams/invariants/tables/mod.rs"),
    ("streams/verification", "protections/streams/conformance/verification/mod.rs"),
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
        note += &format!("; the rule is in sim/src/{file}");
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
        let sim = Path::new(env!("CARGO_MANIFEST_DIR")).join("../sim/src");
        for (_, file) in RULES {
            assert!(sim.join(file).is_file(), "{file}");
        }
        let listed: BTreeSet<&str> = RULES.iter().map(|(invariant, _)| *invariant).collect();
        assert_eq!(listed, BTreeSet::from_iter(mechanism_invariants()));
    }
}
