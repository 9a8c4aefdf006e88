//! Checks invariants across all incarnations of the worker, using only the transactions it signed and dispatched.

use groundhog_engine::streams::SEQUENCE_LEASE;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::streams::invariants::at_most_once::AtMostOnce;
use groundhog_sim::streams::invariants::honest::Honest;
use groundhog_sim::streams::invariants::lease::Lease;
use groundhog_sim::streams::invariants::one_digest::OneDigest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A transaction's digest.
pub type Digest = [u8; 32];

/// One line of a worker's report to its parent.
#[derive(Debug, Serialize, Deserialize)]
pub enum Line {
    /// The worker has started to write a batch.
    Begun,
    /// The batch is durable.
    Durable,
    /// A signed transaction leaves the sender. Its sequence reservation has already been released.
    Exposed {
        digest: Digest,
        stream: String,
        sequence: u64,
        /// The encoded payload, as the peer delivers it.
        payload: Vec<u8>,
    },
    /// The transaction with this digest is dispatched. Its admission has already been released.
    Admitted(Digest),
    /// The transaction with this digest was refused for this reason.
    Refused(Digest, String),
}

/// A transaction that has left its sender.
#[derive(Debug)]
pub struct ExposedTransaction {
    /// The encoded payload, as the peer delivered it.
    pub payload: Vec<u8>,
    name: String,
    exposed_in: u32,
    admitted_in: Option<u32>,
}

/// Checks the lines that the workers report, and counts the results.
#[derive(Debug, Default)]
pub struct KillChecker {
    /// The current incarnation, from 1.
    pub incarnation: u32,
    /// Whether a batch is being written.
    pub is_writing: bool,
    /// Every transaction that left its sender, in order.
    pub exposed: Vec<ExposedTransaction>,
    /// Transactions admitted in the incarnation that signed them.
    pub admitted: u64,
    /// Transactions first admitted on resubmission, after a kill.
    pub admitted_later: u64,
    /// Resubmitted transactions that were refused, by reason.
    pub refused: BTreeMap<String, u64>,
    /// The largest number of sequences that one stream skipped per kill.
    pub most_skipped: u64,
    /// The index of each transaction in `exposed`.
    indices: BTreeMap<Digest, usize>,
    sequences: BTreeMap<(String, u64), Digest>,
    /// Each stream's next sequence number, and the incarnation that last used the stream.
    streams: BTreeMap<String, (u64, u32)>,
    /// For each violated invariant, the description of the first violation and the number of violations.
    violated: BTreeMap<&'static str, (String, u64)>,
}

impl KillChecker {
    /// Records the start of a new worker.
    pub fn start_incarnation(&mut self) {
        self.incarnation += 1;
        self.is_writing = false;
    }

    /// Checks the next line from the current worker.
    pub fn line(&mut self, line: Line) {
        let incarnation = self.incarnation;
        match line {
            Line::Begun => self.is_writing = true,
            Line::Durable => self.is_writing = false,
            Line::Exposed { digest, stream, sequence, payload } => {
                let name = format!("{stream}#{sequence}");
                let before = self.sequences.insert((stream.clone(), sequence), digest);
                if before.is_some_and(|before| before != digest) {
                    let saw = format!("{name} was signed with a second digest in boot {incarnation}");
                    self.record_violation(OneDigest::ID, saw);
                }
                self.check_skipped(stream, sequence);
                self.indices.insert(digest, self.exposed.len());
                self.exposed.push(ExposedTransaction {
                    payload,
                    name,
                    exposed_in: incarnation,
                    admitted_in: None,
                });
            }
            Line::Admitted(digest) => {
                let exposed = &mut self.exposed[self.indices[&digest]];
                match exposed.admitted_in.replace(incarnation) {
                    Some(before) => {
                        let saw =
                            format!("{} was admitted twice (boots {before} and {incarnation})", exposed.name);
                        self.record_violation(AtMostOnce::ID, saw);
                    }
                    None if exposed.exposed_in == incarnation => self.admitted += 1,
                    None => self.admitted_later += 1,
                }
            }
            Line::Refused(digest, reason) => {
                let ExposedTransaction { name, exposed_in, .. } = &self.exposed[self.indices[&digest]];
                // A transaction from an earlier incarnation may already have been admitted there.
                if *exposed_in < incarnation {
                    *self.refused.entry(reason).or_default() += 1;
                } else {
                    self.record_violation(
                        Honest::ID,
                        format!("{name} was refused on its first submission: {reason}"),
                    );
                }
            }
        }
    }

    /// Checks that a stream skips at most one lease per kill.
    fn check_skipped(&mut self, stream: String, sequence: u64) {
        // Before a stream's first sequence, each killed incarnation may have reserved a lease without using
        // it.
        let (next, incarnation) = self.streams.get(&stream).copied().unwrap_or((0, 1));
        let (kills, skipped) = (u64::from(self.incarnation - incarnation), sequence.saturating_sub(next));
        if skipped > kills * SEQUENCE_LEASE.get() {
            let saw = format!("{stream} skipped {skipped} sequences before #{sequence}, over {kills} kills");
            self.record_violation(Lease::ID, saw);
        }
        self.most_skipped = self.most_skipped.max(skipped.div_ceil(kills.max(1)));
        self.streams.insert(stream, (next.max(sequence + 1), self.incarnation));
    }

    fn record_violation(&mut self, invariant: &'static str, saw: String) {
        self.violated.entry(invariant).or_insert((saw, 0)).1 += 1;
    }

    /// The number of violations of an invariant.
    pub fn times(&self, invariant: &str) -> u64 {
        self.violated.get(invariant).map_or(0, |(_, times)| *times)
    }

    /// One failure per violated invariant, with its first violation and the number of further ones.
    pub fn failures(&self) -> Vec<Failure> {
        let failure = |(invariant, (saw, times)): (&&str, &(String, u64))| {
            let more = if *times > 1 { format!(", and {} more", times - 1) } else { String::new() };
            Failure::new(Exit::Broken, *invariant, format!("{saw}{more}"))
        };
        self.violated.iter().map(failure).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exposed(sequence: u64, id: u8) -> Line {
        Line::Exposed { digest: [id; 32], stream: "a".to_owned(), sequence, payload: vec![id] }
    }

    /// Checks the lines of these incarnations, and returns the checker and the violated invariants.
    fn violated(incarnations: Vec<Vec<Line>>) -> (KillChecker, Vec<&'static str>) {
        let mut checker = KillChecker::default();
        for incarnation in incarnations {
            checker.start_incarnation();
            incarnation.into_iter().for_each(|line| checker.line(line));
        }
        let violated = checker.violated.keys().copied().collect();
        (checker, violated)
    }

    #[test]
    fn a_replay_after_a_kill_is_counted_if_refused_and_a_violation_if_admitted() {
        let refused = || Line::Refused([1; 32], "replay".to_owned());
        let (checker, none) = violated(vec![vec![exposed(0, 1), Line::Admitted([1; 32])], vec![refused()]]);
        assert_eq!((none, checker.refused["replay"]), (vec![], 1));
        let twice = vec![vec![exposed(0, 1), Line::Admitted([1; 32])], vec![Line::Admitted([1; 32])]];
        assert_eq!(violated(twice).1, [AtMostOnce::ID]);
        assert_eq!(violated(vec![vec![exposed(0, 1), refused()]]).1, [Honest::ID], "it came first");
    }

    #[test]
    fn a_sequence_has_one_digest_and_a_kill_skips_a_lease_at_most() {
        let (checker, none) = violated(vec![vec![exposed(0, 1), exposed(1, 2)], vec![exposed(66, 3)]]);
        assert_eq!((none, checker.most_skipped), (vec![], 64));
        assert_eq!(
            violated(vec![vec![exposed(0, 1)], vec![exposed(66, 3)]]).1,
            [Lease::ID],
            "65 were skipped"
        );
        assert_eq!(violated(vec![vec![exposed(0, 1), exposed(2, 2)]]).1, [Lease::ID], "no kill was between");
        assert_eq!(violated(vec![vec![exposed(0, 1)], vec![exposed(0, 2)]]).1, [OneDigest::ID]);
    }
}
