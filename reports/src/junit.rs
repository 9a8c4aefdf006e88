//! Renders verdicts as JUnit XML.
//!
//! GitLab merges cases with equal names and shows only a failure's text. Jenkins shows one failure per case, and GitHub
//! reporters use `message` as the headline. Each cause is therefore a uniquely named case with self-contained text.

use crate::failure::{Exit, Failure, block, exit};
use crate::format::unused;
use crate::report::{Report, ScenarioFacts};
use crate::text::xml_characters;
use maud::html;
use std::collections::BTreeSet;

/// The line width of a failure's text.
const WIDTH: usize = 100;

/// Renders `junit.xml`, with a test case for each scenario and part that passed, and one for each cause of
/// failure.
pub(crate) fn junit(report: &Report<'_>) -> String {
    // An interim file must not look like a pass if the command is killed.
    let saw = "the command was still running when this file was written";
    let unfinished =
        (exit(report.failures) != report.exit).then(|| Failure::new(report.exit, "the command", saw));
    let has_passed = |exit: Exit| exit == Exit::Passed;
    let parts =
        report.parts.iter().filter(|part| has_passed(part.verdict)).map(|part| ("groundhog", part.what, 0));
    let scenarios = report.scenarios.iter().filter(|scenario| has_passed(scenario.exit()));
    let scenarios = scenarios.map(|scenario| {
        ("groundhog.scenario", scenario.totals.scenario.as_str(), estimated_ms(report, scenario))
    });
    let mut taken = BTreeSet::new();
    let mut name = |name: &str| unused(&mut taken, name.to_owned());
    let passed: Vec<_> = parts.chain(scenarios).map(|(class, what, ms)| (class, name(what), ms)).collect();
    let causes = report.failures.iter().chain(&unfinished);
    let causes: Vec<_> = causes.map(|failure| (name(&failure.what), failure)).collect();
    let is_failed = |failure: &Failure| failure.exit.is_failed();
    let failures = causes.iter().filter(|(_, failure)| is_failed(failure)).count();
    let tests = passed.len() + causes.len();
    let errors = causes.len() - failures;
    let time = seconds(report.real.as_millis());
    let passed_ms: u128 = passed.iter().map(|(_, _, ms)| ms).sum();
    let time_per_cause = seconds((report.real.as_millis() - passed_ms) / causes.len().max(1) as u128);
    let xml = html! {
        testsuites tests=(tests) failures=(failures) errors=(errors) time=(time) { "\n"
            testsuite name="groundhog" tests=(tests) failures=(failures) errors=(errors) skipped="0" time=(time) { "\n"
                @for (class, name, ms) in passed { testcase classname=(class) name=(name) time=(seconds(ms)) {} "\n" }
                @for (name, failure) in causes {
                    testcase classname="groundhog.failure" name=(name) time=(time_per_cause) {
                        @let text = block(std::slice::from_ref(failure), WIDTH, false);
                        @if is_failed(failure) {
                            failure message=(failure.saw) type=(failure.exit.verdict()) { (text) }
                        } @else {
                            error message=(failure.saw) type=(failure.exit.verdict()) { (text) }
                        }
                    } "\n"
                }
            } "\n"
        }
    };
    let xml = xml_characters(&xml.into_string());
    format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{xml}\n")
}

/// Scenarios run interleaved on all cores, so the elapsed time is divided among them by their number of events.
fn estimated_ms(report: &Report<'_>, scenario: &ScenarioFacts) -> u128 {
    let events: u128 = report.scenarios.iter().map(|scenario| u128::from(scenario.totals.events)).sum();
    report.real.as_millis() * u128::from(scenario.totals.events) / events.max(1)
}

fn seconds(ms: u128) -> String {
    format!("{}.{:03}", ms / 1_000, ms % 1_000)
}
