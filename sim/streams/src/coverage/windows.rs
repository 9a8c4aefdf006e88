//! Coverage points for how sequences advance in receivers' windows and senders' leases.

use crate::invariants::prelude::*;
use crate::model::stored_records::WINDOW_SLOTS;

#[derive(Default)]
struct StreamProgress {
    /// The highest sequence admitted since the stream last started.
    highest: Option<u64>,
    /// The connection whose in-memory window last accepted a link-local transaction.
    last_link: Option<u32>,
    /// Whether it was retired and has admitted nothing since.
    is_retired: bool,
    /// The last sequence that was sent, and the incarnation that sent it.
    last_sent: Option<(u64, Life)>,
}

/// Counts the coverage points of windows and leases.
#[derive(Default)]
pub struct Windows {
    streams: DenseMap<RecordNumber, StreamProgress>,
    /// The node that first signed each sequence of each stream. `None` unless two nodes share an account.
    first_signers: Option<FxHashMap<(StreamNumber, u64), NodeId>>,
}

impl Monitor for Windows {
    reads!(Seen { Exposed Answered } Engine { Retired });

    fn begin(&mut self, plan: &Plan) -> bool {
        // A second runtime is another node that runs with the same account.
        self.first_signers = plan.second_runtimes().next().map(|_| FxHashMap::default());
        true
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            Event::Seen(Observed::Exposed { node, life, transaction, .. }) => {
                let sequence = transaction.sequence.0;
                self.streams.at(now.record()).count_sent(sequence, life, found);
                self.count_second_signer(node, sequence, now, found);
            }
            Event::Seen(Observed::Answered { message, node, life, transaction, answer, .. }) => {
                let Answer::Verdict(verdict) = answer else { return };
                self.streams.at(now.record()).count_verdict(transaction.sequence.0, verdict, now.link, found);
                if verdict == VerdictKind::Replay
                    && let Some(message) = message
                    && let Some((dispatcher, dispatch_life)) = now.fates.dispatched_by(message)
                {
                    found.reached_if(dispatcher == node && dispatch_life < life, Point::ReplayAfterRestart);
                }
            }
            Event::Engine { event: Report::Own(EngineEvent::Retired { .. }), .. } => {
                self.streams.at(now.record()).is_retired = true;
            }
            _ => {}
        }
    }
}

impl Windows {
    /// Counts a sequence that `node` signs although another running copy of it has already done so.
    fn count_second_signer(&mut self, node: NodeId, sequence: u64, now: &Now<'_>, found: &mut Found) {
        let Some(first_signers) = &mut self.first_signers else { return };
        let first_signer = *first_signers.entry((now.numbers.stream(), sequence)).or_insert(node);
        if first_signer != node {
            let is_first_signer_running = now.fates.life(first_signer).is_some();
            found.reached_if(is_first_signer_running, Point::TwoAtOnce);
        }
    }
}

impl StreamProgress {
    /// Counts a gap in the sent sequences across a restart. A restarted sender resumes after its lease, and
    /// so skips the unused sequences in it.
    fn count_sent(&mut self, sequence: u64, life: Life, found: &mut Found) {
        let Some((previous_sequence, previous_life)) = self.last_sent.replace((sequence, life)) else {
            return;
        };
        let has_gap = sequence > previous_sequence.saturating_add(1);
        found.reached_if(previous_life < life && has_gap, Point::LeaseGap);
    }

    /// Counts the points that a verdict reaches. `link` is the connection if the transaction is link-local.
    fn count_verdict(&mut self, sequence: u64, verdict: VerdictKind, link: Option<u32>, found: &mut Found) {
        if link.is_some() && verdict.dispatches() {
            found.reached(Point::LinkWindowUsed);
            let previous_link = std::mem::replace(&mut self.last_link, link);
            // The stream has moved to a later connection, with a new window.
            found.reached_if(previous_link.is_some() && previous_link != link, Point::LinkGenerationEnded);
        }
        let highest = self.highest.unwrap_or(sequence);
        // Redelivered mail bypasses the window, so it is dispatched even if its sequence is below the window.
        let is_below_window = sequence.saturating_add(WINDOW_SLOTS) <= highest;
        found.reached_if(verdict == VerdictKind::Redelivered && is_below_window, Point::RedeliveredBelow);
        if !verdict.admits() {
            return;
        }
        let skips_sequences = verdict == VerdictKind::Advance && sequence > highest.saturating_add(1);
        found.reached_if(verdict == VerdictKind::Late, Point::WindowLate);
        found.reached_if(skips_sequences, Point::AdvanceOverGap);
        found.reached_if(std::mem::take(&mut self.is_retired), Point::RetiredBeganAgain);
        // A stream that starts again may do so below its previous highest sequence.
        let starts_stream = verdict == VerdictKind::First;
        self.highest = Some(if starts_stream { sequence } else { sequence.max(highest) });
    }
}
