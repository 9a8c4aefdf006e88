//! Each attack that a `Program` enables finds its class of bug, and a correct program passes all of them
//! together.
//!
//! The program here is a replay filter whose JSON packets have a sender, a number and a `tag`, which stands
//! for a valid signature. A [`Quirk`] gives it one bug or variation.

use super::{ACTED_ONCE, assert_violates};
use bytes::Bytes;
use groundhog_core::untested::{Caller, sentence};
use groundhog_reports::totals::tested;
use groundhog_scenarios::SimTest;
use groundhog_sim::program::Abilities;
use groundhog_sim::program::prelude::*;
use serde_json::{Value, json};
use std::time::Duration;

const ACCEPTED: &str = "program/accepted";

/// The width of a packet number.
const NUMBER_BITS: u32 = 24;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Quirk {
    None,
    /// Accepts forged packets.
    IgnoresTag,
    /// Remembers a forgery's number, which blocks the genuine packet.
    RecordsBeforeTag,
    /// Checks the tag only if the previous packet was another one.
    TrustsRepeats,
    /// Forgets a number when it refuses a forgery of it.
    ForgetsAtForgery,
    /// Refuses an altered packet, and may remember its number.
    LimitsHops {
        records: bool,
    },
    /// Gives each retry a new number.
    RenumbersRetries,
    /// Replies to each accepted packet, and gives a retry after that reply a new number.
    RenumbersAfterReply,
    /// Compares only the low 16 bits of a number.
    TruncatesNumbers,
    /// Remembers only the last 300 packets.
    KeepsOnly300,
    /// Challenges every packet that has no token, and may record it as seen.
    ChallengesEverything {
        records: bool,
    },
    /// Keeps only its open challenges, and accepts one packet for each.
    SingleUseTokens,
    /// Refuses every packet with an even number as `spent`, and may declare that reason.
    RefusesHalf {
        is_declared: bool,
    },
}

/// Remembers the sender and the number of each packet in memory.
struct NumberFilter(Quirk);

fn parse(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).unwrap()
}

impl Program for NumberFilter {
    const ID: &'static str = "numbers";

    fn abilities(&self) -> Abilities {
        // A forgery copies a genuine packet, with a number that is `ahead` higher and an invalid tag.
        let abilities =
            Abilities::new().retries().number_bits(NUMBER_BITS).authenticates(|genuine, ahead| {
                let mut packet = parse(genuine);
                packet["number"] = (packet["number"].as_u64().unwrap() + ahead).into();
                packet["tag"] = false.into();
                packet.to_string().into()
            });
        match self.0 {
            Quirk::SingleUseTokens => Abilities::new(),
            Quirk::RefusesHalf { is_declared: true } => abilities.expected_refusals(&["spent"]),
            _ => abilities,
        }
    }

    fn altered(&self, genuine: &Bytes) -> Bytes {
        let mut packet = parse(genuine);
        packet["hops"] = 9.into();
        packet.to_string().into()
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let mut node = Node {
            quirk: self.0,
            peer,
            last_number: 0,
            number_of_message: BTreeMap::new(),
            seen: Vec::new(),
            open_tokens: BTreeSet::new(),
            last_token: 0,
            previous: Bytes::new(),
        };
        Box::pin(async move {
            node.peer.ready();
            loop {
                match node.peer.next().await {
                    Work::Send(message) => node.send(&message),
                    Work::Packet(packet) => node.receive(packet),
                }
            }
        })
    }
}

/// The state of one node during one boot.
struct Node {
    quirk: Quirk,
    peer: Peer,
    last_number: u64,
    number_of_message: BTreeMap<MessageId, u64>,
    /// The sender and number of each remembered packet, oldest first.
    seen: Vec<(u64, u64)>,
    /// The tokens of challenges that have not been answered yet.
    open_tokens: BTreeSet<u64>,
    last_token: u64,
    previous: Bytes,
}

impl Node {
    fn send(&mut self, message: &groundhog_sim::program::Message) {
        let has_reply = self.peer.take_reply(message).is_some_and(|reply| reply == "again");
        if self.quirk == Quirk::RenumbersRetries || has_reply {
            self.number_of_message.remove(&message.id);
        }
        if !self.number_of_message.contains_key(&message.id) {
            // The simulator creates a gap by asking for a higher number.
            self.last_number = (self.last_number + 1).max(message.skip_to().unwrap_or(0));
            self.number_of_message.insert(message.id, self.last_number);
        }
        let number = self.number_of_message[&message.id];
        // The numbers are used up.
        if number >= 1 << NUMBER_BITS {
            return self.peer.withhold(message);
        }
        let packet =
            json!({ "from": self.peer.id().0, "number": number, "tag": true, "token": message.challenge() });
        self.peer.send(message, packet.to_string().into());
    }

    fn receive(&mut self, packet: groundhog_sim::program::Packet) {
        let fields = parse(&packet.bytes);
        if self.quirk == Quirk::SingleUseTokens {
            if fields["token"].as_u64().is_some_and(|token| self.open_tokens.remove(&token)) {
                return self.peer.act(packet);
            }
            self.last_token += 1;
            self.open_tokens.insert(self.last_token);
            return self.peer.challenge(packet, self.last_token);
        }
        let mask = if self.quirk == Quirk::TruncatesNumbers { 0xffff } else { u64::MAX };
        let sender = fields["from"].as_u64().unwrap();
        let number = fields["number"].as_u64().unwrap() & mask;
        let key = (sender, number);
        let is_repeat = std::mem::replace(&mut self.previous, packet.bytes.clone()) == packet.bytes;
        let is_trusted = self.quirk == Quirk::IgnoresTag || (self.quirk == Quirk::TrustsRepeats && is_repeat);
        if self.quirk == Quirk::ForgetsAtForgery && fields["tag"] == false {
            self.seen.retain(|seen| *seen != key);
        }
        if self.seen.contains(&key) {
            return self.peer.refuse(packet, "replay");
        }
        if fields["tag"] == false && !is_trusted {
            if self.quirk == Quirk::RecordsBeforeTag {
                self.seen.push(key);
            }
            return self.peer.refuse(packet, "bad-tag");
        }
        match self.quirk {
            Quirk::LimitsHops { records } if fields["hops"] == 9 => {
                if records {
                    self.seen.push(key);
                }
                return self.peer.refuse(packet, "hops");
            }
            Quirk::RefusesHalf { .. } if number.is_multiple_of(2) => {
                return self.peer.refuse(packet, "spent");
            }
            Quirk::ChallengesEverything { records } if fields["token"].is_null() => {
                if records {
                    self.seen.push(key);
                }
                return self.peer.challenge(packet, 1);
            }
            Quirk::RenumbersAfterReply => self.peer.reply(&packet, "again".into()),
            Quirk::KeepsOnly300 if self.seen.len() == 300 => _ = self.seen.remove(0),
            _ => {}
        }
        self.seen.push(key);
        self.peer.act(packet);
    }
}

/// A test without crashes, which an in-memory filter cannot survive, and without shrinking.
fn sim_test(quirk: Quirk) -> SimTest {
    SimTest::new(NumberFilter(quirk)).seeds(8).set("crashes.at_time", 0).shrink_time(Duration::ZERO)
}

/// Adds a long run of messages to every fourth seed, and replays at the end.
fn with_long_runs(test: SimTest) -> SimTest {
    test.set("attacks.long_run_every", 4).set("attacks.final_replays", 1)
}

#[test]
fn a_correct_program_passes_every_attack() {
    with_long_runs(sim_test(Quirk::None)).run();
}

#[test]
fn a_forgery_must_neither_be_accepted_nor_block_the_genuine_packet() {
    assert_violates(&sim_test(Quirk::IgnoresTag), "program/authentic", "forged in the name of node");
    assert_violates(&sim_test(Quirk::RecordsBeforeTag), ACCEPTED, "but after a forged packet: replay");
    sim_test(Quirk::RecordsBeforeTag).set("attacks.forgeries", 0).run();
}

#[test]
fn tampered_copies_come_before_their_original_twice_and_after_it() {
    // The network must not produce these orders by chance.
    let test = |quirk| {
        sim_test(quirk)
            .set("links.jitter_us", 0)
            .set("links.duplicate_per_mille", 0)
            .set("load.messages", 5)
            .set("load.altered_per_mille", 250)
            .set("attacks.final_replays", 100)
    };
    assert_violates(&test(Quirk::LimitsHops { records: true }), ACCEPTED, "a refused copy must not block");
    assert_violates(&test(Quirk::TrustsRepeats), "program/authentic", "forged");
    assert_violates(&test(Quirk::ForgetsAtForgery), ACTED_ONCE, "twice");
    for quirk in [Quirk::LimitsHops { records: false }, Quirk::None] {
        test(quirk).run();
    }
    let challenging = |quirk| test(quirk).set("guarantee.new_packets", "always-challenge");
    challenging(Quirk::SingleUseTokens).run();
    challenging(Quirk::ChallengesEverything { records: false }).run();
    let blocks = "a refused copy must not block";
    assert_violates(&challenging(Quirk::ChallengesEverything { records: true }), ACCEPTED, blocks);
}

#[test]
fn a_retry_must_be_recognised_as_the_same_message() {
    assert_violates(&sim_test(Quirk::RenumbersRetries), ACTED_ONCE, "twice");
    sim_test(Quirk::RenumbersRetries).set("attacks.retries", 0).run();
    assert_violates(&sim_test(Quirk::RenumbersAfterReply).set("attacks.retries", 0), ACTED_ONCE, "twice");
}

#[test]
fn a_retry_shrinks_to_one_message_and_its_retry() {
    let shrunk = sim_test(Quirk::RenumbersRetries).shrink_time(Duration::from_secs(600));
    assert_violates(&shrunk, ACTED_ONCE, "minimal case 2 actions");
}

#[test]
fn gaps_find_a_truncated_number() {
    assert_violates(&sim_test(Quirk::TruncatesNumbers), ACCEPTED, "in order");
    sim_test(Quirk::TruncatesNumbers).set("attacks.number_gaps_every", 0).run();
}

#[test]
fn a_long_run_overflows_a_bounded_cache() {
    let bounded = sim_test(Quirk::KeepsOnly300).set("load.replays", 0);
    bounded.run();
    assert_violates(&with_long_runs(bounded), ACTED_ONCE, "twice");
}

#[test]
fn crashes_do_not_empty_the_cache_that_a_long_run_overflows() {
    // The numbers start again at each boot, so refusals are expected. No likely window lies between the size of
    // the cache and the length of the run.
    let test = |quirk| {
        with_long_runs(sim_test(quirk))
            .set("guarantee.restarts", "forget")
            .set("guarantee.new_packets", "may-refuse")
            .set("load.bursts", 2)
            .set("load.after_quiesce_bursts", 0)
            .set("crashes.at_time", 40)
            .set("attacks.long_run_messages", 500)
    };
    assert_violates(&test(Quirk::KeepsOnly300), ACTED_ONCE, "twice");
    test(Quirk::None).run();
}

#[test]
fn declared_refusals_are_not_blamed() {
    assert_violates(&sim_test(Quirk::RefusesHalf { is_declared: false }), ACCEPTED, "spent");
    sim_test(Quirk::RefusesHalf { is_declared: true }).run();
}

#[test]
fn a_guarantee_can_permit_a_challenge_for_every_message() {
    let with_rule =
        |rule| sim_test(Quirk::ChallengesEverything { records: false }).set("guarantee.new_packets", rule);
    assert_violates(&with_rule("challenge"), ACCEPTED, "set guarantee.new_packets=always-challenge");
    with_rule("always-challenge").run();
}

#[test]
fn a_challenge_causes_no_undeclared_retry_of_an_accepted_message() {
    // With this much jitter, copies often overtake the retry that carries the token.
    sim_test(Quirk::SingleUseTokens)
        .set("guarantee.new_packets", "always-challenge")
        .set("links.ordered_per_mille", 0)
        .set("links.jitter_us", "20ms")
        .set("links.duplicate_per_mille", 300)
        .set("load.replays", 400)
        .run();
}

#[test]
fn following_a_remedy_tests_what_a_pass_had_left_out() {
    // A pass lists each topic that it did not test, with a remedy of the form `--set KEY=VALUE`.
    let untested = |test: &SimTest| tested(&test.try_run().unwrap()).untested(Caller::Command);
    let without_attacks = sim_test(Quirk::None)
        .seeds(2)
        .set("load.replays", 0)
        .set("links.jitter_us", 0)
        .set("links.duplicate_per_mille", 0)
        .set("attacks.forgeries", 0)
        .set("attacks.retries", 0)
        .set("attacks.number_gaps_every", 0);
    // An entry that states how far the runs went appears once its topic is tried, and then moves further.
    for ids in [
        &["replays", "later-replays", "later-replays"][..],
        &["long-runs", "longer-runs"],
        &["reordering", "deeper-reordering"],
        &["clock-steps"],
        &["forgeries"],
        &["retries"],
        &["number-gaps"],
    ] {
        let mut test = without_attacks.clone();
        let mut topics = untested(&test);
        for id in ids {
            let topic = topics.into_iter().find(|topic| topic.id == *id).expect(id);
            let settings = topic.remedy.split(' ').filter_map(|word| word.split_once('='));
            test = settings.fold(test, |test, (key, value)| test.set(key, value));
            topics = untested(&test);
            assert!(topics.iter().all(|other| other.id != *id || other.remedy != topic.remedy), "{topic:?}");
        }
    }
}

#[test]
fn remedies_for_a_rust_program_use_the_rust_api() {
    let totals = super::without_crashes().seeds(1).try_run().unwrap();
    // The "not tested" line, worded for a `SimTest`.
    let line = sentence(&tested(&totals).untested(Caller::Test));
    assert!(line.starts_with("durability, because no power failure was followed by a replay"), "{line}");
    for remedy in [r#".set("disk", "strict")"#, "declare Abilities::retries", "implement Program::altered"] {
        assert!(line.contains(remedy), "{line}");
    }
    assert!(!line.contains("exec") && !line.contains("--set"), "{line}");
}
