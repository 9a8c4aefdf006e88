//! Coverage points for how sequences advance in receivers' windows and senders' leases.

use crate::protections::streams::invariants::prelude::*;
use crate::protections::streams::model::stored_records::WINDOW_SLOTS;

/// The progress of one stream at one node.
#[derive(Default)]
struct StreamProgress {
    /// The highest sequence admitted since the stream last started.
    highest: Option<u64>,
    /// The connection whose window last accepted something.
    link: Option<u32>,
    /// Whether it was retired and has admitted nothing since.
    is_retired: bool,
    /// The last sequence that was sent, and the incarnation that sent it.
    exposed: Option<(u64, Life)>,
}

/// Counts the coverage points of windows and leases.
#[derive(Default)]
pub struct Windows {
    streams: DenseMap<RecordNumber, StreamProgress>,
    /// The node that first signed each sequence. `None` unless two runtimes share an account.
    signed: Option<FxHashMap<(StreamNumber, u64), NodeId>>,
}

impl Monitor for Windows {
    reads!(Seen { Exposed Answered } Engine { Retired });

    fn begin(&mut self, plan: &Plan) -> bool {
        self.signed = plan.second_runtimes().next().map(|_| FxHashMap::default());
        true
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            Event::Seen(Observed::Exposed { node, life, transaction, .. }) => {
                let sequence = transaction.sequence.0;
                let before = self.streams.at(now.record()).exposed.replace((sequence, life));
                let skips =
                    |(last, earlier): (u64, Life)| earlier < life && sequence > last.saturating_add(1);
                found.reached_if(before.is_some_and(skips), Point::LeaseGap);
                if let Some(signed) = &mut self.signed {
                    let first = *signed.entry((now.numbers.stream(), sequence)).or_insert(node);
                    found.reached_if(first != node && now.fates.life(first).is_some(), Point::TwoAtOnce);
                }
            }
            Event::Seen(Observed::Answered { message, node, life, transaction, answer, .. }) => {
                let Answer::Verdict(verdict) = answer else { return };
                self.streams.at(now.record()).count_verdict(transaction.sequence.0, verdict, now.link, found);
                if verdict == VerdictKind::Replay {
                    let before = message.and_then(|message| now.fates.dispatched_by(message));
                    let is_restarted = before.is_some_and(|(at, earlier)| at == node && earlier < life);
                    found.reached_if(is_restarted, Point::ReplayAfterRestart);
                }
            }
            Event::Engine { event: Report::Own(EngineEvent::Retired { .. }), .. } => {
                self.streams.at(now.record()).is_retired = true;
            }
            _ => {}
        }
    }
}

impl StreamProgress {
    fn count_verdict(&mut self, sequence: u64, verdict: VerdictKind, link: Option<u32>, found: &mut Found) {
        if link.is_some() && verdict.dispatches() {
            found.reached(Point::LinkWindowUsed);
            let before = std::mem::replace(&mut self.link, link);
            found.reached_if(before.is_some() && before != link, Point::LinkGenerationEnded);
        }
        let highest = self.highest.unwrap_or(sequence);
        let is_below = sequence.saturating_add(WINDOW_SLOTS) <= highest;
        found.reached_if(verdict == VerdictKind::Redelivered && is_below, Point::RedeliveredBelow);
        if !verdict.admits() {
            return;
        }
        let skips = verdict == VerdictKind::Advance && sequence > highest.saturating_add(1);
        found.reached_if(verdict == VerdictKind::Late, Point::WindowLate);
        found.reached_if(skips, Point::AdvanceOverGap);
        found.reached_if(std::mem::take(&mut self.is_retired), Point::RetiredBeganAgain);
        // A stream that starts again may do so below its previous highest sequence.
        let begins = verdict == VerdictKind::First;
        self.highest = Some(if begins { sequence } else { sequence.max(highest) });
    }
}
