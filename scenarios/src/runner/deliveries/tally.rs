//! Counts the plans that were compared with an older build. Tallies of shards add up to the tally of the whole.

use super::{Comparison, Finding};
use crate::runner::campaign::check::OlderBuild;
use crate::words::glossary::is_cause_of_loss;
use groundhog_core::words::{count, counted};
use groundhog_reports::format::file_stem;
use groundhog_reports::{Exit, Failure, Part};
use groundhog_sim::plan::Plan;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The name of the comparison among the parts of a nightly report.
const PART: &str = "deliveries";

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct DeliveryTally {
    /// The name of the older build. Shards can have different ones.
    pub builds: BTreeSet<String>,
    same: u64,
    better: u64,
    /// The number of worse plans for each protection and reason, with one example. The key names its file.
    worse: BTreeMap<String, (u64, Finding)>,
    /// The number of plans for which the older build gave no result, by the reason.
    unanswered: BTreeMap<String, u64>,
}

impl DeliveryTally {
    pub(super) fn record(&mut self, comparison: Comparison, plan: &Plan, older: &OlderBuild) {
        match comparison {
            Comparison::NoWorse { is_better: false, .. } => self.same += 1,
            Comparison::NoWorse { is_better: true, .. } => self.better += 1,
            Comparison::Worse(shortfall) => {
                let finding = Finding::new(plan, &shortfall, older);
                let stem = file_stem(&format!("{}-{}", plan.protection.id(), finding.reason));
                self.add_worse(format!("deliveries-{stem}.json"), 1, finding);
            }
            Comparison::Unanswered(why) => *self.unanswered.entry(why).or_default() += 1,
            Comparison::NothingDelivered | Comparison::Unfinished => {}
        }
    }

    /// Counts `plans` more for the finding in `file`, and keeps the better example.
    pub fn add_worse(&mut self, file: String, plans: u64, finding: Finding) {
        let (total, example) = self.worse.entry(file).or_insert_with(|| (0, finding.clone()));
        *total += plans;
        if finding.rank() < example.rank() {
            *example = finding;
        }
    }

    pub fn merge(&mut self, other: Self) {
        self.builds.extend(other.builds);
        self.same += other.same;
        self.better += other.better;
        for (file, (plans, finding)) in other.worse {
            self.add_worse(file, plans, finding);
        }
        for (why, plans) in other.unanswered {
            *self.unanswered.entry(why).or_default() += plans;
        }
    }

    /// Each finding, with the name of the file for its plan.
    pub fn findings(&self) -> impl Iterator<Item = (&String, &Finding)> {
        self.worse.iter().map(|(file, (_, finding))| (file, finding))
    }

    pub fn has_unshrunk_finding(&self) -> bool {
        self.findings().any(|(_, finding)| !finding.is_final)
    }

    fn worse_plans(&self) -> u64 {
        self.worse.values().map(|(plans, _)| plans).sum()
    }

    fn compared(&self) -> u64 {
        self.same + self.better + self.worse_plans()
    }

    /// One failure for each protection, because the messages that one change refuses go missing for several reasons,
    /// such as a retry that a link loses. `folder` holds the plans of the findings.
    pub fn failures(&self, folder: &Path) -> Vec<Failure> {
        let mut findings = Vec::from_iter(
            self.worse.iter().map(|(file, (plans, finding))| (folder.join(file), *plans, finding)),
        );
        // The engine's own refusal is nearer to the cause than what the world did later.
        findings.sort_by_key(|(_, plans, finding)| {
            (&finding.failure.what, is_cause_of_loss(&finding.reason), Reverse(*plans))
        });
        let mut failures = Vec::new();
        for group in findings.chunk_by(|(.., finding), (.., next)| finding.failure.what == next.failure.what)
        {
            let (file, _, example) = &group[0];
            let plans = group.iter().map(|(_, plans, _)| plans).sum();
            let mut failure = example
                .failure
                .clone()
                .detail("in plans", format!("{} of {}", count(plans), count(self.compared())));
            let others = Vec::from_iter(group[1..].iter().map(|(file, ..)| file.display().to_string()));
            if !others.is_empty() {
                failure = failure.detail("other examples", others.join("\n"));
            }
            failures.push(failure.repeat(example.repeat_command(file)));
        }
        failures
    }

    /// The row in a nightly report, unless nothing was compared.
    pub fn part(&self) -> Option<Part> {
        let verdict = if self.worse.is_empty() { Exit::Passed } else { Exit::Slow };
        let part = Part { what: PART, passed: self.same + self.better, of: self.compared(), verdict };
        (part.of > 0).then_some(part)
    }

    /// The failure for an older build that has failed on every plan.
    pub fn unchecked_failure(&self) -> Option<Failure> {
        let why = self.unanswered.keys().next().filter(|_| self.compared() == 0)?;
        Some(Failure::new(
            Exit::Incomplete,
            PART,
            format!("no plan was compared, because the older build {why}"),
        ))
    }

    /// One line, unless there is no older build.
    pub fn summary(&self) -> Option<String> {
        self.builds.first()?;
        let mut text = format!(
            "{} with {}: {} better, {} worse",
            counted(self.compared(), "plan"),
            Vec::from_iter(self.builds.iter().map(String::as_str)).join(" and "),
            count(self.better),
            count(self.worse_plans())
        );
        if let Some((why, _)) = self.unanswered.iter().max_by_key(|(_, plans)| **plans) {
            let plans = counted(self.unanswered.values().sum(), "plan");
            text += &format!(". That build could not run {plans}, most often because it {why}");
        }
        Some(text)
    }
}
