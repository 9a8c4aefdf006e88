//! Loads the metrics to compare from a run's folder or from a baseline.
//!
//! A run provides every metric of its summary except real time and derived values. A baseline keeps a subset.

use super::key::{MetricKey, UNCORRECTED};
use crate::compat::summary_format_1;
use crate::input::{has_extension, locate, read_text};
use crate::summary::FORMAT;
use crate::totals::Totals;
use crate::write::{CHECKPOINTS, PLAN, SUMMARY};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The metrics of one scenario, loaded from a run or a baseline. It is one side of a comparison, and its serialised form
/// is the baseline file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Measured {
    /// The scenario.
    pub scenario: String,
    /// The command that reproduces these results.
    pub command: String,
    /// For a baseline, the reason for its last update.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Fingerprint prefixes of the lowest seeds.
    pub fingerprints: BTreeMap<u64, String>,
    /// The scenario's own thresholds: the permitted increase between versions, in percent, by metric.
    #[serde(skip)]
    pub may_rise_percent: BTreeMap<String, u64>,
    /// Metric values by key, in display order. A percentile with too few samples is null.
    pub figures: Map<String, Value>,
    /// The checkpoints of a single run.
    #[serde(skip)]
    pub checkpoints: Vec<[u8; 8]>,
    /// The plan of a single run, as it was written.
    #[serde(skip)]
    pub plan: Option<String>,
}

/// An input of a comparison is unreadable or malformed.
#[derive(Debug, thiserror::Error)]
#[error("{}: {}", .0.display(), .1)]
pub struct CompareError(PathBuf, String);

fn read_error(path: &Path) -> impl Fn(io::Error) -> CompareError {
    let what = "expected a baseline or a folder written by `groundhog run --out DIR`";
    move |error| CompareError(path.to_owned(), format!("{error}; {what}"))
}

/// Summary fields that are not compared as plain metrics.
const NON_METRIC_FIELDS: [&[&str]; 4] = [
    // The header and verdict of the summary.
    &["format", "kind", "groundhog", "real_ms", "failures", "verdict", "exit_code"],
    // The identity of a single run, and its list of violations.
    &["seed", "schedule_seed", "schedule_seed_exact", "repeat", "swarm", "fingerprint", "violations_listed"],
    // Fields that `from_summary` reads separately, and the settings that the generator adjusted.
    &["scenario", "fingerprints", "may_rise_percent", "figures", "adjusted"],
    // Values derived from the coverage counts.
    &["point_rates", "coverage_not_judged", "coverage_missed"],
];

/// Loads each scenario from an output folder, a baseline file or a folder of baselines.
///
/// # Errors
/// If a file is unreadable or malformed.
pub fn measured(path: &Path) -> Result<Vec<Measured>, CompareError> {
    if path.is_file() {
        return load_baseline(path).map(|baseline| vec![baseline]);
    }
    let files = fs::read_dir(path).map_err(read_error(path))?.flatten().map(|file| file.path());
    let baselines = files.filter(|path| has_extension(path, "json"));
    let mut baselines: Vec<PathBuf> = baselines.collect();
    if baselines.is_empty() || locate(&path.join(SUMMARY)).exists() {
        return load_output_folder(path);
    }
    baselines.sort();
    baselines.iter().map(|path| load_baseline(path)).collect()
}

/// Loads one baseline file.
fn load_baseline(path: &Path) -> Result<Measured, CompareError> {
    let text = read_text(path).map_err(read_error(path))?;
    serde_json::from_str(&text).map_err(|error| {
        let what = format!("not a baseline (to compare a run, pass its folder): {error}");
        CompareError(path.to_owned(), what)
    })
}

/// Loads each scenario from the summary that `groundhog run --out` wrote to `folder`.
fn load_output_folder(folder: &Path) -> Result<Vec<Measured>, CompareError> {
    let path = locate(&folder.join(SUMMARY));
    let text = read_text(&path).map_err(read_error(&path))?;
    let malformed = |what: String| CompareError(path.clone(), what);
    let mut summary: Value = serde_json::from_str(&text).map_err(|error| malformed(error.to_string()))?;
    summary_format_1::migrate(&mut summary).map_err(|error| malformed(error.to_string()))?;
    if summary["format"] != FORMAT {
        let what = format!("expected format {FORMAT}, found {}", summary["format"]);
        return Err(malformed(what));
    }
    if summary["kind"] == "size" || summary["kind"] == "size-ramp" {
        return Err(malformed("expected the summary of `run`, found that of `size`".to_owned()));
    }
    if let Some(scenarios) = summary["scenarios"].as_array() {
        return Ok(scenarios.iter().map(|scenario| from_summary(scenario, &summary["command"])).collect());
    }
    // Folders of older versions have no checkpoints, and are compared without them.
    let checkpoints = read_text(&locate(&folder.join(CHECKPOINTS))).unwrap_or_default();
    let digest = |line: &str| u64::from_str_radix(line, 16).map(u64::to_be_bytes).ok();
    let checkpoints = checkpoints.lines().map_while(digest).collect();
    let plan = read_text(&locate(&folder.join(PLAN))).ok();
    Ok(vec![Measured { checkpoints, plan, ..from_summary(&summary, &summary["repeat"]) }])
}

/// Extracts the metrics from the summary of one scenario or of a single run.
fn from_summary(summary: &Value, command: &Value) -> Measured {
    let string = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut figures = Map::new();
    // Insertion order is display order. `figures` holds the latencies, so it goes before the other fields.
    for (id, figure) in summary["figures"].as_object().into_iter().flatten() {
        insert_metric(id, figure, &mut figures);
    }
    let is_metric = |name: &str| NON_METRIC_FIELDS.iter().all(|group| !group.contains(&name));
    for (name, value) in summary.as_object().into_iter().flatten().filter(|(name, _)| is_metric(name)) {
        flatten(name, value, &mut figures);
    }
    Measured {
        scenario: string(&summary["scenario"]),
        command: string(command),
        fingerprints: BTreeMap::deserialize(&summary["fingerprints"]).unwrap_or_default(),
        may_rise_percent: BTreeMap::deserialize(&summary["may_rise_percent"]).unwrap_or_default(),
        figures,
        ..Measured::default()
    }
}

impl Measured {
    /// The metrics that [`measured`] would load from a summary of `totals`, which `command` produced.
    pub fn of_totals(totals: &Totals, command: &str) -> Self {
        let summary = serde_json::to_value(totals).expect("totals serialize to JSON");
        from_summary(&summary, &command.into())
    }

    /// Whether the results come from runs with an injected bug.
    pub fn has_bugs(&self) -> bool {
        // `flatten` stores the first element of the summary's `bugs` list under this key.
        self.figures.contains_key("bugs 0")
    }

    /// Serialises these metrics as a baseline file that records `reason`.
    pub fn baseline(&self, reason: &str) -> String {
        let mut baseline = Self { reason: Some(reason.to_owned()), ..self.clone() };
        baseline.figures.retain(|figure, value| MetricKey::new(figure).is_in_baselines() && !value.is_null());
        serde_json::to_string_pretty(&baseline).expect("a baseline serializes to JSON") + "\n"
    }
}

/// Inserts each leaf of `value` under its path, whose parts are joined by spaces. A list element is named by its first
/// field if that is a string, and otherwise by its index. The details of a first violation (`first`) are skipped.
fn flatten(name: &str, value: &Value, into: &mut Map<String, Value>) {
    match value {
        Value::Object(fields) => {
            let fields = fields.iter().filter(|(field, value)| *field != "first" || !value.is_object());
            fields.for_each(|(field, value)| flatten(&format!("{name} {field}"), value, into));
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                let mut fields = item.as_object().into_iter().flatten();
                match fields.next().and_then(|(_, label)| label.as_str()) {
                    Some(label) => fields
                        .filter(|(field, _)| *field != "first")
                        .for_each(|(field, value)| flatten(&format!("{name} {label} {field}"), value, into)),
                    None => flatten(&format!("{name} {index}"), item, into),
                }
            }
        }
        value => drop(into.insert(name.to_owned(), value.clone())),
    }
}

/// Inserts the values of one metric. Latencies from the actual send time are labelled uncorrected, as in the
/// histogram files.
fn insert_metric(id: &str, figure: &Value, into: &mut Map<String, Value>) {
    for (field, value) in figure.as_object().into_iter().flatten() {
        match field.as_str() {
            "title" | "unit" | "note" | "seed" => {}
            "latency" => {
                for (class, latency) in value.as_object().into_iter().flatten() {
                    for (measured_from, suffix) in
                        [("from_intended", ""), ("from_sent", &format!(" {UNCORRECTED}"))]
                    {
                        flatten(&format!("{id} {class}{suffix}"), &latency[measured_from], into);
                        // The digest would only repeat the other differences.
                        into.shift_remove(&format!("{id} {class}{suffix} digest"));
                    }
                }
            }
            "table" => {
                let columns = || value["columns"].as_array().into_iter().flatten().filter_map(Value::as_str);
                for (row, cells) in value["rows"].as_object().into_iter().flatten() {
                    for (column, cell) in columns().zip(cells.as_array().into_iter().flatten()) {
                        flatten(&format!("{id} {row} {column}"), cell, into);
                    }
                }
            }
            _ => flatten(id, value, into),
        }
    }
}
