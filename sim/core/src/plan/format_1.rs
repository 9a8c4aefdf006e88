//! Migrates the JSON of a format 1 plan to format 2.
//!
//! Format 2 renames three fields, stores an enum's fields beside its tag instead of nesting them, and lets
//! two disk faults affect more operations.
//!
//! Anything that does not have the expected shape is left unchanged, so that the format 2 reader reports it.

use serde_json::{Map, Value, json};

type Object = Map<String, Value>;

/// Migrates a plan in place if it has format 1. Returns whether it did.
pub fn migrate(plan: &mut Value) -> bool {
    if plan["format"] != 1 {
        return false;
    }
    let Some(plan) = plan.as_object_mut() else { return false };
    plan["format"] = 2.into();
    plan.entry("protection").or_insert("streams".into());
    for (old, new) in [("flaws", "bugs"), ("engines", "config"), ("limits", "deviations")] {
        rename(plan, old, new);
    }
    for action in objects_in(plan, "actions") {
        if let Some(mail) = action.get_mut("do").and_then(|act| act.get_mut("mail")) {
            // A mail action nests a second enum, which gets the tag `act`.
            *mail = json!({ "act": mail.take() });
            inline_variant(action, "do");
            inline_variant(action, "act");
        } else {
            inline_variant(action, "do");
        }
    }
    for fault in objects_in(plan, "faults") {
        if let Some(trigger) = fault.get_mut("at") {
            untag_trigger(trigger);
        }
        inline_variant(fault, "kind");
        restrict_disk_operations(fault);
    }
    true
}

/// The objects in the plan's array field `list`.
fn objects_in<'a>(plan: &'a mut Object, list: &str) -> impl Iterator<Item = &'a mut Object> {
    plan.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten().filter_map(Value::as_object_mut)
}

/// Renames a field, unless the new name is already taken.
fn rename(object: &mut Object, old: &str, new: &str) {
    if !object.contains_key(new)
        && let Some(value) = object.shift_remove(old)
    {
        object.insert(new.to_owned(), value);
    }
}

/// Splits `{"name": {fields}}` into the variant's name and its fields.
fn split_variant(value: &Value) -> Option<(String, Object)> {
    let single_entry = value.as_object().filter(|object| object.len() == 1)?;
    let (name, fields) = single_entry.iter().next()?;
    Some((name.clone(), fields.as_object()?.clone()))
}

/// Turns `"do": {"send": {"to": 1}}` into `"do": "send", "to": 1`, unless that would overwrite a field.
fn inline_variant(object: &mut Object, tag: &str) {
    if let Some((name, fields)) = object.get(tag).and_then(split_variant)
        && !fields.keys().any(|field| object.contains_key(field))
    {
        object[tag] = name.into();
        object.extend(fields);
    }
}

/// Turns `{"poll": {fields}}` into `{fields}`, because format 2 identifies the kind of trigger by its fields.
fn untag_trigger(trigger: &mut Value) {
    let Some((name, mut fields)) = split_variant(trigger) else { return };
    match name.as_str() {
        "time" => rename(&mut fields, "us", "time_us"),
        "operation" | "step" | "poll" => {}
        _ => return,
    }
    *trigger = fields.into();
}

/// Limits an `error` or `no-space` fault to the operations that it affected in format 1. Both affect more in
/// format 2, which would change the operations that the fault's `skip` and `count` fields select.
fn restrict_disk_operations(fault: &mut Object) {
    let affected_in_format_1: &[&str] = match fault.get("fault").and_then(Value::as_str) {
        Some("error") => &["create", "open", "write", "read", "rename", "remove", "list"],
        Some("no-space") => &["create", "write", "flush", "rename"],
        _ => return,
    };
    let Some(Value::Array(operations)) = fault.get_mut("operations") else { return };
    // An empty list means all operations, so list those that it meant in format 1.
    if operations.is_empty() {
        operations.extend(affected_in_format_1.iter().copied().map(Value::from));
    }
    let newly_affected = ["length", "create-directory", "lock-directory", "remove-directory"];
    operations.retain(|operation| !newly_affected.iter().any(|name| operation == name));
    if operations.is_empty() {
        // The fault had no effect. An empty list means all operations, so name one that neither fault
        // affects.
        operations.push("flush-directory".into());
    }
}
