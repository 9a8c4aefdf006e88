//! Loads what the HTML report of a comparison needs from one side.

use super::measured::{CompareError, Measured};
use crate::format::file_stem;
use crate::histograms::read_interval_log;
use crate::input::{FileKind, locate};
use groundhog_core::metrics::STEADY_LATENCY;
use hdrhistogram::Histogram;
use std::path::{Path, PathBuf};

/// The results of one scenario on one side of a comparison.
pub struct Side<'a> {
    pub(crate) metrics: &'a Measured,
    /// Of all classes, and after the warm-up if there is one. A baseline has none.
    pub(crate) latency: Option<Histogram<u64>>,
}

impl<'a> Side<'a> {
    /// `path` is where `metrics` were loaded from.
    ///
    /// # Errors
    /// If a histogram is unreadable or malformed.
    pub fn load(path: &Path, metrics: &'a Measured) -> Result<Self, CompareError> {
        let Some(file) =
            [STEADY_LATENCY, "latency"].iter().find_map(|id| histogram_log(path, &metrics.scenario, id))
        else {
            return Ok(Self { metrics, latency: None });
        };
        let text = FileKind::Report
            .read_text(&file)
            .map_err(|error| CompareError(file.clone(), error.to_string()))?;
        let malformed =
            || CompareError(file.clone(), "not a histogram log that `run --out` has written".to_owned());
        Ok(Self { metrics, latency: Some(read_interval_log(&text, None).ok_or_else(malformed)?) })
    }
}

/// The file of an output folder that has the histograms of the latency metric `id`.
pub(super) fn histogram_log(folder: &Path, scenario: &str, id: &str) -> Option<PathBuf> {
    // Only the files of several seeds are named after their scenario.
    let names = [format!("{}-{id}.hlog", file_stem(scenario)), format!("{id}.hlog")];
    names.iter().map(|name| locate(&folder.join("histograms").join(name))).find(|file| file.is_file())
}
