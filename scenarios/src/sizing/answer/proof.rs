//! Writes the `long run` line of `size`: how long an answer was proved for.

use super::Analysis;
use crate::input::steady_state::Lengths;
use crate::requirements::requirement::can_bind;
use crate::sizing::confirmation::has_traffic;
use crate::sizing::experiment::assignments;
use crate::sizing::trials::Trial;
use groundhog_core::plan::cycles::Load;
use groundhog_core::words::counted;
use groundhog_reports::format::simulated;

impl Analysis<'_> {
    /// Describes the long runs of the `values` that the answer vouches for. `None` without an answer.
    pub(super) fn proof(&self, values: &[i64]) -> Option<String> {
        if values.is_empty() || self.checks.is_empty() || self.search.saturation.is_some() {
            return None;
        }
        let long_runs: Option<Vec<&Trial>> =
            values.iter().map(|value| self.search.long_run(*value)).collect();
        let Some(long_runs) = long_runs else {
            if Load::of(&self.last_trial(values[0]).scenario).is_log() {
                return Some("none, because each passing trial plays the whole log.".to_owned());
            }
            let reason = if self.experiment.long_run == Some(0) {
                "it was turned off"
            } else if self.search.finding.is_none() {
                "the search was stopped"
            } else {
                "it needs steady traffic whose duration is not varied"
            };
            return Some(format!(
                "none, because {reason}. The answer holds only for the length of its trials."
            ));
        };
        Some(Vec::from_iter(long_runs.into_iter().map(|trial| self.describe_long_run(trial))).join(" "))
    }

    fn describe_long_run(&self, trial: &Trial) -> String {
        let messages = counted(trial.metrics.messages as u64, "message");
        let mut text = format!("{} held for {messages}", self.readable(trial.value));
        if has_traffic(&trial.scenario) {
            text += &format!(" in {}", simulated(Lengths::of(&Load::of(&trial.scenario)).whole_ms() as u64));
        }
        text += " from boot";
        if trial.seeds > 1 {
            text += &format!(", over {}", counted(trial.seeds, "seed"));
        }
        text += &format!(", with {}.", assignments(&trial.length_settings));
        for (gauge, used) in trial.metrics.gauges() {
            if used.limit > 0 && used.most >= used.limit && can_bind(gauge, self.checks) {
                text += &format!(" It filled {gauge}, so there is no headroom.");
            }
        }
        text
    }
}
