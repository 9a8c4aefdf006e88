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

/// What a worker tells its parent, a line for each.
#[derive(Debug, Serialize, Deserialize)]
pub enum Line {
    /// The writing of a batch begins.
    Begun,
    /// The batch is durable.
    Durable,
    /// A transaction is signed and leaves the sender. Its reservation was released before.
    Exposed {
        digest: Digest,
        stream: String,
        sequence: u64,
        /// As its peer hands it over.
        payload: Vec<u8>,
    },
    /// The transaction of this digest is dispatched. Its admission was released before.
    Admitted(Digest),
    /// The transaction of this digest is not dispatched, for this reason.
    Refused(Digest, String),
}

/// A transaction that has left its sender.
#[derive(Debug)]
pub struct Seen {
    /// As its peer handed it over.
    pub payload: Vec<u8>,
    name: String,
    exposed_in: u32,
    admitted_in: Option<u32>,
}

#[derive(Debug, Default)]
pub struct Judge {
    /// The current incarnation, from 1.
    pub life: u32,
    /// Whether a batch is being written.
    pub is_writing: bool,
    /// What left its sender, in that order.
    pub seen: Vec<Seen>,
    /// Transactions admitted in the life that signed them.
    pub admitted: u64,
    /// Transactions admitted when they were handed in again, for the first time.
    pub admitted_later: u64,
    /// Transactions refused when they were handed in again, by reason.
    pub refused: BTreeMap<String, u64>,
    /// The most sequences of one stream that were skipped for each kill between.
    pub most_skipped: u64,
    places: BTreeMap<Digest, usize>,
    sequences: BTreeMap<(String, u64), Digest>,
    /// Each stream's next sequence number, and the incarnation that last used the stream.
    streams: BTreeMap<String, (u64, u32)>,
    /// What was seen first of each broken invariant, and how often.
    broken: BTreeMap<&'static str, (String, u64)>,
}

impl Judge {
    /// A worker is started.
    pub fn born(&mut self) {
        self.life += 1;
        self.is_writing = false;
    }

    /// A line of it was read.
    pub fn line(&mut self, line: Line) {
        let life = self.life;
        match line {
            Line::Begun => self.is_writing = true,
            Line::Durable => self.is_writing = false,
            Line::Exposed { digest, stream, sequence, payload } => {
                let name = format!("{stream}#{sequence}");
                let before = self.sequences.insert((stream.clone(), sequence), digest);
                if before.is_some_and(|before| before != digest) {
                    let saw = format!("{name} was signed with a second digest in incarnation {life}");
                    self.breaks(OneDigest::ID, saw);
                }
                self.skipped(stream, sequence);
                self.places.insert(digest, self.seen.len());
                self.seen.push(Seen { payload, name, exposed_in: life, admitted_in: None });
            }
            Line::Admitted(digest) => {
                let seen = &mut self.seen[self.places[&digest]];
                match seen.admitted_in.replace(life) {
                    Some(before) => {
                        let saw =
                            format!("{} was admitted twice (incarnations {before} and {life})", seen.name);
                        self.breaks(AtMostOnce::ID, saw);
                    }
                    None if seen.exposed_in == life => self.admitted += 1,
                    None => self.admitted_later += 1,
                }
            }
            Line::Refused(digest, reason) => {
                let Seen { name, exposed_in, .. } = &self.seen[self.places[&digest]];
                // What came in an earlier life was perhaps admitted there.
                if *exposed_in < life {
                    *self.refused.entry(reason).or_default() += 1;
                } else {
                    self.breaks(Honest::ID, format!("{name} was refused on its first submission: {reason}"));
                }
            }
        }
    }

    /// Checks that a stream skips at most one lease per kill.
    fn skipped(&mut self, stream: String, sequence: u64) {
        // Before a stream's first sequence, each life that ended may have reserved and exposed nothing.
        let (next, life) = self.streams.get(&stream).copied().unwrap_or((0, 1));
        let (kills, skipped) = (u64::from(self.life - life), sequence.saturating_sub(next));
        if skipped > kills * SEQUENCE_LEASE.get() {
            let saw = format!("{stream} skipped {skipped} sequences before #{sequence}, over {kills} kills");
            self.breaks(Lease::ID, saw);
        }
        self.most_skipped = self.most_skipped.max(skipped.div_ceil(kills.max(1)));
        self.streams.insert(stream, (next.max(sequence + 1), self.life));
    }

    fn breaks(&mut self, invariant: &'static str, saw: String) {
        self.broken.entry(invariant).or_insert((saw, 0)).1 += 1;
    }

    /// How often an invariant was broken.
    pub fn times(&self, invariant: &str) -> u64 {
        self.broken.get(invariant).map_or(0, |(_, times)| *times)
    }

    /// One for each invariant that was broken: the first that was seen, and how many more.
    pub fn failures(&self) -> Vec<Failure> {
        let failure = |(invariant, (saw, times)): (&&str, &(String, u64))| {
            let more = if *times > 1 { format!(", and {} more", times - 1) } else { String::new() };
            Failure::new(Exit::Broken, *invariant, format!("{saw}{more}"))
        };
        self.broken.iter().map(failure).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exposed(sequence: u64, id: u8) -> Line {
        Line::Exposed { digest: [id; 32], stream: "a".to_owned(), sequence, payload: vec![id] }
    }

    /// The invariants that are broken after these lives.
    fn broken(lives: Vec<Vec<Line>>) -> (Judge, Vec<&'static str>) {
        let mut judge = Judge::default();
        for life in lives {
            judge.born();
            life.into_iter().for_each(|line| judge.line(line));
        }
        let broken = judge.broken.keys().copied().collect();
        (judge, broken)
    }

    #[test]
    fn a_replay_refused_over_lives_is_counted_and_one_admitted_is_detected() {
        let refused = || Line::Refused([1; 32], "replay".to_owned());
        let (judge, none) = broken(vec![vec![exposed(0, 1), Line::Admitted([1; 32])], vec![refused()]]);
        assert_eq!((none, judge.refused["replay"]), (vec![], 1));
        let twice = vec![vec![exposed(0, 1), Line::Admitted([1; 32])], vec![Line::Admitted([1; 32])]];
        assert_eq!(broken(twice).1, [AtMostOnce::ID]);
        assert_eq!(broken(vec![vec![exposed(0, 1), refused()]]).1, [Honest::ID], "it came first");
    }

    #[test]
    fn a_sequence_has_one_digest_and_a_kill_skips_a_lease_at_most() {
        let (judge, none) = broken(vec![vec![exposed(0, 1), exposed(1, 2)], vec![exposed(66, 3)]]);
        assert_eq!((none, judge.most_skipped), (vec![], 64));
        assert_eq!(broken(vec![vec![exposed(0, 1)], vec![exposed(66, 3)]]).1, [Lease::ID], "65 were skipped");
        assert_eq!(broken(vec![vec![exposed(0, 1), exposed(2, 2)]]).1, [Lease::ID], "no kill was between");
        assert_eq!(broken(vec![vec![exposed(0, 1)], vec![exposed(0, 2)]]).1, [OneDigest::ID]);
    }
}
