//! Measures how often the costs are right in the built-in scenarios, where faults also shift timing and free room.

use super::{Cost, ObservedRun, list};
use crate::common::{groundhog, stdout_json};
use groundhog_sim::plan::Plan;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const CLOCK_FIELDS: [(&str, &str); 3] =
    [("clock-offset", "offset_ms"), ("clock-rate", "drift_ppm"), ("clock-wrong-at-boot", "wrong_at_boot_ms")];

/// The kind of an action that attacks or disrupts. A second runtime stays, because it also sends messages.
fn kind_of_action(action: &Value) -> Option<&'static str> {
    Some(match (action["do"].as_str()?, action["act"].as_str()) {
        ("replay", _) => "replay",
        ("flood", _) if action.get("options").is_some() => "hostile-peer",
        ("flood", _) => "flood",
        ("signalling", _) => "signal-flood",
        ("reconnect", _) => "reconnect",
        ("put-back", _) => "restored-backup",
        ("leave", _) => "departure",
        ("mail", Some("flood")) => "mail-flood",
        ("mail", Some("lose" | "lose-one")) => "lost-mail",
        _ => return None,
    })
}

fn with_only(plan: &Value, kept: &str) -> Value {
    let parsed = Plan::from_json(&plan.to_string()).unwrap();
    let mut plan = plan.clone();
    let mut kinds = parsed.faults.iter().map(|fault| match parsed.describe_fault(fault).kind {
        "process-crash" | "power-failure" => "crash",
        kind => kind,
    });
    list(&mut plan["faults"]).retain(|_| kinds.next() == Some(kept));
    list(&mut plan["actions"]).retain(|action| kind_of_action(action).is_none_or(|kind| kind == kept));
    for (_, field) in CLOCK_FIELDS.iter().filter(|(kind, _)| *kind != kept) {
        list(&mut plan["nodes"]).iter_mut().for_each(|node| node["clock"][field] = json!(0));
    }
    if kept != "crash" {
        plan["groundhog_crashes"]["triggers"] = json!([]);
    }
    plan
}

/// The scenarios of which `all` runs every seed.
pub(super) fn quick_scenarios() -> BTreeSet<String> {
    let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/catalogue")).unwrap();
    files
        .map(|file| file.unwrap().path())
        .filter(|path| !std::fs::read_to_string(path).unwrap().contains("seeds_per_thousand"))
        .map(|path| path.file_stem().unwrap().to_string_lossy().into_owned())
        .collect()
}

fn agrees(reported: Cost, real: Cost) -> bool {
    let is_close = |reported: u64, real: u64| reported.abs_diff(real) <= (real / 4).max(2);
    is_close(reported.undelivered, real.undelivered) && is_close(reported.delayed, real.delayed)
}

#[test]
#[ignore = "exhaustive: runs five seeds of most scenarios once for each kind of fault"]
fn exhaustive_costs_agree_with_the_run_without_faults() {
    let seeds =
        std::env::var("GROUNDHOG_COST_SEEDS").unwrap_or_else(|_| "9600,9601,9602,9603,9604".to_owned());
    let mut rows = Vec::new();
    for scenario in quick_scenarios() {
        for seed in seeds.split(',') {
            let plan = stdout_json(&groundhog(&["plan", &scenario, "--seed", seed]));
            let healthy_plan = with_only(&plan, "");
            let healthy = ObservedRun::new(&healthy_plan);
            for kind in ObservedRun::new(&plan).reported.into_keys() {
                let faulty_plan = with_only(&plan, kind);
                if faulty_plan == healthy_plan {
                    continue;
                }
                let faulty = ObservedRun::new(&faulty_plan);
                // Mail can be held up only while another fault turns messages into mail.
                let reported = faulty.reported_cost(&[kind, "custody-stall", "mail-taking"]);
                let real = faulty.real_cost(&healthy);
                if !agrees(reported, real) {
                    let untraced = faulty.reported.get(kind).map_or(0, |effect| effect.untraced);
                    println!(
                        "{scenario} {seed} {kind}: reported {reported:?}, real {real:?}, untraced {untraced}"
                    );
                }
                rows.push((reported.undelivered > 0, agrees(reported, real)));
            }
        }
    }
    let agreeing = rows.iter().filter(|(_, agrees)| *agrees).count();
    let losses = Vec::from_iter(rows.iter().filter(|(claims_loss, _)| *claims_loss));
    let agreeing_losses = losses.iter().filter(|(_, agrees)| *agrees).count();
    println!(
        "{agreeing} of {} rows agree, and {agreeing_losses} of the {} that claim a loss",
        rows.len(),
        losses.len()
    );
    // These guard the figures in the manual, with a point of room for changes to the scenarios.
    assert!(100 * agreeing >= 93 * rows.len());
    assert!(100 * agreeing_losses >= 91 * losses.len());
}
