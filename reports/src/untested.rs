//! Lists the attacks and faults that never reached the program under test. A pass is no evidence about those,
//! so reports show the list beside the verdict.

use crate::failure::Exit;
use crate::report::Report;
use crate::sections::Section;
use crate::totals::{Totals, tested};
use groundhog_core::untested::{Caller, Tested, Untested};

/// The attacks and faults that no seed of a scenario tried.
pub(crate) fn not_tested_in_scenario(totals: &Totals) -> Vec<Untested> {
    tested(totals).untested(caller(totals))
}

fn caller(totals: &Totals) -> Caller {
    if totals.setup.is_fixed_plan { Caller::Plan } else { Caller::Command }
}

/// What no seed of any scenario tried. The list is empty unless the report is a pass.
pub fn not_tested(report: &Report<'_>) -> Vec<Untested> {
    if report.exit != Exit::Passed {
        return Vec::new();
    }
    let mut combined = Tested::default();
    for scenario in report.scenarios {
        combined.add(&tested(&scenario.totals));
    }
    combined.untested(report.scenarios.first().map_or(Caller::Command, |scenario| caller(&scenario.totals)))
}

/// The table for the HTML report, if a pass has left anything untested.
pub(crate) fn table(report: &Report<'_>) -> Option<Section> {
    let row = |topic: Untested| vec![topic.what, topic.remedy];
    let rows: Vec<_> = not_tested(report).into_iter().map(row).collect();
    if rows.is_empty() {
        return None;
    }
    let note = "These never reached the program, so the pass says nothing about them.";
    Some(Section::plain(vec!["attack or fault", "how to enable it"], rows).with_note(note))
}
