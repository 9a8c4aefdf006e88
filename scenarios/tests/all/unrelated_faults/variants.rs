//! Adds unrelated nodes, traffic and faults to a plan.

use groundhog_core::plan::fault::{Fault, When};
use groundhog_core::plan::hardware::{ClockPlan, NodePlan};
use groundhog_sim::plan::{Action, Entry, Plan};
use groundhog_sim::units::{FaultId, Life, NodeId};
use serde_json::{Value, json};

/// A case is postponed by this much to make room for the unrelated faults. A whole minute keeps periodic work
/// in phase.
const PRELUDE_US: u64 = 60_000_000;

/// Each unrelated fault has a slot of this length to itself, and lasts for half of it.
const SLOT_US: u64 = 1_000_000;

pub(super) fn is_streams(plan: &Plan) -> bool {
    plan.protection.id() == "streams"
}

/// Faults at `node` that affect nothing but its current work for `sender`.
fn local_faults(plan: &Plan, node: u16, sender: u16) -> Vec<Value> {
    let disk = [
        json!({ "slow": { "factor": 3 } }),
        json!({ "stuck": { "fails": false } }),
        json!("bad-sector"),
        json!("flipped-bit"),
        json!("misdirected-write"),
        json!("lying-flush"),
        json!("error"),
        json!("no-space"),
        json!("failed-flush"),
        json!({ "failed-directory-flush": { "read_only": false } }),
        json!({ "stuck": { "fails": true } }),
    ];
    let link = [
        json!({ "loss": { "per_mille": 1_000 } }),
        json!({ "duplicate": { "per_mille": 1_000 } }),
        json!({ "delay": { "us": 1_000 } }),
        json!({ "bandwidth": { "bytes_per_s": 100_000 } }),
        json!({ "stall-channel": { "channel": 0 } }),
        json!({ "stall-receiver": { "channel": 0 } }),
        json!("partition"),
        json!("drop-connection"),
    ];
    // Each pair cancels out, so that the clock is correct again when the case begins.
    let clock = [
        json!({ "step": { "by_ms": 100 } }),
        json!({ "step": { "by_ms": -100 } }),
        json!({ "drift": { "ppm": 50_000 } }),
        json!({ "drift": { "ppm": -50_000 } }),
        json!("freeze"),
        json!("pause"),
    ];
    let mut faults = vec![json!({ "kind": "slow-processor", "node": node, "factor": 3 })];
    faults.extend(disk.map(|fault| disk_fault(node, &fault)));
    faults.extend(clock.map(|fault| json!({ "kind": "clock", "node": node, "fault": fault })));
    faults.extend(link.map(
        |fault| json!({ "kind": "link", "from": sender, "to": node, "one_way": false, "fault": fault }),
    ));
    if is_streams(plan) {
        // An operator damages or removes the record of the sender's stream.
        let stream =
            json!({ "origin": sender, "destination": node, "class": "control", "table": "receiver" });
        let acts = [
            json!({ "remove-marker": { "of": stream } }),
            json!({ "without-charge": { "of": stream } }),
            json!({ "flip-bit": { "of": stream, "bit": 9 } }),
            json!({ "truncate": { "of": stream, "to_bytes": 3 } }),
            json!({ "unreadable": { "of": stream, "sector": 0 } }),
            json!({ "remove-record": { "of": stream } }),
            json!({ "clear": { "of": stream } }),
        ];
        faults.extend(acts.map(|act| operator_act(node, &act)));
    }
    faults
}

/// The [`local_faults`], and the faults that affect all of `node`.
fn all_faults(plan: &Plan, node: u16, sender: u16) -> Vec<Value> {
    let mut faults = local_faults(plan, node, sender);
    // A write-back makes any pending change durable, including one that a bug has left unflushed.
    faults.push(disk_fault(node, &json!("write-back")));
    faults.push(json!({ "kind": "clock", "node": node, "fault": { "behind-at-boot": { "by_ms": 100 } } }));
    faults.push(disk_fault(node, &json!({ "failed-directory-flush": { "read_only": true } })));
    faults.extend(
        ["process", "power"]
            .map(|crash_kind| json!({ "kind": "crash", "node": node, "death": crash_kind, "down_us": 0 })),
    );
    if is_streams(plan) {
        let acts =
            [json!("shared-snapshot"), json!({ "lower-budget": { "to_bytes": 1 } }), json!("remove-store")];
        faults.extend(acts.map(|act| operator_act(node, &act)));
    }
    faults
}

/// A disk fault that strikes the next operation at `node` that it applies to.
fn disk_fault(node: u16, fault: &Value) -> Value {
    json!({ "kind": "disk", "node": node, "fault": fault, "operations": [], "skip": 0, "count": 1 })
}

/// A change that an operator makes to the store of `node`.
fn operator_act(node: u16, act: &Value) -> Value {
    json!({ "kind": "store", "node": node, "act": act, "stopped_us": 0 })
}

/// Appends a fault with the next free id. `kind` is a `FaultKind` as JSON.
fn add_fault(plan: &mut Plan, at: When, until_us: Option<u64>, kind: Value) {
    let id = FaultId(plan.faults.last().map_or(0, |last| last.id.0 + 1));
    plan.faults.push(Fault::new(id, at, serde_json::from_value(kind).expect("a fault"), until_us));
}

/// Appends an action of `node` with the next free id.
fn add_action(plan: &mut Plan, at_us: u64, node: u16, mut action: Value) {
    action["id"] = plan.actions.last().map_or(0, |last| last.id.0 + 1).into();
    action["at_us"] = at_us.into();
    action["node"] = node.into();
    plan.actions.push(serde_json::from_value(action).expect("an action"));
}

/// Arms every disk fault for the whole run but lets all operations pass, and gives other faults an
/// unreachable trigger.
pub(super) fn with_faults_that_never_strike(plan: &Plan) -> Plan {
    let mut armed = plan.clone();
    for (node, sender) in plan.links.iter().flat_map(|link| [(link.a, link.b), (link.b, link.a)]) {
        for mut fault in all_faults(plan, node.0, sender.0) {
            // No node ever reaches this boot number.
            let mut at = When::Poll { node, life: Life(1_000_000), poll: 0 };
            if fault["kind"] == "disk" {
                fault["skip"] = u32::MAX.into();
                at = When::Time { us: 0 };
            }
            add_fault(&mut armed, at, None, fault);
        }
    }
    armed
}

/// The plan with all of its times moved later by [`PRELUDE_US`].
fn postponed(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    plan.quiesce_us += PRELUDE_US;
    plan.end_us += PRELUDE_US;
    for Action { at_us, act, .. } in &mut plan.actions {
        *at_us += PRELUDE_US;
        let mut fields = act.fields();
        // An action that restores a backup also has the time at which the backup is taken.
        if let Some(taken_us) = fields.get_mut("taken_us") {
            *taken_us = (taken_us.as_u64().expect("a time") + PRELUDE_US).into();
        }
        *act = Entry::of(&fields);
    }
    for fault in &mut plan.faults {
        fault.until_us = fault.until_us.map(|us| us + PRELUDE_US);
        if let When::Time { us } = &mut fault.at {
            *us += PRELUDE_US;
        }
    }
    plan
}

fn add_node(plan: &mut Plan) -> u16 {
    let id = plan.nodes.len() as u16;
    plan.nodes.push(NodePlan { id: NodeId(id), cores: 2, clock: ClockPlan::default(), role: None });
    id
}

/// Links two nodes reliably, with a latency of 1 ms.
fn add_link(plan: &mut Plan, first: u16, second: u16) {
    let link = json!({
        "a": first.min(second), "b": first.max(second), "latency_us": 1_000, "jitter_us": 0, "bandwidth_bytes_per_s": 0,
        "channels": 1, "ordered": true, "loss_per_mille": 0, "duplicate_per_mille": 0,
    });
    plan.links.push(serde_json::from_value(link).expect("a link"));
}

/// Links two nodes, and sends one message in each of the first `slots` slots, just after its fault begins.
fn add_traffic(plan: &mut Plan, from: u16, to: u16, slots: usize) {
    let mut send = json!({ "do": "send", "to": to, "count": slots, "every_us": SLOT_US, "bytes": 1 });
    if is_streams(plan) {
        send["class"] = "control".into();
        send["copies"] = 1.into();
        for field in ["copy_every_us", "cancel_reserve_every", "cancel_admit_every", "cancel_after_us"] {
            send[field] = 0.into();
        }
    }
    add_link(plan, from, to);
    add_action(plan, SLOT_US + SLOT_US / 10, from, send);
}

/// Gives each fault the first half of its own slot, in order.
fn add_faults_in_slots(plan: &mut Plan, faults: Vec<Value>) {
    for (slot, fault) in (1..).zip(faults) {
        let us = slot * SLOT_US;
        add_fault(plan, When::Time { us }, Some(us + SLOT_US / 2), fault);
    }
}

/// Two plans with the same added nodes and traffic.
pub(super) struct PlanPair {
    /// Without unrelated faults.
    pub control: Plan,
    /// With unrelated faults, which follow those of `control` in its list.
    pub faulty: Plan,
}

/// Adds two nodes that talk only to each other. Returns the plan without and with faults at their receiver.
pub(super) fn with_unrelated_node(plan: &Plan) -> PlanPair {
    let mut control = postponed(plan);
    let sender = add_node(&mut control);
    let receiver = add_node(&mut control);
    let faults = all_faults(plan, receiver, sender);
    add_traffic(&mut control, sender, receiver, faults.len());
    let mut faulty = control.clone();
    add_faults_in_slots(&mut faulty, faults);
    // Near the end of the prelude, restore the receiver's disk from a backup.
    let late_us = PRELUDE_US - 2 * SLOT_US;
    add_action(
        &mut faulty,
        late_us,
        receiver,
        json!({ "do": "put-back", "taken_us": SLOT_US, "down_us": 0 }),
    );
    // If the plan has no mail, also start a second process under the sender's identity.
    let has_mail = plan.own.fields().contains_key("ring")
        || plan.config.fields().get("mail").is_some_and(Value::is_object);
    if is_streams(plan) && !has_mail {
        let second_runtime = add_node(&mut faulty);
        add_action(&mut faulty, SLOT_US / 2, second_runtime, json!({ "do": "second-runtime", "of": sender }));
        add_traffic(&mut faulty, second_runtime, receiver, 1);
    }
    PlanPair { control, faulty }
}

/// Adds a node that sends to all others before the case begins. Returns the plan without and with faults at
/// the receivers, which at that time hold no records but those of the new node.
pub(super) fn with_unrelated_record(plan: &Plan) -> PlanPair {
    let mut control = postponed(plan);
    let sender = add_node(&mut control);
    for receiver in 0..sender {
        add_traffic(&mut control, sender, receiver, local_faults(plan, receiver, sender).len());
    }
    let mut faulty = control.clone();
    for receiver in 0..sender {
        let mut faults = local_faults(plan, receiver, sender);
        // A failed flush of a directory holds the space of removed files. On a small disk that affects every record.
        if plan.profile.disk_capacity_bytes > 0 {
            faults.retain(|fault| fault["fault"].get("failed-directory-flush").is_none());
        }
        add_faults_in_slots(&mut faulty, faults);
    }
    PlanPair { control, faulty }
}
