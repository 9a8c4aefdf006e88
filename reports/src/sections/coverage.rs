//! Tables of what the seeds exercised: the coverage points that they reached, and their swarm levels.

use super::Section;
use super::style::{StyledCell, Tone};
use crate::format::{count, counted};
use crate::scenario_facts::{CoverageStatus, PointRate, ScenarioFacts};
use crate::totals::Totals;
use groundhog_core::plan::swarm::Level;
use std::collections::BTreeMap;

/// A table of the number of seeds in which each fault kind had each swarm level.
pub(crate) fn swarm_table(totals: &Totals) -> Section {
    let row = |(kind, seeds): (&String, &BTreeMap<Level, u64>)| {
        std::iter::once(kind.clone()).chain(seeds.values().map(|seeds| count(*seeds))).collect()
    };
    Section::plain(vec!["kind", "off", "light", "heavy"], totals.swarm.iter().map(row).collect())
        .with_id_and_title("swarm", "Swarm")
        .with_note(
            "Number of seeds in which each fault kind was off, light (the scenario's rate) or heavy (a \
         multiple of it).",
        )
}

/// How often the seeds of a scenario reached each coverage point.
pub(crate) fn scenario_coverage_table(scenario: &ScenarioFacts) -> Section {
    let row = |point: &PointRate<'_>| {
        let target = point.due_per_thousand.map_or_else(|| "-".to_owned(), count);
        let shortfall = match point.standing {
            CoverageStatus::Unreached => StyledCell::coloured("not reached", Tone::Incomplete),
            CoverageStatus::BelowShare => StyledCell::coloured("below target", Tone::Incomplete),
            CoverageStatus::Reached | CoverageStatus::NotDue => StyledCell::default(),
        };
        StyledCell::row([point.id.to_owned(), count(point.reached), point.rate(), target], shortfall)
    };
    let not_enforced = match &scenario.not_judged {
        Some(reason) => format!("; {reason}"),
        None => String::new(),
    };
    let mut seeds = counted(scenario.totals.seeds, "seed");
    let with_own_limits = scenario.totals.seeds_with_own_limits();
    if with_own_limits < scenario.totals.seeds {
        seeds += &format!(
            ", but only the {} with the scenario's own limits must meet a target",
            count(with_own_limits)
        );
    }
    let headings = vec!["point", "times", "in 1,000 seeds", "target per 1,000", ""];
    let rows = scenario.point_rates().iter().map(row).collect();
    Section::styled(headings, rows).with_id_and_title("coverage", "Coverage points").with_note(format!(
        "States that the seeds must reach for a pass to be meaningful. Counted over {seeds}{not_enforced}."
    ))
}

/// The coverage points that a single run reached, without targets.
pub(crate) fn run_coverage_table(totals: &Totals) -> Section {
    let reached = totals.coverage.iter().filter(|(_, times)| **times > 0);
    let rows = reached.map(|(point, times)| vec![(*point).to_owned(), count(*times)]).collect();
    Section::plain(vec!["point", "times"], rows)
        .with_note("States that this run reached. Coverage targets are checked only over many seeds.")
}
