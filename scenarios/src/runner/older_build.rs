//! The plans that an older build accepts, and the keys under which it prints an outcome.

use crate::runner::deliveries::{Delivery, Times};
use groundhog_core::metrics::capacity::RECOVERY;
use groundhog_core::metrics::effects::summary::EFFECT_PREFIX;
use groundhog_sim::metrics::{MAIL_TAKING, REFUSED_MESSAGES};
use groundhog_sim::plan::Plan;
use std::collections::BTreeMap;

/// The columns of a fault's effect that count undelivered messages.
const UNDELIVERED_COLUMNS: [&str; 4] = ["refused", "lost", "unsent", "waiting"];

impl Delivery {
    /// Reads `Outcome::values`, which is all that an older build prints.
    pub fn read(values: &BTreeMap<String, String>) -> Option<Self> {
        let number = |key: &str| values.get(key)?.parse::<u64>().ok();
        let refusal_prefix = format!("figure {REFUSED_MESSAGES} counts ");
        let effect_prefix = format!("figure {EFFECT_PREFIX}");
        let mut reasons = BTreeMap::new();
        let mut faults = BTreeMap::new();
        let mut untaken = 0;
        for (key, value) in values {
            if let Some(reason) = key.strip_prefix("lost by ").or(key.strip_prefix(&refusal_prefix)) {
                // Some reasons are also causes of loss.
                let messages = reasons.entry(reason.to_owned()).or_default();
                *messages = number(key)?.max(*messages);
            } else if let Some(path) = key.strip_prefix(&effect_prefix)
                && let Some((kind, column)) = path.split_once(" table columns ")
                && UNDELIVERED_COLUMNS.contains(&value.as_str())
            {
                let cell = format!("{effect_prefix}{kind} table rows 0 {column}");
                *faults.entry(kind.to_owned()).or_default() += number(&cell)?;
                if kind == MAIL_TAKING && value == "waiting" {
                    untaken = number(&cell)?;
                }
            }
        }
        let offered = number("messages intended")?;
        Some(Self {
            offered,
            delivered: number("messages dispatched")?,
            untaken,
            reasons,
            faults,
            times: Times::read(values),
        })
    }
}

impl Times {
    pub fn read(values: &BTreeMap<String, String>) -> Self {
        let number = |key: String| values.get(&key)?.parse::<u64>().ok();
        let mut times = BTreeMap::new();
        let mut add =
            |name, time, samples| times.extend(number(time).zip(number(samples)).map(|time| (name, time)));
        let restarts = format!("figure {RECOVERY} table rows 0");
        add("time until ready".to_owned(), format!("{restarts} 1 ns"), format!("{restarts} 0"));
        for key in values.keys() {
            let class = key
                .strip_prefix("figure latency latency ")
                .and_then(|key| key.strip_suffix(" from_intended samples"));
            let Some(class) = class else { continue };
            for label in ["p50", "p90", "p99", "max"] {
                add(
                    format!("{label} latency of {class}"),
                    key.replace("samples", &format!("{label}_ns")),
                    key.clone(),
                );
            }
        }
        Self(times)
    }
}

/// The closest plan for the build that has printed `version`, if that would reject `plan`.
pub fn plan_for_version(plan: &Plan, version: &str) -> Option<Plan> {
    const LAST_WITHOUT_CREATION_MARKER: u64 = 13;
    const LAST_WITHOUT_RETENTION: u64 = 14;
    let patch: u64 = version.split_whitespace().find_map(|word| word.strip_prefix("0.1."))?.parse().ok()?;
    let mut adapted = plan.clone();
    if patch <= LAST_WITHOUT_RETENTION {
        adapted = without_retention(&adapted).unwrap_or(adapted);
        adapted.flows.clear();
        // The names of groups change nothing in a run, unless those have their own machines.
        if adapted.group_machines.is_empty() {
            adapted.nodes.iter_mut().for_each(|node| node.role = None);
        }
    }
    if patch <= LAST_WITHOUT_CREATION_MARKER {
        adapted = adapted.without_creation_marker().unwrap_or(adapted);
    }
    (adapted != *plan).then_some(adapted)
}

fn without_retention(plan: &Plan) -> Option<Plan> {
    let mut json = serde_json::to_value(plan).ok()?;
    json["config"].as_object_mut()?.shift_remove("retention_ms")?;
    Plan::from_json(&json.to_string()).ok()
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;
    use serde_json::Value;
    use std::collections::BTreeSet;

    fn crash_rules(plan: &Plan) -> BTreeSet<String> {
        let plan: Value = serde_json::to_value(plan).unwrap();
        plan["groundhog_crashes"].as_object().unwrap().keys().cloned().collect()
    }

    #[test]
    fn the_last_release_gets_only_the_crash_rules_that_it_knows() {
        let known = [
            "sector_versions",
            "page_prefixes",
            "fsync_needs_change",
            "waits_for_restart",
            "recent_replays",
            "journal_fence",
            "store_note",
            "triggers",
        ];
        let is_known = |rule: &String| known.contains(&rule.as_str());
        let plan = crate::input::targets::find("starter", &[]).unwrap().remove(0).plan(0, &[]);
        assert!(!crash_rules(&plan).iter().all(is_known));
        let adapted = plan_for_version(&plan, "groundhog 0.1.13 (madsim executor)").unwrap();
        assert!(crash_rules(&adapted).iter().all(is_known));
        let for_last_release = plan_for_version(&plan, "groundhog 0.1.14 (madsim executor)").unwrap();
        assert!(
            plan.to_json().contains("retention_ms") && !for_last_release.to_json().contains("retention_ms")
        );
        assert!(plan_for_version(&plan, "groundhog 0.1.15 (madsim executor)").is_none());
    }
}
