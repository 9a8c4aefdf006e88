//! Keeps 64-bit seeds intact when a plan passes through a tool that stores numbers as doubles, such as jq or
//! Node.
//!
//! A plan's text repeats such a seed as a string. The string wins if both round to the same double. Otherwise
//! the number was edited, and the number wins.

use super::{Plan, PlanError};
use serde_json::{Map, Value};

/// Each seed's field, and the field of its string.
const FIELDS: [(&str, &str); 2] = [("seed", "seed_exact"), ("schedule_seed", "schedule_seed_exact")];

/// A double holds every integer up to this one exactly.
const MAX_SAFE_INTEGER: u64 = (1 << f64::MANTISSA_DIGITS) - 1;

/// Adds the strings to the text of a plan. `schedule_seed` always gets one. `seed` is normally small, and gets
/// one only if a double could round it.
pub(super) fn add(plan: &Plan, text: &mut String) {
    for ((field, exact_field), seed) in FIELDS.into_iter().zip([plan.seed, plan.schedule_seed]) {
        if field == "seed" && seed <= MAX_SAFE_INTEGER {
            continue;
        }
        // Put the string on the line after its number.
        let line = format!("\n  \"{field}\": {seed},");
        let end = text.find(&line).expect("a plan has both seeds") + line.len();
        text.insert_str(end, &format!("\n  \"{exact_field}\": \"{seed}\","));
    }
}

/// Removes the strings, which would otherwise be taken for fields of the protection.
pub(crate) fn remove(fields: &mut Map<String, Value>) {
    for (_, exact_field) in FIELDS {
        fields.shift_remove(exact_field);
    }
}

/// Restores seeds that were rounded. Returns whether any was.
pub(super) fn restore(plan: &mut Value) -> Result<bool, PlanError> {
    let mut is_changed = false;
    for (field, exact_field) in FIELDS {
        let Some(text) = plan.get(exact_field) else { continue };
        let Some(exact) = text.as_str().and_then(|text| text.parse::<u64>().ok()) else {
            let problem = format!("expected an unsigned 64-bit integer in a string, found {text}");
            return Err(PlanError::wrong(exact_field, problem));
        };
        if plan[field] != exact && is_same_double(&plan[field], exact) {
            plan[field] = exact.into();
            is_changed = true;
        }
    }
    Ok(is_changed)
}

/// Whether `number` and `exact` round to the same double.
fn is_same_double(number: &Value, exact: u64) -> bool {
    // serde_json may parse a number in exponent notation to the neighbouring double.
    let allowed_distance = u64::from(number.is_f64());
    let Some(double) = number.as_f64() else { return false };
    // The bit patterns of neighbouring doubles differ by 1.
    let distance = double.to_bits().abs_diff((exact as f64).to_bits());
    distance <= allowed_distance
}

#[cfg(test)]
mod tests {
    use crate::plan::Plan;
    use crate::samples;

    /// A double cannot hold this seed exactly.
    const LARGE_SEED: u64 = 3_428_755_793_296_536_961;

    /// A valid plan with both seeds set to `seed`.
    fn plan(seed: u64) -> Plan {
        Plan { seed, schedule_seed: seed, ..samples::plan() }
    }

    #[test]
    fn a_rounded_seed_is_restored_and_an_edited_seed_is_kept() {
        for (original, replacement, expected) in [
            // Rounded by a tool, so the original is restored.
            (LARGE_SEED, "3428755793296537000", LARGE_SEED),
            (LARGE_SEED, "3.428755793296537e+18", LARGE_SEED),
            (u64::MAX, "18446744073709552000", u64::MAX),
            // Edited to a different double, so the edit is kept.
            (LARGE_SEED, "3428755793296538000", 3_428_755_793_296_538_000),
            (LARGE_SEED, "5", 5),
            (5, "6", 6),
        ] {
            let text = plan(original)
                .to_json()
                .replace(&format!("seed\": {original}"), &format!("seed\": {replacement}"));
            assert_eq!(Plan::from_json(&text), Ok(plan(expected)), "{replacement}");
        }
    }

    #[test]
    fn serde_alone_still_reads_the_text_of_a_plan() {
        assert_eq!(
            serde_json::from_str::<Plan>(&plan(LARGE_SEED).to_json()).expect("it parses"),
            plan(LARGE_SEED)
        );
    }

    #[test]
    fn a_malformed_string_is_an_error() {
        // A small `seed` has no string, so this replaces only the string of `schedule_seed`.
        let error =
            Plan::from_json(&plan(5).to_json().replace("\"5\"", "\"five\"")).expect_err("not a number");
        assert!(error.to_string().starts_with("schedule_seed_exact: expected"), "{error}");
    }
}
