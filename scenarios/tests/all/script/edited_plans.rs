//! Plans that are edited by hand.

use super::{SEND, Scripted};
use crate::common::{exit, fingerprint, stdout};
use serde_json::{Value, json};

const CRASH: &str = "do = 'power-failure', at_us = '120ms', node = 2, step = 'renamed'";
const FLOOD: &str = "do = 'flood', at_us = '50ms', node = 1, to = 2, count = 2";

/// A folder whose `plan.json` is the edited plan of a scenario.
fn edited(keys: &str, entries: &[&str], edit: impl FnOnce(&mut Value)) -> Scripted {
    let scenario = Scripted::new(keys, entries);
    let mut plan = serde_json::from_str(&scenario.plan("").to_json()).unwrap();
    edit(&mut plan);
    scenario.write("plan.json", &format!("{plan:#}"));
    scenario
}

#[test]
fn an_ignored_trigger_is_reported() {
    for (field, value, expected) in
        [("until_us", Value::Null, "give the crash an `until_us`"), ("id", json!(7), "no such fault")]
    {
        let folder = edited("", &[SEND, CRASH], |plan| plan["faults"][0][field] = value);
        folder.assert("run plan.json", exit::SUCCESS, expected);
    }
}

#[test]
fn omitted_fields_have_the_defaults_of_a_script() {
    for keys in ["", "protection = 'guard'"] {
        let folder = edited(keys, &["do = 'send', at_us = '1s', node = 0, to = 2", CRASH], |plan| {
            plan["actions"][0] = json!({"id": 0, "at_us": 1_000_000, "node": 0, "do": "send", "to": 2});
            plan["faults"][0].as_object_mut().unwrap().remove("down_us");
        });
        assert_eq!(
            fingerprint(&folder.command("run plan.json")),
            fingerprint(&folder.command("run test.toml"))
        );
    }
}

#[test]
fn a_typing_error_is_reported_at_its_line() {
    for is_seed_rounded in [false, true] {
        let folder = edited("", &[SEND, CRASH], |plan| {
            plan["groundhog_crashes"]["triggers"][0]["on"]["step"]["step"] = json!("renamde");
            if is_seed_rounded {
                plan["schedule_seed"] = json!(plan["schedule_seed"].as_f64());
            }
        });
        let line = 1 + folder.read("plan.json").lines().position(|line| line.contains("renamde")).unwrap();
        folder.assert("run plan.json", exit::ERROR, &format!("at line {line} "));
    }
}

#[test]
fn an_invalid_action_or_fault_is_reported_at_its_line() {
    for keys in ["", "protection = 'guard'"] {
        for (list, field, value) in [
            ("actions", "cuont", json!(1)),
            ("actions", "to", json!(9)),
            ("actions", "node", json!(9)),
            ("faults", "node", json!(9)),
        ] {
            let folder = edited(keys, &[SEND, SEND, CRASH, CRASH], |plan| {
                plan[list][1]["id"] = json!(77);
                plan[list][1][field] = value;
            });
            // The opening brace precedes the id, so the index of this line is the number of that one.
            let line = folder.read("plan.json").lines().position(|line| line.contains("\"id\": 77")).unwrap();
            folder.assert("run plan.json", exit::ERROR, &format!("plan.json: line {line}: "));
        }
    }
}

#[test]
fn the_output_of_a_plan_has_no_advice_about_scenario_keys() {
    let folder = edited("links.spokes = 9", &[SEND, FLOOD], |_| ());
    folder.assert("run test.toml", exit::SUCCESS, "links.spokes");
    let text = folder.assert("run plan.json", exit::SUCCESS, "the flood's count");
    assert!(!text.contains("links.spokes") && !text.contains("flood_keys"), "{text}");
}

#[test]
fn the_packets_of_a_flood_are_not_called_replayed() {
    let events = stdout(&edited("", &[FLOOD, SEND], |_| ()).command("replay plan.json --all --json"));
    assert!(events.contains("from an attacker") && !events.contains("replayed"), "{events}");
}
