//! The `not tested` line, which qualifies a pass.

use crate::failure::Exit;
use crate::report::Report;
use crate::totals::Totals;
use groundhog_sim::tested::{Untested, untested};

/// The attacks and faults that no seed of a scenario tried.
pub(crate) fn of_totals(totals: &Totals) -> Vec<Untested> {
    untested(|id| totals.figures.get(id).map(|total| &total.figure))
}

/// Lists what no seed of any scenario tried, and how to enable it. Returns `None` unless the report is a pass with such a list.
pub fn not_tested(report: &Report<'_>) -> Option<String> {
    let scenarios = report.scenarios.iter().filter(|scenario| scenario.totals.seeds > 0);
    let everywhere = scenarios.map(|scenario| of_totals(&scenario.totals)).reduce(|mut common, more| {
        common.retain(|topic| more.iter().any(|other| other.id == topic.id));
        common
    })?;
    (report.exit == Exit::Passed && !everywhere.is_empty()).then(|| sentence(&everywhere))
}

/// Topics with the same remedy share one mention of it.
fn sentence(topics: &[Untested]) -> String {
    let mut groups: Vec<(&str, Vec<&str>)> = Vec::new();
    for topic in topics {
        match groups.iter_mut().find(|(remedy, _)| *remedy == topic.remedy) {
            Some((_, group)) => group.push(topic.what),
            None => groups.push((topic.remedy, vec![topic.what])),
        }
    }
    let parts: Vec<String> =
        groups.iter().map(|(remedy, group)| format!("{} ({remedy})", group.join("; "))).collect();
    parts.join("; ")
}
