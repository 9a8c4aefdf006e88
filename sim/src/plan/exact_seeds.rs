//! Keeps 64-bit seeds intact when a plan passes through a tool that stores numbers as doubles, such as jq or Node.
//!
//! A plan's text repeats such a seed as a string. The string wins if both round to the same double. Otherwise the
//! number was edited, and the number wins.

use super::PlanError;
use serde_json::{Map, Value};

/// Each seed's field, and the field of its string.
const FIELDS: [(&str, &str); 2] = [("seed", "seed_exact"), ("schedule_seed", "schedule_seed_exact")];

const MAX_SAFE_INTEGER: u64 = (1 << f64::MANTISSA_DIGITS) - 1;

/// Adds the strings to a serialized plan. `seed` is normally small, and gets one only if it needs it.
pub(super) fn add(plan: &mut Map<String, Value>) {
    for (field, exact_field) in FIELDS {
        if field == "seed" && plan[field].as_u64() <= Some(MAX_SAFE_INTEGER) {
            continue;
        }
        let index = plan.keys().position(|key| key == field).expect("a plan has both seeds");
        let exact = plan[field].to_string();
        plan.shift_insert(index + 1, exact_field.to_owned(), exact.into());
    }
}

/// Removes the strings, which would otherwise be taken for fields of the protection.
pub(super) fn remove(fields: &mut Map<String, Value>) {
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
            let what = format!("expected an unsigned 64-bit integer in a string, found {text}");
            return Err(PlanError::wrong(exact_field, what));
        };
        if plan[field] != exact && is_same_double(&plan[field], exact) {
            plan[field] = exact.into();
            is_changed = true;
        }
    }
    Ok(is_changed)
}

fn is_same_double(number: &Value, exact: u64) -> bool {
    // serde_json may parse a number in exponent notation to the neighbouring double.
    let tolerance = u64::from(number.is_f64());
    number.as_f64().is_some_and(|double| double.to_bits().abs_diff((exact as f64).to_bits()) <= tolerance)
}

#[cfg(all(test, feature = "streams"))]
mod tests {
    use crate::plan::{Crypto, Plan};
    use crate::protections::streams::workload::benchmark_plans;

    const LARGE: u64 = 3_428_755_793_296_536_961;

    fn plan(seed: u64) -> Plan {
        Plan { seed, schedule_seed: seed, ..benchmark_plans::admissions(9, 1, Crypto::KeyedHash) }
    }

    #[test]
    fn a_rounded_seed_is_restored_and_an_edited_seed_is_kept() {
        for (written, found, expected) in [
            (LARGE, "3428755793296537000", LARGE),
            (LARGE, "3.428755793296537e+18", LARGE),
            (u64::MAX, "18446744073709552000", u64::MAX),
            (LARGE, "3428755793296538000", 3_428_755_793_296_538_000),
            (LARGE, "5", 5),
            (5, "6", 6),
        ] {
            let text =
                plan(written).to_json().replace(&format!("seed\": {written}"), &format!("seed\": {found}"));
            assert_eq!(Plan::from_json(&text), Ok(plan(expected)), "{found}");
        }
    }

    #[test]
    fn serde_alone_still_reads_the_text_of_a_plan() {
        assert_eq!(serde_json::from_str::<Plan>(&plan(LARGE).to_json()).expect("it parses"), plan(LARGE));
    }

    #[test]
    fn a_malformed_string_is_an_error() {
        let error =
            Plan::from_json(&plan(5).to_json().replace("\"5\"", "\"five\"")).expect_err("not a number");
        assert!(error.to_string().starts_with("schedule_seed_exact: expected"), "{error}");
    }
}
