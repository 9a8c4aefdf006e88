//! Converts a format 1 summary to the field names and layout of format 3, the current one, so that it can be
//! compared. No other format is converted.
//!
//! Format 1 stored each kind of metric in a top-level list or map. Format 3 stores them all under `figures`,
//! by id. A summary describes either a single run or a campaign of many seeds, which has a list of
//! `scenarios`.

use crate::totals::MAX_FINGERPRINTS;
use serde_json::{Map, Value, json};
use std::ops::Range;

type Object = Map<String, Value>;

/// Stands in for the fingerprints of a campaign, which format 1 did not record.
pub const UNKNOWN_FINGERPRINT: &str = "unknown";

/// The length of the fingerprint prefixes in format 3, in hex digits.
const FINGERPRINT_DIGITS: usize = 16;

/// The name of each renamed field in format 1 and in format 3.
const RENAMED_FIELDS: [(&str, &str); 8] = [
    ("seeds_held", "seeds_passed"),
    ("flaws", "bugs"),
    ("laws_broken", "invariants_broken"),
    ("limits", "deviations"),
    ("marks", "coverage"),
    ("mark_rates", "point_rates"),
    ("marks_not_judged", "coverage_not_judged"),
    ("marks_missed", "coverage_missed"),
];

/// The name of each entry of `bounds` in format 1, and the id of its metric in format 3.
const LIMITS: [(&str, &str); 10] = [
    ("batches in hand at one node", "busiest-store"),
    ("deliveries in one table's custody", "mail-in-custody"),
    ("frames of one lane in flight", "busiest-lane"),
    ("store bytes at the fullest node", "largest-store"),
    ("store records at the fullest node", "fullest-store"),
    ("streams of one table's inbox share", "relay-inbox"),
    ("streams of one table's own share", "own-signalling"),
    ("streams of one table's pool", "shared-pool"),
    ("streams of the fullest slot", "busiest-connection"),
    ("streams of the fullest table", "fullest-table"),
];

/// Fields of an entry of `floods`, and their columns in the metric `attackers`.
const FLOOD_COLUMNS: [(&str, &str); 8] = [
    ("streams_taken", "streams opened"),
    ("streams_refused", "streams refused"),
    ("honest_refused_below_floor", "honest refused below floor"),
    ("honest_refused_above_floor", "honest refused above floor"),
    ("longest_refusal_ns", "longest time refused ns"),
    ("edges_still_refused", "refused at the end"),
    ("most_streams", "fullest table and its limit most"),
    ("bound", "fullest table and its limit limit"),
];

/// Converts a summary in place if it has format 1.
pub fn migrate(summary: &mut Value) -> serde_json::Result<()> {
    if summary["format"] != 1 {
        return Ok(());
    }
    summary["format"] = 3.into();
    let command = summary["command"].as_str().unwrap_or_default().to_owned();
    let Some(Value::Array(scenarios)) = summary.get_mut("scenarios") else {
        // A single run has its totals and its fingerprint at the top level.
        let fingerprint = summary["fingerprint"].as_str().and_then(|digits| digits.get(..FINGERPRINT_DIGITS));
        let fingerprints = json!({ summary["seed"].to_string(): fingerprint });
        return migrate_totals(summary, fingerprints);
    };
    for scenario in scenarios {
        // A comparison learns which seeds ran from the keys of `fingerprints`, so each seed gets a stand-in.
        // If the seeds are unknown, none is listed.
        let seeds = campaign_seeds(&command, scenario["seeds"].as_u64()).unwrap_or_default();
        let fingerprints = seeds.take(MAX_FINGERPRINTS).map(|seed| (seed.to_string(), UNKNOWN_FINGERPRINT));
        migrate_totals(scenario, fingerprints.collect())?;
    }
    Ok(())
}

/// The seeds of a campaign, which format 1 records only in its command line. Returns `None` unless the
/// scenario ran all of them.
fn campaign_seeds(command: &str, seeds_run: Option<u64>) -> Option<Range<u64>> {
    let option_value = |option| {
        let next_word = command.split(' ').skip_while(|word| *word != option).nth(1)?;
        next_word.parse::<u64>().ok()
    };
    let count = option_value("--seeds").filter(|count| Some(*count) == seeds_run)?;
    let first = option_value("--from").unwrap_or(0);
    Some(first..first.saturating_add(count))
}

/// Looks up `name` in pairs of old and new names. A name that is not listed stays as it is.
fn renamed<'a>(names: &[(&str, &'a str)], name: &'a str) -> &'a str {
    names.iter().find(|(old, _)| *old == name).map_or(name, |(_, new)| new)
}

/// Removes the field that identifies a list entry, and returns it as a key.
fn take_key(entry: &mut Object, field: &'static str) -> serde_json::Result<String> {
    match entry.shift_remove(field) {
        Some(Value::String(key)) => Ok(key),
        Some(number) => Ok(number.to_string()),
        None => Err(serde::de::Error::missing_field(field)),
    }
}

/// Converts the totals of one scenario or run, and adds its `fingerprints` by seed.
fn migrate_totals(totals: &mut Value, fingerprints: Value) -> serde_json::Result<()> {
    let mut old: Object = serde_json::from_value(totals.take())?;
    let figures = take_metrics(&mut old)?;
    remove_repeat_commands(&mut old);
    *totals =
        old.into_iter().map(|(field, value)| (renamed(&RENAMED_FIELDS, &field).to_owned(), value)).collect();
    totals["figures"] = figures;
    totals["fingerprints"] = fingerprints;
    Ok(())
}

/// Removes the metrics from the totals of format 1, and returns them as the `figures` of format 3.
fn take_metrics(old: &mut Object) -> serde_json::Result<Value> {
    // Removes a list of objects from `old`. A missing list is empty.
    let mut take_list =
        |field| old.shift_remove(field).map_or(Ok(Vec::<Object>::new()), serde_json::from_value);
    // Assigning through an index creates the missing objects along the path.
    let mut figures = json!({});
    for mut latency in take_list("latency")? {
        let class = take_key(&mut latency, "class")?;
        let measured_from = format!("from_{}", take_key(&mut latency, "from")?);
        // The path is the metric's id, its shape, the message class and the start of the measurement.
        figures["latency"]["latency"][class][measured_from] = latency.into();
    }
    for mut bound in take_list("bounds")? {
        let name = take_key(&mut bound, "bounded")?;
        figures[renamed(&LIMITS, &name)]["limit"] =
            json!({ "most": bound.get("most"), "limit": bound.get("bound") });
    }
    for mut size in take_list("batch_sizes")? {
        let records = take_key(&mut size, "records")?;
        figures["batches"]["sizes"][records] = json!(size.get("batches"));
    }
    for mut flood in take_list("floods")? {
        let row = take_key(&mut flood, "slots")?;
        let table = &mut figures["attackers"]["table"];
        table["columns"] = flood.keys().map(|field| renamed(&FLOOD_COLUMNS, field)).collect();
        table["rows"][row] = flood.values().cloned().collect();
    }
    for id in ["verdicts", "refusals", "mail", "deaths"] {
        if let Some(counts) = old.shift_remove(id) {
            figures[id]["counts"] = counts;
        }
    }
    Ok(figures)
}

/// Removes the `repeat` command from violations (`laws_broken`) and stopped runs (`cut`), because a command
/// line is not a metric.
fn remove_repeat_commands(old: &mut Object) {
    for list in ["laws_broken", "cut"] {
        let entries = old.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten();
        for entry in entries.filter_map(Value::as_object_mut) {
            entry.shift_remove("repeat");
        }
    }
}
