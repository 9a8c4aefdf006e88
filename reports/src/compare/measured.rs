//! Loads the metrics to compare from a run's folder or from a baseline.

use super::side::histogram_log;
use crate::compare::metric_key::MetricKey;
use crate::compare::summary_format_1;
use crate::folder::{CHECKPOINTS, PLAN, SUMMARY};
use crate::histograms::read_interval_log;
use crate::input::{FileKind, has_extension, locate, read_text};
use crate::steady_row;
use crate::summary::FORMAT;
use crate::totals::Totals;
use groundhog_core::figures::Shape;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The metrics of one scenario, loaded from a run or a baseline. It is one side of a comparison, and its
/// serialised form is the baseline file.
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
    /// Metric values by key, in display order. A percentile with too few samples is null, and so is a metric that a
    /// baseline cannot check.
    #[serde(deserialize_with = "steady_row::deserialize")]
    pub figures: Map<String, Value>,
    /// The classes whose latency over the whole run includes a warm-up. A baseline does not record them.
    #[serde(skip)]
    pub(super) warmed_up_classes: Vec<String>,
    /// The checkpoints of a single run: a digest every 1,024 events. They show where two runs diverge.
    #[serde(skip)]
    pub checkpoints: Vec<[u8; 8]>,
    /// The plan of a single run, as it was written.
    #[serde(skip)]
    pub plan: Option<String>,
}

/// An input of a comparison is unreadable or malformed. It holds the file's path and a description of the
/// problem.
#[derive(Debug, thiserror::Error)]
#[error("{}: {}", .0.display(), .1)]
pub struct CompareError(pub(super) PathBuf, pub(super) String);

/// Returns a function for `map_err` that describes a failure to read `path`.
fn read_error(path: &Path) -> impl Fn(io::Error) -> CompareError {
    let hint = "expected a baseline or a folder written by `groundhog run --out DIR`";
    move |error| CompareError(path.to_owned(), format!("{error}; {hint}"))
}

/// Loads each scenario from an output folder, a baseline file or a folder of baselines.
///
/// # Errors
/// If a file is unreadable or malformed.
pub fn measured(path: &Path) -> Result<Vec<Measured>, CompareError> {
    if path.is_file() {
        return load_baseline(path).map(|baseline| vec![baseline]);
    }
    let files = fs::read_dir(path).map_err(read_error(path))?.flatten().map(|file| file.path());
    let mut baselines: Vec<PathBuf> = files.filter(|path| has_extension(path, "json")).collect();
    // A folder without baselines is read as an output folder, so that the error names its missing summary.
    let is_output_folder = baselines.is_empty() || locate(&path.join(SUMMARY)).exists();
    if is_output_folder {
        return load_output_folder(path);
    }
    baselines.sort();
    baselines.iter().map(|path| load_baseline(path)).collect()
}

/// Loads one baseline file.
fn load_baseline(path: &Path) -> Result<Measured, CompareError> {
    let text = read_text(path).map_err(read_error(path))?;
    let baseline: Measured = serde_json::from_str(&text).map_err(|error| {
        let problem = format!("not a baseline (to compare a run, pass its folder): {error}");
        CompareError(path.to_owned(), problem)
    })?;
    match baseline.invalid_number() {
        Some(key) => {
            Err(CompareError(path.to_owned(), format!("`{key}` must be a whole number, at least 0")))
        }
        None => Ok(baseline),
    }
}

/// Loads each scenario from the summary that `groundhog run --out` wrote to `folder`.
fn load_output_folder(folder: &Path) -> Result<Vec<Measured>, CompareError> {
    let path = locate(&folder.join(SUMMARY));
    let text = FileKind::Report.read_text(&path).map_err(read_error(&path))?;
    let malformed = |problem: String| CompareError(path.clone(), problem);
    let mut summary: Value = serde_json::from_str(&text).map_err(|error| malformed(error.to_string()))?;
    summary_format_1::migrate(&mut summary).map_err(|error| malformed(error.to_string()))?;
    if summary["format"] != FORMAT {
        let problem = format!("expected format {FORMAT}, found {}", summary["format"]);
        return Err(malformed(problem));
    }
    // `size-ramp` is the summary of a subcommand of `size` that runs a fixed series.
    if summary["kind"] == "size" || summary["kind"] == "size-ramp" {
        return Err(malformed("expected the summary of `run`, found that of `size`".to_owned()));
    }
    // The summary of several seeds has a list of scenarios. That of a single run has its totals at the top
    // level.
    if let Some(scenarios) = summary["scenarios"].as_array() {
        return Ok(scenarios
            .iter()
            .map(|scenario| with_histograms(folder, scenario, &summary["command"]))
            .collect());
    }
    // Folders of older versions have no checkpoints, and are compared without them.
    let checkpoint_lines = FileKind::Report.read_text(&locate(&folder.join(CHECKPOINTS))).unwrap_or_default();
    let parse_digest = |line: &str| u64::from_str_radix(line, 16).map(u64::to_be_bytes).ok();
    let checkpoints = checkpoint_lines.lines().map_while(parse_digest).collect();
    let plan = FileKind::Plan.read_text(&locate(&folder.join(PLAN))).ok();
    // A single run stores the command that reproduces it in `repeat`.
    let command = &summary["repeat"];
    Ok(vec![Measured { checkpoints, plan, ..with_histograms(folder, &summary, command) }])
}

/// Like [`Measured::from_summary`], and adds the histograms that `folder` has. A summary alone can be compared too.
fn with_histograms(folder: &Path, summary: &Value, command: &Value) -> Measured {
    let mut measured = Measured::from_summary(summary, command);
    for (id, metric) in fields_of(&summary["figures"]).filter(|(_, metric)| metric["latency"].is_object()) {
        let Some(Ok(log)) =
            histogram_log(folder, &measured.scenario, id).map(|file| FileKind::Report.read_text(&file))
        else {
            continue;
        };
        for (class, _) in fields_of(&metric["latency"]) {
            if let Some(histogram) = read_interval_log(&log, Some(class)) {
                measured.add_distribution(&format!("{id} {class}"), &histogram);
            }
        }
    }
    Measured { figures: steady_row::with_class_name(measured.figures), ..measured }
}

impl Measured {
    /// The metrics that [`measured`] would load from a summary of `totals`, which `command` produced.
    pub fn of_totals(totals: &Totals, command: &str) -> Self {
        let summary = serde_json::to_value(totals).expect("totals serialize to JSON");
        let mut measured = Measured::from_summary(&summary, &command.into());
        for (id, total) in &totals.figures {
            let Shape::Latency(latencies) = &total.figure.shape else { continue };
            for (class, latency) in latencies.iter().filter(|(_, latency)| !latency.from_intended.is_empty())
            {
                measured.add_distribution(&format!("{id} {class}"), &latency.from_intended);
            }
        }
        measured
    }

    /// Serialises these metrics as a baseline file that records `reason`.
    pub fn baseline(&self, reason: &str) -> String {
        let mut baseline = Self { reason: Some(reason.to_owned()), ..self.clone() };
        baseline.figures.retain(|key, value| {
            let key = MetricKey::new(key);
            (key.is_in_baselines() || key.is_noise() || (key.is_stage() && *value != 0)) && !value.is_null()
        });
        for key in self.too_noisy() {
            baseline.figures.insert(key, Value::Null);
        }
        serde_json::to_string_pretty(&baseline).expect("a baseline serializes to JSON") + "\n"
    }
}

/// The fields of a JSON object. Any other value has none.
pub(crate) fn fields_of(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}
