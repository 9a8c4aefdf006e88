//! `recovery/rest` checks what the faults have left behind.

use super::{SEND, Scripted};
use crate::common::exit;
use groundhog_sim::cases::{CHECKED, SKIPPED};
use groundhog_sim::figures::Shape;
use groundhog_sim::run::{RunOptions, run};

#[test]
fn every_node_of_every_protection_is_visited_without_changing_a_metric() {
    for protection in ["streams", "guard", "registry", "receipts"] {
        let scenario = Scripted::new(&format!("protection = '{protection}'"), &[SEND]);
        let [mut plain, mut rested] = ["", "--set time.rest=1"]
            .map(|options| run(&scenario.plan(options), RunOptions::default()).unwrap());
        let Shape::Counts(cases) = &rested.figures[CHECKED].shape else { panic!("cases are counts") };
        assert_eq!(cases["recovery/rest"], 4, "{protection}");
        assert_eq!(rested.violations, []);
        for outcome in [&mut plain, &mut rested] {
            outcome.figures.retain(|id, _| ![CHECKED, SKIPPED].contains(id));
        }
        assert_eq!(plain.figures, rested.figures);
    }
}

#[test]
fn what_never_expires_is_found_only_at_rest() {
    let full_registry = "protection = 'registry'\nregistry.max_entries = 10";
    for (keys, bug, problem) in [
        ("", "never-retired", "served a new sender, but still held 1 spent stream and 1 spent record"),
        (full_registry, "never-makes-room", "refused a new sender as full, and still held 10 expired ids"),
    ] {
        let scenario = Scripted::new(keys, &[SEND]);
        let line = format!("run test.toml --no-shrink --bug {bug}");
        scenario.assert(&line, exit::SUCCESS, "PASSED");
        scenario.assert(&format!("{line} --set time.rest=1"), exit::FAILED, problem);
    }
}

#[test]
fn a_leak_is_still_found_behind_slow_handlers() {
    let scenario = Scripted::with_text("");
    scenario.write("case.json", include_str!("../../../corpus/rest-behind-slow-handlers.json"));
    scenario.assert("corpus run rest-behind-slow-handlers", exit::SUCCESS, "PASSED");
    scenario.assert("run case.json --bug wait-kept-after-timeout", exit::FAILED, "still held 1 expired wait");
}
