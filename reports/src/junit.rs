//! Renders verdicts as JUnit XML.
//!
//! GitLab merges cases with equal names and shows only a failure's text. Jenkins shows one failure per case,
//! and GitHub reporters use `message` as the headline. Each [`Failure`] of the report, called a *cause* here,
//! is therefore a uniquely named case with self-contained text.

use crate::failure::{Failure, block, exit, known_block};
use crate::format::reserve_unique_name;
use crate::report::Report;
use crate::requirement::Standing;
use crate::scenario_facts::{RowVerdict, ScenarioFacts};
use crate::text::replace_invalid_xml_characters;
use maud::html;
use std::collections::BTreeSet;
use std::time::Duration;

/// The line width of a failure's text.
const WIDTH: usize = 100;

/// XML cannot hold ANSI escape sequences.
const USE_COLOUR: bool = false;

/// A scenario, a requirement, or another group of checks.
struct Group {
    class: &'static str,
    name: String,
    has_passed: bool,
    time_ms: u128,
}

/// Renders `junit.xml`, with a test case for each scenario and each other group of checks that passed, and
/// one for each cause of failure. Each known failure is a skipped case.
pub(crate) fn junit(report: &Report<'_>) -> String {
    let known = report.known;
    let unfinished = unfinished_command(report);
    let mut taken_names = BTreeSet::new();
    let (passed, others): (Vec<_>, Vec<_>) = groups(report).into_iter().partition(|group| group.has_passed);
    let passed = Vec::from_iter(
        passed.iter().map(|group| (reserve_unique_name(&mut taken_names, group.name.clone()), group)),
    );
    let mut causes = Vec::new();
    for failure in report.failures.iter().chain(&unfinished) {
        causes.push((reserve_unique_name(&mut taken_names, failure.what.clone()), failure));
    }

    // The verdict `FAILED` is a JUnit failure. An inconclusive verdict is a JUnit error.
    let is_failed = |failure: &Failure| failure.exit.is_failed();
    let failures = causes.iter().filter(|(_, failure)| is_failed(failure)).count();
    let errors = causes.len() - failures;
    let tests = passed.len() + causes.len() + known.len();

    // The causes share the time of the groups that did not pass.
    let others_ms: u128 = others.iter().map(|group| group.time_ms).sum();
    let time_per_cause = seconds(others_ms / causes.len().max(1) as u128);
    let time = seconds(report.real.as_millis());
    let xml = html! {
        testsuites tests=(tests) failures=(failures) errors=(errors) time=(time) { "\n"
            testsuite name="groundhog" tests=(tests) failures=(failures) errors=(errors) skipped=(known.len()) time=(time) { "\n"
                @for (name, group) in passed {
                    testcase classname=(group.class) name=(name) time=(seconds(group.time_ms)) {} "\n"
                }
                @for (name, failure) in causes {
                    testcase classname="groundhog.failure" name=(name) time=(time_per_cause) {
                        @let text = block(&[failure.without_output()], WIDTH, USE_COLOUR);
                        @if is_failed(failure) {
                            failure message=(failure.saw) type=(failure.exit.verdict()) { (text) }
                        } @else {
                            error message=(failure.saw) type=(failure.exit.verdict()) { (text) }
                        }
                    } "\n"
                }
                @for failure in known {
                    @let name = reserve_unique_name(&mut taken_names, format!("known {}", failure.what));
                    testcase classname="groundhog.known" name=(name) time=(seconds(0)) {
                        skipped message=(failure.saw) { (known_block(&[failure.without_output()], WIDTH)) }
                    } "\n"
                }
            } "\n"
        }
    };
    let xml = replace_invalid_xml_characters(&xml.into_string());
    format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{xml}\n")
}

/// An extra cause for a report that is written while the command still runs. Without it, the file would look
/// like a pass if the command were killed.
fn unfinished_command(report: &Report<'_>) -> Option<Failure> {
    // Only an interim report has a verdict that its failures do not explain.
    let is_interim = exit(report.failures) != report.exit;
    let description = "the command was still running when this file was written";
    is_interim.then(|| Failure::new(report.exit, "the command", description))
}

fn groups(report: &Report<'_>) -> Vec<Group> {
    let mut groups = Vec::new();
    for (index, part) in report.parts.iter().enumerate() {
        let time_ms = report.part_times.get(index).map_or(0, Duration::as_millis);
        let has_passed = part.row_verdict() == RowVerdict::PASSED;
        groups.push(Group { class: "groundhog", name: part.what.to_owned(), has_passed, time_ms });
    }
    for (index, scenario) in report.scenarios.iter().enumerate() {
        let measured = report.scenario_times.get(index);
        groups.push(Group {
            class: "groundhog.scenario",
            name: scenario.totals.scenario.clone(),
            has_passed: scenario.row_verdict() == RowVerdict::PASSED,
            time_ms: measured.map_or_else(|| estimated_ms(report, scenario), Duration::as_millis),
        });
    }
    for result in report.requirements {
        let name = format!("{} in {}", result.text, result.scenario);
        let has_passed = result.standing == Standing::Met;
        groups.push(Group { class: "groundhog.requirement", name, has_passed, time_ms: 0 });
    }
    groups
}

/// Divides the elapsed time by the number of events, for a caller that has measured nothing else.
fn estimated_ms(report: &Report<'_>, scenario: &ScenarioFacts) -> u128 {
    let events: u128 = report.scenarios.iter().map(|scenario| u128::from(scenario.totals.events)).sum();
    report.real.as_millis() * u128::from(scenario.totals.events) / events.max(1)
}

fn seconds(ms: u128) -> String {
    format!("{}.{:03}", ms / 1_000, ms % 1_000)
}
