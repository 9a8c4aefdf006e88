//! Reads a plan from its JSON text.
//!
//! A plan is normally deserialized straight from the text. Two cases need an edit of the JSON first: a plan
//! in format 1 is migrated, and a seed is restored if a tool that stores numbers as doubles has rounded it.

use super::check::ensure;
use super::crash_model::CrashModel;
use super::script::fill_defaults;
use super::{
    Action, Entry, FORMAT, Fault, FaultKind, LinkPlan, NodePlan, Plan, PlanError, exact_seeds, format_1,
    outline,
};
use crate::plan::fragment;
use crate::protection::Protected;
use serde::Deserialize;
use serde_json::Value;

const BYTE_ORDER_MARK: char = '\u{feff}';

impl Plan {
    /// Like [`Plan::from_json`], but looks for the plan's protection in `protections` first.
    ///
    /// # Errors
    /// If the text is not a plan in a supported format, or the plan is invalid.
    pub fn from_json_of(text: &str, protections: &[Protected]) -> Result<Self, PlanError> {
        let text = text.trim_start_matches(BYTE_ORDER_MARK);
        let mut plan = parse(text)?;
        // Protections are equal if their ids are, so this substitutes the caller's implementation.
        if let Some(supplied) = protections.iter().find(|candidate| **candidate == plan.protection) {
            plan.protection = *supplied;
        }
        // Only a plan that was edited omits fields, and looking for them is slow.
        if plan.check().is_err() {
            plan.fill_defaults();
            plan.check().map_err(|error| error.with_line(&plan, text))?;
        }
        Ok(plan)
    }

    /// Gives its actions and protection-specific faults the defaults that they have in a script.
    fn fill_defaults(&mut self) {
        let kinds = self.protection.entry_kinds();
        for action in &mut self.actions {
            let node = action.node.0.into();
            action.act = Entry::of(&fill_defaults(kinds.iter().copied(), &action.act, Some(&node)));
        }
        for fault in &mut self.faults {
            if let FaultKind::Own(entry) = &mut fault.kind {
                *entry = Entry::of(&fill_defaults(kinds.iter().copied(), entry, None));
            }
        }
    }
}

/// Deserializes a plan without validating it.
fn parse(text: &str) -> Result<Plan, PlanError> {
    // The outline is enough to check the format, but a plan that needs an edit must be loaded whole.
    let mut json = match outline::read(text)? {
        Some(outline) if !needs_edit(&outline) => outline,
        // A list is no plan, and may be a log that is too large to load.
        None if text.trim_start().starts_with('[') => Value::Null,
        // The plan needs an edit, or the text has no outline because it lacks the shape of a plan.
        _ => serde_json::from_str(text)?,
    };
    let was_migrated = format_1::migrate(&mut json);
    check_format(&json)?;
    let had_rounded_seed = exact_seeds::restore(&mut json)?;
    if was_migrated {
        return Ok(fragment::from_value(&json)?);
    }
    let plan = if had_rounded_seed { fragment::from_value(&json) } else { serde_json::from_str(text) };
    plan.map_err(|error| locate(text).unwrap_or(error).into())
}

/// The lists of a plan, which hold most of its lines.
#[derive(Deserialize)]
#[expect(dead_code, reason = "it is read only for its errors")]
struct Lists {
    nodes: Vec<NodePlan>,
    links: Vec<LinkPlan>,
    actions: Vec<Action>,
    faults: Vec<Fault>,
    groundhog_crashes: Option<CrashModel>,
}

/// Finds an error with its line, which edited JSON lacks.
fn locate(text: &str) -> Option<serde_json::Error> {
    serde_json::from_str::<Lists>(text).err()
}

/// Whether the plan has the old format or a rounded seed.
fn needs_edit(outline: &Value) -> bool {
    let has_rounded_seed = || exact_seeds::restore(&mut outline.clone()) == Ok(true);
    outline["format"] == 1 || has_rounded_seed()
}

/// Checks that `json` is a plan, and has the current format.
fn check_format(json: &Value) -> Result<(), PlanError> {
    // If it looks like a plan, report a malformed `format` instead of "this is not a plan" below.
    if let Some(format) = json.get("format")
        && json["actions"].is_array()
    {
        ensure(format.is_u64(), "format", format_args!("expected a plain integer, found {format}"))?;
    }
    // The summary of a campaign also has a `format`, but unlike a plan it has a `kind`.
    let plan_format = if json["kind"].is_null() { json["format"].as_u64() } else { None };
    let Some(plan_format) = plan_format else {
        let message = "this is not a plan; `groundhog run --out DIR` writes one, as plan.json";
        return Err(PlanError::without_location(message.to_owned()));
    };
    if plan_format != u64::from(FORMAT) {
        let writer_version = json["groundhog"].as_str().unwrap_or("unknown");
        return Err(PlanError::without_location(format!(
            "the plan has format {plan_format}, but this build reads format {FORMAT} and format 1; the plan was written by groundhog {writer_version}"
        )));
    }
    Ok(())
}
