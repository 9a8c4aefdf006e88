//! Names the parts of the engine that keep each invariant of a built-in protection.

use groundhog_sim::plan::Plan;
use std::collections::BTreeMap;
use std::sync::LazyLock;

const ENGINE: &str = "engine/src";
const MAX_PATHS: usize = 3;

static BY_INVARIANT: LazyLock<BTreeMap<String, Vec<String>>> =
    LazyLock::new(|| toml::from_str(include_str!("sources.toml")).expect("a test reads this file"));

/// The paths for the run's first violation, which is usually nearer to the bug, and then for the reported one.
pub(super) fn to_read(plan: &Plan, first_violated: &str, reported: &str) -> Vec<String> {
    // Only the built-in protections can be checked at rest.
    if !plan.protection.can_check_rest() {
        return Vec::new();
    }
    let mut paths = Vec::new();
    for path in [first_violated, reported].into_iter().filter_map(|id| BY_INVARIANT.get(id)).flatten() {
        let path = format!("{ENGINE}/{}", path.replace("PROTECTION", plan.protection.id()));
        if !paths.contains(&path) && paths.len() < MAX_PATHS {
            paths.push(path);
        }
    }
    paths
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::path::Path;

    #[test]
    fn every_invariant_of_a_built_in_protection_names_sources_that_exist() {
        let engine = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(ENGINE);
        let mut ids = BTreeSet::new();
        for protection in groundhog_sim::protection::all().iter().filter(|known| known.can_check_rest()) {
            for invariant in protection.vocabulary().all_invariants() {
                ids.insert(invariant.id);
                for path in BY_INVARIANT.get(invariant.id).into_iter().flatten() {
                    assert!(engine.join(path.replace("PROTECTION", protection.id())).exists(), "{path}");
                }
            }
        }
        assert_eq!(ids, BY_INVARIANT.keys().map(String::as_str).collect());
    }
}
