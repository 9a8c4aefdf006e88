//! Captions for the events of streams in a sequence diagram.

use groundhog_core::ledger::observer::Line;
use groundhog_engine::streams::events::{Decision, EngineEvent};
use groundhog_reports::sequence_diagram::Mark;
use groundhog_reports::timeline::{Caption, Message, SequenceNumbers, spaced};
use groundhog_sim::units::NodeId;
use groundhog_streams::event::transaction::{Answer, Transaction};
use groundhog_streams::event::{Event, Observed, Report};

/// The copy number of an original message, as opposed to a duplicate or a replay.
const ORIGINAL: u32 = 0;

/// The caption of an event, or `None` to omit the event from the diagram. The table of sequence numbers is
/// not needed here, because these events carry their own.
pub fn caption(line: &Line<'_>, _: &mut SequenceNumbers) -> Option<Caption> {
    match Event::read(line.event) {
        Some(Event::Engine { node, event: Report::Own(event), .. }) => engine_caption(line, node, &event),
        Some(Event::Seen(event)) => observed_caption(line, &event),
        _ => Some(Caption::verbatim(line, Mark::Plain)),
    }
}

fn engine_caption(line: &Line<'_>, node: NodeId, event: &EngineEvent) -> Option<Caption> {
    use EngineEvent::{CustodyStall, LimitMet, LinkLocal, Quota, Retired, Transition, Unrestorable};
    Some(match *event {
        Transition { decision: Decision::Verdict { verdict, sequence, .. }, staged, record, .. } => {
            let batch = staged.map_or_else(String::new, |batch| format!(", batch {}", batch.0));
            let message = Message::new(line, Some(sequence.0), ORIGINAL);
            Caption::of_message(node, message, "", &format!(": {}{batch}", verdict.id()))
                .with_record(record, record_label(line, "receiver"))
        }
        Transition { decision: Decision::Reserved { lease, .. }, staged, record, .. } => {
            // A reservation inside the current lease writes nothing, and is omitted.
            let batch = staged?;
            Caption::new(line, Mark::Plain, format!("reserves up to #{lease} in batch {}", batch.0))
                .with_record(record, record_label(line, "sender"))
        }
        // Show only successful quota charges. A refused one appears as the message's refusal.
        Quota { charge, .. } if charge.refused.is_none() => {
            Caption::new(line, Mark::Plain, format!("charges {} B to the origin's quota", charge.data_bytes))
        }
        // A record could not be restored at an open, or a new stream was refused at a limit.
        Unrestorable { .. } => Caption::new(line, Mark::Wrong, line.description().to_owned()),
        LimitMet { .. } => Caption::verbatim(line, Mark::Wrong),
        LinkLocal { decision: Decision::Verdict { verdict, sequence, .. }, .. } => {
            let suffix = format!(": {}, by the connection's window in memory", verdict.id());
            Caption::of_message(node, Message::new(line, Some(sequence.0), ORIGINAL), "", &suffix)
        }
        Retired { .. } | CustodyStall { .. } | LinkLocal { .. } => Caption::verbatim(line, Mark::Plain),
        _ => return None,
    })
}

/// Names a stream's record, such as `receiver record of n0->n1/control`.
fn record_label(line: &Line<'_>, table: &str) -> String {
    // Only the accounts of nodes have names.
    match line.subjects.first() {
        Some(stream) => {
            format!("{table} record of n{}->n{}/{}", stream.origin.0, stream.destination.0, line.lane(stream))
        }
        None => format!("{table} record of a stream with an account that no node has"),
    }
}

fn observed_caption(line: &Line<'_>, event: &Observed) -> Option<Caption> {
    let message_of = |transaction: Transaction, copy| Message::new(line, Some(transaction.sequence.0), copy);
    Some(match *event {
        // A signed transaction leaves its sender for the first time.
        Observed::Exposed { message, node, transaction, .. } => Caption::of_message(
            node,
            message_of(transaction, ORIGINAL),
            "signs ",
            &format!(" (message {message})"),
        ),
        Observed::Dispatched { node, transaction, .. } => {
            Caption::of_message(node, message_of(transaction, ORIGINAL), "dispatches ", "").accepting()
        }
        Observed::Answered { node, transaction, passage, answer, .. } => {
            let answer = match answer {
                // The engine's transition already shows the verdict.
                Answer::Verdict(_) => return None,
                Answer::Refused(reason) => format!(": refused: {}", spaced(reason)),
                Answer::FailedBatch => ": failed with its batch".to_owned(),
                Answer::Unscheduled => ": not started, the node is going down".to_owned(),
            };
            Caption::of_message(node, message_of(transaction, passage.copy), "", &answer)
        }
        Observed::Link { .. } => Caption::new(line, Mark::Plain, line.description().to_owned()),
        Observed::ReserveAnswered { refusal: None, .. }
        | Observed::ConnectionAdmitted { .. }
        | Observed::ConnectionRetired { .. }
        | Observed::Arrived { .. }
        | Observed::Handled { .. } => return None,
        _ => Caption::verbatim(line, Mark::Plain),
    })
}

#[cfg(test)]
mod tests {
    use crate::input::arguments::{parse_bug, parse_setting};
    use crate::input::targets;
    use crate::runner::simulate::{RunSettings, gather_from};
    use crate::runner::timeline::diagram;
    use groundhog_reports::timeline::{Until, picture};
    use groundhog_sim::plan::Plan;
    use groundhog_sim::run::RunError;
    use groundhog_sim::run::run_with_logs;

    /// Runs the plan, and draws its sequence diagram as text, `width` columns wide.
    fn render(plan: &Plan, until: Until, width: usize) -> Result<String, RunError> {
        let empty_diagram = diagram(plan, until, Default::default());
        let (outcome, full_diagram) =
            gather_from(run_with_logs, plan, &RunSettings::default(), empty_diagram, |diagram, line| {
                diagram.take(line, true)
            })?;
        Ok(picture(&full_diagram.story(&outcome, width), width))
    }

    fn render_to_first_violation(plan: &Plan, width: usize) -> Result<String, RunError> {
        render(plan, Until::Broken, width)
    }

    /// A plan with few nodes and messages, and with these injected bugs.
    fn plan(bugs: &[&str]) -> Plan {
        let settings = ["nodes=3", "load.bursts=3", "crypto=keyed-hash"];
        let settings = settings.map(|setting| parse_setting(setting).expect("it is a setting"));
        let bugs: Vec<_> = bugs.iter().map(|bug| parse_bug(bug).expect("it is an injected bug")).collect();
        targets::find("crash-mid-batch", &settings).expect("it is in the catalogue")[0].plan(0, &bugs)
    }

    #[test]
    fn a_diagram_ends_with_the_violation_and_fits_a_page() {
        let plan = plan(&["early-release"]);
        for width in [40, 80, 120] {
            let picture = render_to_first_violation(&plan, width).expect("the plan runs");
            let lines: Vec<&str> = picture.lines().collect();
            // Each line of a violation starts with `!!!`. The diagram must end there, so only the footer's
            // notes may follow. They are recognised by their first character, a letter or digit.
            let violation_line =
                lines.iter().rposition(|line| line.starts_with("!!! ")).expect("an invariant is broken");
            let footer: Vec<&&str> =
                lines[violation_line + 1..].iter().filter(|line| !line.is_empty()).collect();
            assert!(
                footer.iter().all(|line| line.starts_with(|letter: char| letter.is_alphanumeric())),
                "{picture}"
            );
            assert!(lines.len() <= 100, "{picture}");
            assert!(lines.iter().all(|line| line.chars().count() <= width), "{picture}");
            // The bug returns a result before its batch is durable, which violates `commit/release`.
            assert!(picture.contains("!!! commit/release:"), "{picture}");
            // The diagram also shows a sender's reservation, with the caption from this module.
            assert!(picture.contains("reserves "), "{picture}");
            // A second run gives the same diagram.
            assert_eq!(picture, render_to_first_violation(&plan, width).expect("the plan runs"));
        }
    }

    #[test]
    fn a_diagram_for_one_invariant_continues_past_other_violations() {
        let plan = plan(&["early-release"]);
        // The bug violates `commit/release` first, and `streams/lease` later.
        let first = render_to_first_violation(&plan, 80).expect("the plan runs");
        let later = render(&plan, Until::Invariant("streams/lease".to_owned()), 80).expect("the plan runs");
        assert!(!first.contains("streams/lease"), "{first}");
        // A violation can wrap over several lines. The colon after the invariant's id marks its first line.
        let violations: Vec<&str> =
            later.lines().filter(|line| line.starts_with("!!! ") && line.contains(": ")).collect();
        assert!(violations.last().is_some_and(|last| last.starts_with("!!! streams/lease:")), "{later}");
    }

    #[test]
    fn a_passing_run_is_drawn_to_its_end() {
        let picture = render_to_first_violation(&plan(&[]), 80).expect("the plan runs");
        // `!!! s` would start a violation of a `streams/` invariant.
        assert!(!picture.contains("!!! s"), "{picture}");
        // A diagram that ends before its run has the note "Events after this point: N."
        assert!(!picture.contains("after this point"), "{picture}");
        assert!(picture.contains("all faults have ended"), "{picture}");
    }
}
