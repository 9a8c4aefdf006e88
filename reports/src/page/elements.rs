//! The HTML elements that all reports share: the document, the verdict, failures, definition lists and
//! tables.

use super::diagram::{filter_rules, timeline};
use crate::failure::{Exit, Failure, worst_first};
use crate::format::count;
use crate::plot::style_sheet;
use crate::sections::Section;
use crate::sections::style::{StyledCell, Tone};
use crate::timeline::Timeline;
use maud::{DOCTYPE, Html, html};

const STYLE: &str = include_str!("style.css");

/// Wraps `body` in a complete HTML document.
pub(super) fn page(title: &str, body: &Html) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " \u{2013} Groundhog" }
                style { (Html::from_already_escaped_const(STYLE)) (Html::from_already_escaped(filter_rules())) (Html::from_already_escaped(style_sheet())) }
            }
            body { (body) }
        }
    };
    page.into_string()
}

/// The line under the title.
pub(super) fn verdict_line(verdict: &StyledCell, explanation: &str) -> Html {
    let class = verdict.tone.map_or("", Tone::css_class);
    html! { p.verdict.(class) { b { (verdict.text) } (explanation) } }
}

/// Renders failures, worst first, each with its name (`what`), description (`saw`) and sequence diagram
/// (`story`).
///
/// A diagram has only some events of its run. Each of `timelines` is a diagram plus further events, which are
/// hidden by default. A failure is shown with the timeline of its diagram, if there is one.
pub(super) fn failures(failures: &[Failure], timelines: &[Timeline]) -> Html {
    let sorted = worst_first(failures);
    let boxes: Vec<&[&Failure]> = sorted.chunk_by(|one, next| are_unfinished_together(one, next)).collect();
    // Only the first diagram starts expanded.
    let first_with_diagram = boxes.iter().position(|group| group[0].story.is_some());
    html! {
        @for (index, group) in boxes.into_iter().enumerate() {
            @let failure = group[0];
            div.alarm.(Tone::for_exit(failure.exit).css_class()) {
                @if group.len() == 1 {
                    h2 { (failure.exit.verdict()) " " code { (failure.what) } }
                    p { (failure.saw) }
                } @else {
                    h2 { (failure.exit.verdict()) }
                    dl.facts { @for failure in group { dt { (failure.what) } dd { (failure.saw) } } }
                }
                @if let Some(repeat) = &failure.repeat { pre { (repeat) } }
                @if !failure.details.is_empty() { (failure_details(failure)) }
                @if let Some(diagram) = &failure.story {
                    details open[Some(index) == first_with_diagram] {
                        summary { "Timeline" }
                        @if !diagram.planned.is_empty() && !has_plan_detail(failure) {
                            ul { @for sentence in &diagram.planned { li { (sentence) } } }
                        }
                        @match timelines.iter().find(|timeline| timeline.story() == diagram) {
                            Some(with_hidden_events) => (timeline(with_hidden_events)),
                            None => (timeline(&Timeline::from_diagram(diagram))),
                        }
                    }
                }
            }
        }
    }
}

/// The failures that an older build has too.
pub(super) fn known_failures(known: &[Failure]) -> Html {
    html! {
        h2.part { "Known failures" }
        p.note { "The last good run would have had these, or they were accepted, so they do not change the verdict." }
        @for failure in known {
            div.alarm.incomplete {
                h2 { (Failure::KNOWN) " " code { (failure.what) } }
                p { (failure.saw) }
                @for command in failure.repeat.iter().chain(&failure.keep) { pre { (command) } }
                (failure_details(failure))
            }
        }
    }
}

/// The failures that were shrunk, and then the heading of the rest of the report, whose nodes and times differ.
pub(super) fn minimal_cases(mut shrunk: Vec<Failure>, timelines: &[Timeline], is_single_run: bool) -> Html {
    for failure in &mut shrunk {
        // These are violations of the original run, which has a chapter for them.
        failure.details.retain(|(label, _)| *label != Failure::ALSO_VIOLATED);
    }
    html! {
        h2.part { "Minimal case" @if shrunk.len() > 1 { "s" } }
        p.note { "A shrunk plan that still violates the invariant. It has its own nodes, messages and times." }
        (failures(&shrunk, timelines))
        h2.part { "Original run" @if !is_single_run { "s" } }
        p.note { "The counts in the verdict, and everything below, are from before shrinking." }
    }
}

/// Whether both only report unfinished work that one command would finish, so that they can share a box.
fn are_unfinished_together(one: &Failure, other: &Failure) -> bool {
    let is_unfinished = |failure: &Failure| {
        failure.exit == Exit::Incomplete && failure.details.is_empty() && failure.story.is_none()
    };
    is_unfinished(one) && is_unfinished(other) && one.repeat == other.repeat
}

/// Whether the details already list the plan, so that the diagram need not repeat it.
fn has_plan_detail(failure: &Failure) -> bool {
    failure.details.iter().any(|(label, _)| *label == Failure::PLAN)
}

fn failure_details(failure: &Failure) -> Html {
    let failure = failure.without_output();
    let entries: Vec<_> =
        failure.shown_details().map(|(label, text)| (*label, detail(label, text))).collect();
    facts(&entries)
}

/// The value of a failure's detail. Its lines are separate items.
fn detail(label: &str, text: &str) -> Html {
    if label == Failure::SCENARIO_FILE {
        return html! { pre { (text) } };
    }
    html! { @if text.contains('\n') { ul { @for line in text.lines() { li { (line) } } } } @else { (text) } }
}

/// A definition list.
pub(super) fn facts(entries: &[(&str, Html)]) -> Html {
    html! { dl.facts { @for (term, definition) in entries { dt { (term) } dd { (definition) } } } }
}

/// A table with more rows than this is truncated, with a note.
const MAX_ROWS: usize = 500;

/// Tables with at least this many columns are stacked on narrow screens.
const MANY_COLUMNS: usize = 5;

/// The note and the table of a section.
pub(super) fn section(section: &Section) -> Html {
    let Section { note, headings, rows, .. } = section;
    html! {
        @if !rows.is_empty() && !note.is_empty() { p.note { (note) } }
        (table(headings, rows))
    }
}

/// A table in which percentages have a bar and verdicts have a colour.
pub(super) fn table(headings: &[&str], rows: &[Vec<StyledCell>]) -> Html {
    let is_wide = headings.len() >= MANY_COLUMNS;
    html! {
        @if rows.is_empty() { p.none { "None." } } @else {
            table.stacked[is_wide] {
                thead { tr { @for name in headings { th { (name) } } } }
                tbody {
                    @for row in rows.iter().take(MAX_ROWS) {
                        tr {
                            @for (cell, name) in row.iter().zip(headings) {
                                // A stacked table repeats the heading in each cell. `--share` is the bar's
                                // length.
                                td class=[cell.tone.map(Tone::css_class)] data-head=[is_wide.then_some(name)]
                                    style=[cell.bar_percent.map(|share| format!("--share:{share:.1}%"))] {
                                    (cell.text)
                                }
                            }
                        }
                    }
                }
            }
            @if rows.len() > MAX_ROWS { p.note { "The first " (MAX_ROWS) " of " (count(rows.len() as u64)) "." } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn style_does_not_depend_on_the_text_of_a_cell() {
        // These texts look like verdicts and a percentage, but plain cells get no colour and no bar.
        let row = ["stale", "FAILED", "5 %"].map(str::to_owned).to_vec();
        let html = section(&Section::plain(vec!["a", "b", "c"], vec![row])).into_string();
        assert!(html.contains("<td>stale</td><td>FAILED</td><td>5 %</td>"), "{html}");
        // A cell that is built as a percentage does get a bar.
        let html = table(&["a"], &[vec![StyledCell::percentage(1, 4)]]).into_string();
        assert!(html.contains("--share:25.0%"), "{html}");
    }
}
