//! Renders verdicts as JUnit XML.
//!
//! GitLab merges cases with equal names and shows only a failure's text. Jenkins shows one failure per case,
//! and GitHub reporters use `message` as the headline. Each [`Failure`] of the report, called a *cause* here,
//! is therefore a uniquely named case with self-contained text.

use crate::failure::{Exit, Failure, block, exit, known_block};
use crate::format::reserve_unique_name;
use crate::report::{Report, ScenarioFacts};
use crate::text::replace_invalid_xml_characters;
use maud::html;
use std::collections::BTreeSet;

/// The line width of a failure's text.
const WIDTH: usize = 100;

/// XML cannot hold ANSI escape sequences.
const USE_COLOUR: bool = false;

/// The test case of a scenario or another group of checks that passed.
struct PassedCase {
    class: &'static str,
    name: String,
    estimated_ms: u128,
}

/// Renders `junit.xml`, with a test case for each scenario and each other group of checks that passed, and
/// one for each cause of failure. Each of the `known` failures is a skipped case.
pub(crate) fn junit(report: &Report<'_>, known: &[Failure]) -> String {
    let unfinished = unfinished_command(report);
    let mut taken_names = BTreeSet::new();
    let passed = passed_cases(report, &mut taken_names);
    let mut causes = Vec::new();
    for failure in report.failures.iter().chain(&unfinished) {
        causes.push((reserve_unique_name(&mut taken_names, failure.what.clone()), failure));
    }

    // The verdict `FAILED` is a JUnit failure. An inconclusive verdict is a JUnit error.
    let is_failed = |failure: &Failure| failure.exit.is_failed();
    let failures = causes.iter().filter(|(_, failure)| is_failed(failure)).count();
    let errors = causes.len() - failures;
    let tests = passed.len() + causes.len() + known.len();

    // The causes share the real time that the passed cases leave over.
    let elapsed_ms = report.real.as_millis();
    let passed_ms: u128 = passed.iter().map(|case| case.estimated_ms).sum();
    let time = seconds(elapsed_ms);
    let time_per_cause = seconds((elapsed_ms - passed_ms) / causes.len().max(1) as u128);
    let xml = html! {
        testsuites tests=(tests) failures=(failures) errors=(errors) time=(time) { "\n"
            testsuite name="groundhog" tests=(tests) failures=(failures) errors=(errors) skipped=(known.len()) time=(time) { "\n"
                @for case in passed {
                    testcase classname=(case.class) name=(case.name) time=(seconds(case.estimated_ms)) {} "\n"
                }
                @for (name, failure) in causes {
                    testcase classname="groundhog.failure" name=(name) time=(time_per_cause) {
                        @let text = block(std::slice::from_ref(failure), WIDTH, USE_COLOUR);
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
                        skipped message=(failure.saw) { (known_block(std::slice::from_ref(failure), WIDTH)) }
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

/// A case for each group of checks and each scenario that passed. Adds their names to `taken_names`.
fn passed_cases(report: &Report<'_>, taken_names: &mut BTreeSet<String>) -> Vec<PassedCase> {
    let mut unique_name = |name: &str| reserve_unique_name(taken_names, name.to_owned());
    let mut passed = Vec::new();
    for part in report.parts.iter().filter(|part| part.verdict == Exit::Passed) {
        passed.push(PassedCase { class: "groundhog", name: unique_name(part.what), estimated_ms: 0 });
    }
    for scenario in report.scenarios.iter().filter(|scenario| scenario.exit() == Exit::Passed) {
        passed.push(PassedCase {
            class: "groundhog.scenario",
            name: unique_name(scenario.totals.scenario.as_str()),
            estimated_ms: estimated_ms(report, scenario),
        });
    }
    passed
}

/// Scenarios run interleaved on all cores, so the elapsed time is divided among them by their number of
/// events.
fn estimated_ms(report: &Report<'_>, scenario: &ScenarioFacts) -> u128 {
    let events: u128 = report.scenarios.iter().map(|scenario| u128::from(scenario.totals.events)).sum();
    report.real.as_millis() * u128::from(scenario.totals.events) / events.max(1)
}

fn seconds(ms: u128) -> String {
    format!("{}.{:03}", ms / 1_000, ms % 1_000)
}
