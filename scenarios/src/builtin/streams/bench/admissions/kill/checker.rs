//! The checker of `groundhog bench admissions --kill`.
//!
//! The checker reads only the [`Line`]s that the workers print. It checks that no transaction is admitted
//! twice, no sequence number is signed twice, no new transaction is refused, and a kill skips at most one
//! lease of sequences.

use groundhog_engine::streams::SEQUENCE_LEASE;
use groundhog_reports::{Exit, Failure};
use groundhog_streams::invariants::at_most_once::AtMostOnce;
use groundhog_streams::invariants::honest::Honest;
use groundhog_streams::invariants::lease::Lease;
use groundhog_streams::invariants::one_digest::OneDigest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub type Digest = [u8; 32];

/// One line of a worker's report to its parent.
#[derive(Debug, Serialize, Deserialize)]
pub enum Line {
    /// The worker has started to write a batch.
    Begun,
    /// The batch is durable.
    Durable,
    /// A signed transaction leaves the sender. The engine has already returned its sequence number.
    Exposed {
        digest: Digest,
        stream: String,
        sequence: u64,
        /// The encoded payload, as the peer delivers it.
        payload: Vec<u8>,
    },
    /// The transaction with this digest is dispatched. The engine has already returned its verdict.
    Admitted(Digest),
    /// The transaction with this digest was refused for this reason.
    Refused(Digest, String),
}

/// A transaction that has left its sender.
#[derive(Debug)]
pub struct ExposedTransaction {
    /// The encoded payload, as the peer delivered it.
    pub payload: Vec<u8>,
    /// `STREAM#SEQUENCE`, for messages.
    name: String,
    /// The incarnation that signed it.
    exposed_in: u32,
    /// The last incarnation that admitted it.
    admitted_in: Option<u32>,
}

/// How far a stream's sequence numbers have advanced.
#[derive(Clone, Copy, Debug)]
struct StreamProgress {
    next_sequence: u64,
    /// The incarnation that last used the stream.
    incarnation: u32,
}

/// The violations of one invariant.
#[derive(Debug)]
struct Violations {
    first_description: String,
    count: u64,
}

/// Checks the lines that the workers report, and counts the results.
#[derive(Debug, Default)]
pub struct KillChecker {
    /// The current incarnation, from 1.
    pub incarnation: u32,
    /// Whether a batch is being written. The report uses it to count the kills that interrupted a batch.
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
    /// The digest that was last signed for each stream and sequence number.
    digests: BTreeMap<(String, u64), Digest>,
    streams: BTreeMap<String, StreamProgress>,
    /// The violations by invariant id.
    violated: BTreeMap<&'static str, Violations>,
}

impl KillChecker {
    /// Records the start of a new worker.
    pub fn start_incarnation(&mut self) {
        self.incarnation += 1;
        self.is_writing = false;
    }

    /// Checks the next line from the current worker.
    pub fn check_line(&mut self, line: Line) {
        match line {
            Line::Begun => self.is_writing = true,
            Line::Durable => self.is_writing = false,
            Line::Exposed { digest, stream, sequence, payload } => {
                self.check_exposure(digest, stream, sequence, payload)
            }
            Line::Admitted(digest) => self.check_admission(digest),
            Line::Refused(digest, reason) => self.check_refusal(digest, reason),
        }
    }

    /// Checks the sequence number of a new transaction, and remembers the transaction.
    fn check_exposure(&mut self, digest: Digest, stream: String, sequence: u64, payload: Vec<u8>) {
        let incarnation = self.incarnation;
        let name = format!("{stream}#{sequence}");
        let earlier_digest = self.digests.insert((stream.clone(), sequence), digest);
        if earlier_digest.is_some_and(|earlier| earlier != digest) {
            let description = format!("{name} was signed with a second digest in boot {incarnation}");
            self.record_violation(OneDigest::ID, description);
        }
        self.check_skipped(stream, sequence);
        self.indices.insert(digest, self.exposed.len());
        self.exposed.push(ExposedTransaction { payload, name, exposed_in: incarnation, admitted_in: None });
    }

    /// Checks that the transaction was not admitted before.
    fn check_admission(&mut self, digest: Digest) {
        let incarnation = self.incarnation;
        let exposed = &mut self.exposed[self.indices[&digest]];
        match exposed.admitted_in.replace(incarnation) {
            Some(earlier_boot) => {
                let description =
                    format!("{} was admitted twice (boots {earlier_boot} and {incarnation})", exposed.name);
                self.record_violation(AtMostOnce::ID, description);
            }
            None if exposed.exposed_in == incarnation => self.admitted += 1,
            None => self.admitted_later += 1,
        }
    }

    /// Checks that the refused transaction is a resubmission.
    fn check_refusal(&mut self, digest: Digest, reason: String) {
        let ExposedTransaction { name, exposed_in, .. } = &self.exposed[self.indices[&digest]];
        // A transaction from an earlier incarnation may already have been admitted there.
        if *exposed_in < self.incarnation {
            *self.refused.entry(reason).or_default() += 1;
        } else {
            self.record_violation(
                Honest::ID,
                format!("{name} was refused on its first submission: {reason}"),
            );
        }
    }

    /// Checks that a stream skips at most one lease per kill.
    fn check_skipped(&mut self, stream: String, sequence: u64) {
        // Count a new stream from the first incarnation, because each killed one may have reserved a lease
        // for it without using it.
        let unused = StreamProgress { next_sequence: 0, incarnation: 1 };
        let previous = self.streams.get(&stream).copied().unwrap_or(unused);
        let kills = u64::from(self.incarnation - previous.incarnation);
        let skipped = sequence.saturating_sub(previous.next_sequence);
        if skipped > kills * SEQUENCE_LEASE.get() {
            let description =
                format!("{stream} skipped {skipped} sequences before #{sequence}, over {kills} kills");
            self.record_violation(Lease::ID, description);
        }
        self.most_skipped = self.most_skipped.max(skipped.div_ceil(kills.max(1)));
        let next_sequence = previous.next_sequence.max(sequence + 1);
        self.streams.insert(stream, StreamProgress { next_sequence, incarnation: self.incarnation });
    }

    fn record_violation(&mut self, invariant: &'static str, description: String) {
        let first = Violations { first_description: description, count: 0 };
        self.violated.entry(invariant).or_insert(first).count += 1;
    }

    /// The number of violations of an invariant.
    pub fn violation_count(&self, invariant: &str) -> u64 {
        self.violated.get(invariant).map_or(0, |violations| violations.count)
    }

    /// One failure per violated invariant, with its first violation and the number of further ones.
    pub fn failures(&self) -> Vec<Failure> {
        let mut failures = Vec::new();
        for (invariant, Violations { first_description, count }) in &self.violated {
            let more = if *count > 1 { format!(", and {} more", count - 1) } else { String::new() };
            failures.push(Failure::new(Exit::Broken, *invariant, format!("{first_description}{more}")));
        }
        failures
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Three different transactions of one stream.
    const A: Digest = [1; 32];
    const B: Digest = [2; 32];
    const C: Digest = [3; 32];

    fn signed_at(sequence: u64, digest: Digest) -> Line {
        Line::Exposed { digest, stream: "a".to_owned(), sequence, payload: vec![digest[0]] }
    }

    /// Checks the lines of each incarnation in turn.
    fn check(incarnations: Vec<Vec<Line>>) -> KillChecker {
        let mut checker = KillChecker::default();
        for incarnation in incarnations {
            checker.start_incarnation();
            incarnation.into_iter().for_each(|line| checker.check_line(line));
        }
        checker
    }

    fn violated_ids(checker: &KillChecker) -> Vec<&'static str> {
        checker.violated.keys().copied().collect()
    }

    fn refused_as_replay(digest: Digest) -> Line {
        Line::Refused(digest, "replay".to_owned())
    }

    #[test]
    fn a_refused_replay_is_counted() {
        let replay_refused =
            check(vec![vec![signed_at(0, A), Line::Admitted(A)], vec![refused_as_replay(A)]]);
        assert!(violated_ids(&replay_refused).is_empty());
        assert_eq!(replay_refused.refused["replay"], 1);
    }

    #[test]
    fn an_admitted_replay_is_a_violation() {
        let replay_admitted = check(vec![vec![signed_at(0, A), Line::Admitted(A)], vec![Line::Admitted(A)]]);
        assert_eq!(violated_ids(&replay_admitted), [AtMostOnce::ID]);
    }

    #[test]
    fn a_refused_first_submission_is_a_violation() {
        let original_refused = check(vec![vec![signed_at(0, A), refused_as_replay(A)]]);
        assert_eq!(violated_ids(&original_refused), [Honest::ID]);
    }

    #[test]
    fn a_kill_skips_at_most_one_lease() {
        // A lease has 64 sequences. A restart may therefore skip #2 to #65, but not #1 to #65.
        let skips_64 = check(vec![vec![signed_at(0, A), signed_at(1, B)], vec![signed_at(66, C)]]);
        assert!(violated_ids(&skips_64).is_empty());
        assert_eq!(skips_64.most_skipped, 64);
        let skips_65 = check(vec![vec![signed_at(0, A)], vec![signed_at(66, C)]]);
        assert_eq!(violated_ids(&skips_65), [Lease::ID]);
    }

    #[test]
    fn skipping_a_sequence_without_a_kill_is_a_violation() {
        let skips_without_kill = check(vec![vec![signed_at(0, A), signed_at(2, B)]]);
        assert_eq!(violated_ids(&skips_without_kill), [Lease::ID]);
    }

    #[test]
    fn a_second_digest_for_a_sequence_is_a_violation() {
        let reuses_sequence = check(vec![vec![signed_at(0, A)], vec![signed_at(0, B)]]);
        assert_eq!(violated_ids(&reuses_sequence), [OneDigest::ID]);
    }
}
