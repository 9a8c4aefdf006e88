//! Annotations and step summaries for GitHub Actions.

use super::escape::escape;
use super::text;
use groundhog_reports::failure::worst_first;
use groundhog_reports::{Exit, Failure, Report};
use std::fs::OpenOptions;
use std::io::Write;

/// Annotates the failures and appends them to the step summary. Does nothing outside GitHub Actions.
pub fn publish(report: &Report<'_>, known: &[Failure]) {
    if std::env::var("GITHUB_ACTIONS").as_deref() != Ok("true") {
        return;
    }
    // Standard output may be JSON. `text::err` is bypassed because it escapes workflow commands.
    let _ = std::io::stderr().write_all(annotations(report.failures).as_bytes());
    let Some(file) = std::env::var_os("GITHUB_STEP_SUMMARY") else { return };
    let opened = OpenOptions::new().create(true).append(true).open(file);
    if let Err(error) = opened.and_then(|mut file| file.write_all(step_summary(report, known).as_bytes())) {
        text::err(format_args!("note: cannot write the GitHub step summary: {error}\n"));
    }
}

/// GitHub's limit on annotations per step.
const MAX_ANNOTATIONS: usize = 10;

/// GitHub's annotations and Markdown get no terminal colours.
const KEEP_COLOURS: bool = false;

/// One annotation per failure, the most severe first.
fn annotations(failures: &[Failure]) -> String {
    let line = |failure: &&Failure| {
        let Failure { what: subject, saw: description, .. } = failure;
        let level = if failure.exit.is_failed() { "error" } else { "warning" };
        let repeat =
            failure.repeat.as_ref().map_or_else(String::new, |command| format!("\nrepeat: {command}"));
        // The title is a property of the workflow command, in which `:` and `,` are delimiters.
        let title = escape_annotation(subject).replace(':', "%3A").replace(',', "%2C");
        format!("::{level} title={title}::{}\n", escape_annotation(&format!("{description}{repeat}")))
    };
    worst_first(failures).iter().take(MAX_ANNOTATIONS).map(line).collect()
}

/// Percent-encodes the characters that would end or corrupt a workflow command.
fn escape_annotation(text: &str) -> String {
    escape(text, KEEP_COLOURS).replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

/// The verdict and the failures, as Markdown.
fn step_summary(report: &Report<'_>, known: &[Failure]) -> String {
    let (seeds, passed) = report.seeds_and_passed();
    let mut text = format!("## Groundhog: {}\n\n{passed} of {seeds} seeds passed.\n", report.exit.verdict());
    let new = worst_first(report.failures).into_iter().map(|failure| (failure.exit.verdict(), failure));
    for (verdict, failure) in new.chain(known.iter().map(|failure| (Failure::KNOWN, failure))) {
        let Failure { what: subject, saw: description, repeat, .. } = failure;
        text += &format!("\n- **{verdict}** {}: {}\n", code_span(subject), code_span(description));
        if let Some(repeat) = repeat {
            let fence = backtick_delimiter(repeat, "```");
            let command = escape(repeat, KEEP_COLOURS).replace('\n', "\n  ");
            text += &format!("\n  {fence}sh\n  {command}\n  {fence}\n");
        }
    }
    if report.exit != Exit::Passed {
        text += "\nSee `report.html` for details.\n";
    }
    text
}

/// Markdown that shows the text literally, without links, images or HTML.
fn code_span(text: &str) -> String {
    let ticks = backtick_delimiter(text, "`");
    let padding = if text.contains('`') { " " } else { "" };
    format!("{ticks}{padding}{}{padding}{ticks}", text.replace(char::is_control, " "))
}

/// A run of backticks, no shorter than `shortest`, that does not occur in the text.
fn backtick_delimiter(text: &str, shortest: &str) -> String {
    let mut ticks = shortest.to_owned();
    while text.contains(&ticks) {
        ticks.push('`');
    }
    ticks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_leave_its_code_span() {
        assert_eq!(code_span("flush_us"), "`flush_us`");
        assert_eq!(code_span("`\n# [a](b)"), "`` ` # [a](b) ``");
    }

    #[test]
    fn annotations_are_ordered_by_severity_and_escaped() {
        let late = Failure::new(Exit::Incomplete, "seeds", "no time");
        let broken = Failure::new(Exit::Broken, "a:b,c", "100 %\nsure").repeat("groundhog run x");
        let expected = "::error title=a%3Ab%2Cc::100 %25%0Asure%0Arepeat: groundhog run x\n::warning title=seeds::no time\n";
        assert_eq!(annotations(&[late, broken]), expected);
    }
}
