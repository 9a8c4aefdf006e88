//! The sentence with which a search of `traffic.scale` ends.

use super::Analysis;
use crate::requirements::column::Unit;
use crate::requirements::metrics::FlowLoad;
use crate::sizing::bottleneck::fails_by_losses;
use crate::sizing::confirmation::has_flat_traffic;
use crate::sizing::experiment::{Method, assignments, max_value};
use crate::sizing::search::Boundary;
use crate::sizing::trials::Trial;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::traffic::{Flow, NEW_ACCOUNTS_PER_S};

impl Analysis<'_> {
    /// States the highest load, the messages that give way beyond it, and the change that helps most.
    pub(super) fn saturation(&self, Boundary { good, bad }: Boundary) -> Option<String> {
        let failing = self.search.failing_trial(bad);
        if self.experiment.varied.path() != TRAFFIC.scale.path
            || good > bad
            || !has_flat_traffic(&failing.scenario)
        {
            return None;
        }
        let subject = match &self.search.by_settings[..] {
            _ if self.experiment.method == Method::OnlyCalmTrials => {
                "With these limits, the network".to_owned()
            }
            [] => "The network".to_owned(),
            settings => format!("With {}, the network", assignments(settings)),
        };
        let rate = Unit::PerSecond.format(self.search.passing_trial(good).metrics.offered_per_s);
        let missed =
            self.missed_requirements(failing).map(|index| self.checks[index].requirement.text.as_str());
        let missed = Vec::from_iter(missed).join(" and ");
        let limit = if failing.metrics.is_overloaded || missed.is_empty() || self.search.saturation.is_some()
        {
            "saturates".to_owned()
        } else {
            format!("misses {missed}")
        };
        let weakest =
            self.search.saturation.and_then(|saturation| saturation.flow).or_else(|| self.weakest(failing));
        let weakest = weakest.map(|flow| format!("flow {flow} gives way first, and ")).unwrap_or_default();
        let refusing_limit = failing.metrics.binding_limit(failing.scenario.protection.all_limits());
        let overflowing = failing.ending.overflow.map(|overflow| overflow.key.to_owned());
        let limit_to_raise = refusing_limit.map(|limit| limit.names()).or(overflowing);
        let remedy = match (limit_to_raise, failing.best_change()) {
            (Some(limit), change) if change.is_none() || fails_by_losses(failing, self.checks) => {
                format!("the limit to raise is {limit}")
            }
            (_, Some((_, change))) => format!("{change} helps most"),
            (_, None) => "no single change of the machines or links helps".to_owned(),
        };
        Some(format!(
            "{subject} {limit} above {} times its load, at {rate}: {weakest}{remedy}.",
            self.readable(good)
        ))
    }

    /// The indices of the checks that a trial has not met.
    fn missed_requirements(&self, trial: &Trial) -> impl Iterator<Item = usize> {
        trial
            .assessments
            .iter()
            .enumerate()
            .filter(|(_, assessment)| !assessment.holds)
            .map(|(index, _)| index)
    }

    /// The flow with the most losses, or else with the highest mean latency. If new accounts will fill a table, it
    /// is one that has them.
    fn weakest(&self, trial: &Trial) -> Option<&'static str> {
        let has_new_accounts = |(index, _): &(usize, &Flow)| {
            max_value(&trial.scenario, Flow::key(*index, &NEW_ACCOUNTS_PER_S).path) > 0
        };
        if trial.ending.overflow.is_some()
            && let Some((_, flow)) = trial.scenario.flows.iter().enumerate().find(has_new_accounts)
        {
            return Some(flow.name);
        }
        let missed =
            self.missed_requirements(trial).map(|index| &self.checks[index].requirement.metric.scoped);
        let scope =
            missed.flatten().next().filter(|_| !trial.metrics.is_overloaded).map(|metric| &metric.scope);
        let is_losing = fails_by_losses(trial, self.checks);
        let harm = |load: &FlowLoad| if is_losing { load.undelivered_share } else { load.mean_latency_ns };
        let flows = trial.scenario.flows.iter().zip(&trial.metrics.flows);
        let candidates = flows.filter(|(flow, _)| scope.is_none_or(|scope| scope.admits(flow)));
        let (flow, _) = candidates.max_by(|(_, left), (_, right)| harm(left).total_cmp(&harm(right)))?;
        Some(flow.name)
    }
}
