//! Plans in which the cost of a fault is exact: node 0 sends node 1 a message every 50 ms, and each takes about 2 ms.

use super::{Cost, ObservedRun, list};
use serde_json::{Value, json};

/// Faults begin and end between two messages.
const EARLY_US: u64 = 725_000;
const LATE_US: u64 = 1_225_000;
const LASTS_US: u64 = 200_000;

fn healthy_plan(text: &str) -> Value {
    let mut plan: Value = serde_json::from_str(text).unwrap();
    let mut send = plan["actions"][1].clone();
    send["at_us"] = json!(100_000);
    send["count"] = json!(32);
    send["every_us"] = json!(50_000);
    plan["actions"] = json!([send]);
    plan["quiesce_us"] = json!(2_000_000);
    plan["end_us"] = json!(3_000_000);
    plan["config"]["clock_tolerance_ms"] = json!(100_000_000);
    plan
}

fn streams() -> Value {
    healthy_plan(include_str!("../../../plans/new-record.json"))
}

fn guard() -> Value {
    healthy_plan(include_str!("../../../plans/guard-files.json"))
}

fn with_fault(plan: &Value, fault: &Value, at_us: u64) -> Value {
    let mut plan = plan.clone();
    let mut fault = fault.clone();
    fault["id"] = json!(list(&mut plan["faults"]).len());
    fault["at"] = json!({"time_us": at_us});
    let has_end =
        fault["kind"] != "crash" && (fault["kind"] != "store" || fault["act"].get("lower-budget").is_some());
    fault["until_us"] = json!(has_end.then_some(at_us + LASTS_US));
    list(&mut plan["faults"]).push(fault);
    plan
}

fn link(fault: Value) -> Value {
    json!({"kind": "link", "from": 0, "to": 1, "one_way": true, "fault": fault})
}

fn disk(fault: Value) -> Value {
    json!({"kind": "disk", "node": 1, "fault": fault, "operations": [], "skip": 0, "count": 0})
}

fn clock(node: u16, fault: Value) -> Value {
    json!({"kind": "clock", "node": node, "fault": fault})
}

fn power_failure(down_us: u64) -> Value {
    json!({"kind": "crash", "node": 1, "death": "power", "down_us": down_us})
}

/// The faults that leave nothing behind, each with its kind and whether it has a cost.
fn passing_faults(plan: &Value) -> Vec<(&'static str, Value, bool)> {
    let is_streams = plan["protection"] == "streams";
    let channel = if is_streams { 2 } else { 0 };
    let mut faults = vec![
        ("crash", power_failure(LASTS_US), true),
        ("partition", link(json!("partition")), true),
        ("dropped-connection", link(json!("drop-connection")), true),
        ("link-loss", link(json!({"loss": {"per_mille": 1000}})), true),
        ("duplicates", link(json!({"duplicate": {"per_mille": 1000}})), false),
        ("delay", link(json!({"delay": {"us": 20_000}})), true),
        ("low-bandwidth", link(json!({"bandwidth": {"bytes_per_s": 5_000}})), true),
        ("stalled-channel", link(json!({"stall-channel": {"channel": channel}})), true),
        ("stalled-receiver", link(json!({"stall-receiver": {"channel": channel}})), true),
        ("disk-error", disk(json!("error")), true),
        ("no-space", disk(json!("no-space")), true),
        ("failed-flush", disk(json!("failed-flush")), true),
        ("failed-directory-flush", disk(json!({"failed-directory-flush": {"read_only": false}})), true),
        ("write-back", disk(json!("write-back")), false),
        ("slow-disk", disk(json!({"slow": {"factor": 12}})), true),
        ("stuck-disk", disk(json!({"stuck": {"fails": false}})), true),
        ("slow-processor", json!({"kind": "slow-processor", "node": 1, "factor": 150}), true),
        ("machine-paused", clock(1, json!("pause")), true),
        ("clock-step", clock(1, json!({"step": {"by_ms": 100}})), false),
    ];
    if is_streams {
        faults.push(("stalled-handler", json!({"kind": "stall-handler", "node": 1, "class": "e2e"}), true));
        faults.push(("shutdown", json!({"kind": "shutdown", "node": 1, "stopped_us": LASTS_US}), true));
    }
    faults
}

#[test]
#[ignore = "slow"]
fn each_kind_has_its_own_cost_alone_after_another_and_during_another() {
    let mut problems = Vec::new();
    for plan in [streams(), guard()] {
        let healthy = ObservedRun::new(&plan);
        let mut check = |case: String, reported: Cost, real: Cost| {
            if reported != real {
                problems.push(format!("{} {case}: reported {reported:?}, real {real:?}", plan["protection"]));
            }
        };
        let mut earlier: Vec<(&str, Value, Cost)> = Vec::new();
        for (kind, fault, has_cost) in passing_faults(&plan) {
            let faulty = with_fault(&plan, &fault, EARLY_US);
            let alone = ObservedRun::new(&faulty);
            let cost = alone.real_cost(&healthy);
            assert_eq!(cost != Cost::default(), has_cost, "{kind}");
            check(kind.to_owned(), alone.reported_cost(&[kind]), cost);
            for (other, other_fault, other_cost) in &earlier {
                let in_turn = ObservedRun::new(&with_fault(&faulty, other_fault, LATE_US));
                let at_once = ObservedRun::new(&with_fault(&faulty, other_fault, EARLY_US));
                check(
                    format!("{kind} and {other}"),
                    at_once.reported_cost(&[kind, other]),
                    at_once.real_cost(&healthy),
                );
                for (one, cost) in [(kind, cost), (other, *other_cost)] {
                    check(format!("{one} of {kind}, then {other}"), in_turn.reported_cost(&[one]), cost);
                    // A fault that loses nothing by itself loses nothing beside another.
                    let reported = at_once.reported_cost(&[one]);
                    if cost.undelivered == 0 {
                        let delayed = if cost.delayed == 0 { 0 } else { reported.delayed };
                        check(
                            format!("{one} of {kind} and {other}"),
                            reported,
                            Cost { undelivered: 0, delayed },
                        );
                    }
                }
            }
            earlier.push((kind, fault, cost));
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// Asserts that the messages which `faulty` loses beyond `without` count under `kind`, and returns their number.
fn assert_losses(kind: &str, faulty: &Value, without: &Value) -> u64 {
    let run = ObservedRun::new(faulty);
    let lost = run.real_cost(&ObservedRun::new(without)).undelivered;
    assert_eq!(
        run.reported[kind].undelivered(),
        lost,
        "{kind} in {}: {:?}",
        faulty["protection"],
        run.reported
    );
    lost
}

#[test]
fn a_timestamp_fails_because_of_the_clock_that_is_most_wrong() {
    let mut plan = streams();
    plan["config"]["transaction_lifetime_ms"] = json!(30);
    for mut plan in [plan, guard()] {
        plan["nodes"][1]["clock"]["offset_ms"] = json!(1);
        let plan = with_fault(&plan, &power_failure(1_000), EARLY_US + 1_000);
        let mut faults = vec![
            ("clock-step", clock(0, json!({"step": {"by_ms": 3_600_000}}))),
            ("clock-step", clock(0, json!({"step": {"by_ms": -3_600_000}}))),
            ("clock-behind-at-boot", clock(1, json!({"behind-at-boot": {"by_ms": 3_600_000}}))),
        ];
        let mut fields = vec![
            ("clock-offset", "offset_ms", -3_600_000),
            ("clock-wrong-at-boot", "wrong_at_boot_ms", 3_600_000),
        ];
        if plan["protection"] == "streams" {
            faults.push(("clock-frozen", clock(0, json!("freeze"))));
            faults.push(("clock-drift", clock(1, json!({"drift": {"ppm": 400_000}}))));
            fields.push(("clock-rate", "drift_ppm", -100_000));
        }
        for (kind, fault) in faults {
            assert!(assert_losses(kind, &with_fault(&plan, &fault, EARLY_US), &plan) > 0, "{kind}");
        }
        for (kind, field, value) in fields {
            let mut faulty = plan.clone();
            faulty["nodes"][0]["clock"][field] = json!(value);
            faulty["nodes"][0]["clock"]["corrected_after_us"] = json!(EARLY_US);
            assert!(assert_losses(kind, &faulty, &plan) > 0, "{kind}");
        }
    }
}

#[test]
fn a_clock_is_not_blamed_for_what_expires_anyway() {
    let mut plan = streams();
    plan["config"]["delegation_lifetime_ms"] = json!(61_025);
    let stepped = with_fault(&plan, &clock(1, json!({"step": {"by_ms": 100}})), EARLY_US);
    assert_eq!(assert_losses("clock-step", &stepped, &plan), 2);
}

#[test]
fn damage_is_blamed_for_the_refusals_after_the_restart_that_reveals_it() {
    for plan in [streams(), guard()] {
        let plan = with_fault(&plan, &power_failure(1_000), EARLY_US + LASTS_US - 1_000);
        let kinds = ["lying-flush", "bad-sector", "flipped-bit", "misdirected-write"];
        let lost =
            kinds.map(|kind| assert_losses(kind, &with_fault(&plan, &disk(json!(kind)), EARLY_US), &plan));
        assert_ne!(lost, [0; 4]);
    }
    let plan = with_fault(&streams(), &disk(json!({"slow": {"factor": 2}})), LATE_US);
    for (node, table) in [(0, "sender"), (1, "receiver")] {
        let of = json!({"origin": 0, "destination": 1, "class": "e2e", "table": table});
        let other = json!({"origin": 0, "destination": 1, "class": "control", "table": table});
        for (kind, act) in [
            ("record-removed", json!({"remove-record": {"of": of}})),
            ("marker-removed", json!({"remove-marker": {"of": of}})),
            ("record-renamed", json!({"rename": {"of": of, "to": other}})),
            ("record-in-upper-case", json!({"upper-case": {"of": of}})),
            ("records-swapped", json!({"swap": {"of": of, "with": other}})),
            ("record-truncated", json!({"truncate": {"of": of, "to_bytes": 9}})),
            ("record-bit-flipped", json!({"flip-bit": {"of": of, "bit": 300}})),
            ("record-unreadable", json!({"unreadable": {"of": of, "sector": 0}})),
            ("stream-cleared", json!({"clear": {"of": of}})),
            ("store-removed", json!("remove-store")),
            ("shared-snapshot", json!("shared-snapshot")),
            ("budget-lowered", json!({"lower-budget": {"to_bytes": 10}})),
        ] {
            let fault = json!({"kind": "store", "node": node, "act": act, "stopped_us": 50_000});
            assert!(assert_losses(kind, &with_fault(&plan, &fault, EARLY_US), &plan) > 0, "{kind}");
        }
    }
}

#[test]
fn attacks_and_actions_have_their_own_costs() {
    let mut plan = streams();
    plan["config"]["stream_capacity"] = json!(2);
    for (kind, at_us, mut action) in [
        (
            "flood",
            50_000,
            json!({"do": "flood", "to": 1, "via": null, "class": "e2e", "keys": 0, "count": 2, "every_us": 10, "bytes": 8}),
        ),
        ("signal-flood", 50_000, json!({"do": "signalling", "keys": 0, "count": 2, "every_us": 10})),
        ("reconnect", EARLY_US, json!({"do": "reconnect", "peer": 1, "after_us": LASTS_US})),
        ("restored-backup", EARLY_US, json!({"do": "put-back", "taken_us": 50_000, "down_us": LASTS_US})),
    ] {
        action["id"] = json!(0);
        action["node"] = json!(u16::from(kind == "signal-flood"));
        action["at_us"] = json!(at_us);
        let mut faulty = plan.clone();
        list(&mut faulty["actions"]).insert(0, action);
        assert!(assert_losses(kind, &faulty, &plan) > 0, "{kind}");
    }
}

#[test]
fn a_flood_is_not_blamed_for_a_limit_that_its_streams_do_not_use() {
    let mut plan = streams();
    plan["config"]["slots"] = json!({"slots": 5, "floor": 0, "pool": 0, "inbox": 768, "self_share": 2});
    let signals = json!({"id": 0, "node": 1, "at_us": 50_000, "do": "signalling", "keys": 0, "count": 2, "every_us": 10});
    list(&mut plan["actions"]).insert(0, signals);
    let run = ObservedRun::new(&plan);
    assert!(run.arrivals.is_empty());
    assert_eq!(run.reported_cost(&["signal-flood"]).undelivered, 0);
}

#[test]
fn a_one_way_fault_meets_no_message_of_the_other_direction() {
    let fault = json!({"kind": "link", "from": 1, "to": 0, "one_way": true, "fault": "partition"});
    assert_eq!(ObservedRun::new(&with_fault(&guard(), &fault, EARLY_US)).reported["partition"].met, 0);
}

#[test]
fn a_stall_delays_the_messages_that_queue_behind_it() {
    let mut plan = streams();
    plan["actions"][0]["count"] = json!(1_000);
    plan["actions"][0]["every_us"] = json!(1_000);
    let run = ObservedRun::new(&with_fault(&plan, &link(json!({"stall-channel": {"channel": 2}})), EARLY_US));
    let real = run.real_cost(&ObservedRun::new(&plan)).delayed;
    let reported = run.reported["stalled-channel"].delayed;
    // 200 messages are due during the stall. The last of the backlog are close to the threshold for being late.
    assert!(real > 220 && reported.abs_diff(real) <= 5, "reported {reported}, real {real}");
}
