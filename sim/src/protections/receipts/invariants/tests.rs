//! Each invariant with what breaks it, and with what does not.

use super::*;
use crate::invariants::{RecordImage, StoreUse, View};
use crate::plan::Death;
use crate::units::{ActionId, FrameNumber, Lane, Life, SimTime};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::receipts::{Counters, bugs};
use std::any::Any;

const SENDER: NodeId = NodeId(0);
const HERE: NodeId = NodeId(1);
const LIFE: Life = Life(0);

/// Nodes whose counters say that so many messages were given up.
struct Says(u64);

impl View for Says {
    fn surviving_generations(&self, _: NodeId, _: RecordName, _: &mut Vec<Option<u64>>) {}
    fn surviving_images(&self, _: NodeId, _: RecordName) -> Vec<RecordImage> {
        Vec::new()
    }
    fn visible_image(&self, _: NodeId, _: RecordName) -> RecordImage {
        RecordImage::Absent
    }
    fn visible_records(&self, _: NodeId) -> Vec<(RecordName, bool)> {
        Vec::new()
    }
    fn visible_orphan_markers(&self, _: NodeId) -> Vec<RecordName> {
        Vec::new()
    }
    fn store_use(&self, _: NodeId) -> StoreUse {
        StoreUse::default()
    }
    fn asked(&self, _: NodeId) -> Option<Box<dyn Any>> {
        Some(Box::new(Counters { given_up: self.0, ..Counters::default() }))
    }
}

/// Something that happens, in milliseconds.
type At = (u64, Happens);

#[derive(Clone, Copy)]
enum Happens {
    /// The receiver notes, acts or refuses: message and copy.
    Notes(&'static str, u32, u32),
    Acts(u32, u32),
    Refuses(&'static str, u32, u32),
    /// The sender is to send, sends, or learns.
    Intends(u32),
    Sends(u32, u32),
    Learns(&'static str, u32, u32),
    Dies,
    Quiesces,
}
use Happens::{Acts, Dies, Intends, Learns, Notes, Quiesces, Refuses, Sends};

const fn message(ordinal: u32) -> MessageId {
    MessageId { action: ActionId(0), ordinal }
}

/// How often these events break the invariant.
fn broken(invariant: &mut dyn Invariant, view: &Says, events: &[At]) -> usize {
    let mut found = Vec::new();
    for (ms, happens) in events {
        let at = SimTime(ms * 1_000_000);
        let mut tell = |event: &Event<'_>| invariant.event(at, event, view, &mut found);
        let note = |node, what, of, copy| Seen::Noted { message: message(of), node, life: LIFE, copy, what };
        let seen = match *happens {
            Notes(what, of, copy) => note(HERE, what, of, copy),
            Learns(what, of, copy) => note(SENDER, what, of, copy),
            Acts(of, copy) => {
                let message = message(of);
                Seen::Acted { message, node: HERE, life: LIFE, copy, intended_ns: 0, sent_ns: 0 }
            }
            Refuses(why, of, copy) => {
                Seen::Refused { message: message(of), node: HERE, life: LIFE, copy, in_order: false, why }
            }
            Intends(of) => {
                tell(&Event::Intended { message: message(of), node: SENDER, to: HERE, lane: Lane(0) });
                continue;
            }
            Sends(of, copy) => {
                let (frame, message) = (FrameNumber(0), Some(message(of)));
                let (from, to, lane, channel, bytes) = (SENDER, HERE, Lane(0), 0, 1);
                tell(&Event::FrameSent { frame, message, copy, from, to, lane, channel, bytes });
                continue;
            }
            Dies => {
                let (death, during) = (Death::Process, None);
                tell(&Event::Died { node: HERE, life: LIFE, death, gathering: false, fault: None, during });
                continue;
            }
            Quiesces => {
                tell(&Event::Quiesced);
                continue;
            }
        };
        tell(&Event::Seen { event: &seen });
    }
    let end = events.last().map_or(0, |(ms, _)| *ms) + 60_000;
    invariant.end(SimTime(end * 1_000_000), view, &mut found);
    found.len()
}

/// What breaks an invariant, each by itself, and what does not.
fn judges<J: Judge>(new: impl Fn() -> J, breaks: &[&[At]], holds: &[&[At]]) {
    for (place, events) in breaks.iter().enumerate() {
        assert!(broken(&mut *judged(new()), &Says(0), events) > 0, "{} {place}", J::ABOUT.id);
    }
    for (place, events) in holds.iter().enumerate() {
        assert_eq!(broken(&mut *judged(new()), &Says(0), events), 0, "{} {place}", J::ABOUT.id);
    }
}

const TAKEN: Happens = Notes(note::TAKEN, 0, 0);
const ANSWERED: Happens = Notes(note::ANSWERED, 0, 0);
const COPY: Happens = Refuses(note::COPY, 0, 0);

#[test]
fn each_copy_is_answered_once_and_before_its_work() {
    judges(
        Answered::default,
        &[
            &[(0, TAKEN), (1, Acts(0, 0)), (2, ANSWERED)],
            &[(0, TAKEN), (1, ANSWERED), (1, Acts(0, 0)), (2, ANSWERED)],
            &[(0, TAKEN), (1, ANSWERED), (2, TAKEN), (2, COPY)],
            &[(0, Refuses("not-bound", 0, 0)), (1, ANSWERED)],
        ],
        &[
            &[(0, TAKEN), (1, ANSWERED), (1, Acts(0, 0)), (2, TAKEN), (2, COPY), (3, ANSWERED)],
            &[(0, TAKEN), (0, Dies)],
            &[(0, Refuses("not-bound", 0, 0))],
        ],
    );
    let mut invariant = judged(Answered::default());
    broken(&mut *invariant, &Says(0), &[(0, TAKEN), (1, ANSWERED), (1, Acts(0, 0)), (2, Dies)]);
    let mut met = std::collections::BTreeMap::new();
    invariant.deviations(&mut met);
    assert_eq!(met.get("answered-and-lost"), Some(&1), "its work was not done");
}

#[test]
fn each_attempt_is_handled_once_while_it_can_be_remembered() {
    let once = || EachAttemptOnce::remembering(2);
    let other = |of| Notes(note::TAKEN, of, 0);
    judges(
        once,
        &[
            &[(0, TAKEN), (1, TAKEN), (2, Acts(0, 0)), (2, Acts(0, 0))],
            &[(0, TAKEN), (1, other(1)), (2, TAKEN), (3, Acts(0, 0)), (3, Acts(0, 0))],
            &[(0, TAKEN), (0, Acts(0, 0)), (1, Notes(note::TAKEN, 0, 1)), (1, Refuses(note::COPY, 0, 1))],
        ],
        &[
            &[(0, TAKEN), (0, Acts(0, 0)), (1, Notes(note::TAKEN, 0, 1)), (1, Acts(0, 1))],
            &[(0, TAKEN), (0, Acts(0, 0)), (1, TAKEN), (1, COPY)],
            &[(0, TAKEN), (0, Acts(0, 0)), (1, other(1)), (2, other(2)), (3, TAKEN), (3, Acts(0, 0))],
            &[(0, TAKEN), (0, Acts(0, 0)), (1, Dies), (3, TAKEN), (3, Acts(0, 0))],
        ],
    );
}

#[test]
fn a_sender_learns_of_what_arrived_and_in_time() {
    let learns = |copy| Learns(note::ACKNOWLEDGED, 0, copy);
    judges(
        Proven::default,
        &[
            &[(0, Sends(0, 0)), (1, learns(0))],
            &[(0, Sends(0, 0)), (1, TAKEN), (10_200, learns(0))],
            &[(0, Sends(0, 0)), (1, TAKEN), (12_000, Sends(0, 1)), (12_001, learns(1))],
        ],
        &[
            &[(0, Sends(0, 0)), (1, TAKEN), (9_999, learns(0))],
            &[(0, Sends(0, 0)), (9, Learns(note::SENT, 0, 0))],
        ],
    );
}

#[test]
fn each_send_ends_and_is_refused_only_where_too_many_wait() {
    let full = |of| Learns(note::WAITS_FULL, of, 0);
    judges(
        || SendsEnd::with_waits(1),
        &[
            &[(0, Intends(0))],
            &[(0, Intends(0)), (40_000, Learns(note::TIMED_OUT, 0, 2))],
            &[(0, Intends(0)), (0, full(0))],
        ],
        &[
            &[(0, Intends(0)), (37_400, Learns(note::TIMED_OUT, 0, 2))],
            &[(0, Intends(0)), (1, Intends(1)), (1, full(1)), (2, Learns(note::ACKNOWLEDGED, 0, 0))],
        ],
    );
}

#[test]
fn messages_are_sent_again_in_time_and_not_always_after_the_same() {
    let again = |gap_ms: fn(u32) -> u64| -> Vec<At> {
        let twice = |of| [(0, Sends(of, 0)), (gap_ms(of), Sends(of, 1))];
        (0..5).flat_map(twice).collect()
    };
    let third = |gap_ms: u64| [(0, Sends(0, 0)), (12_100, Sends(0, 1)), (12_100 + gap_ms, Sends(0, 2))];
    let fourth = [&third(15_000)[..], &[(50_000, Sends(0, 3))]].concat();
    judges(
        Retries::default,
        &[&again(|_| 12_000), &again(|of| 9_000 + u64::from(of)), &third(12_000), &fourth],
        &[&again(|of| 12_000 + u64::from(of)), &again(|of| 7_000 + u64::from(of)), &third(15_200)],
    );
}

#[test]
fn what_is_given_up_is_counted_and_nobody_must_prove_who_he_is_on_first_contact() {
    let given_up = [(0, Refuses("held-too-long", 0, 0))];
    assert_eq!([0, 1].map(|says| broken(&mut *judged(Counted::default()), &Says(says), &given_up)), [1, 0]);
    let replayed = crate::world::network::REPLAYED;
    let dropped = |copy| [(0, Refuses("not-bound", 0, copy))];
    judges(|| NoProofNeeded, &[&dropped(0)], &[&dropped(replayed), &given_up]);
}

#[test]
fn work_that_grows_though_enough_of_it_is_done_breaks_it() {
    // 20 copies wait when all faults have ended. Then a message comes each second, and each second so much work begins.
    let load = |copies: u32, begun: u64| -> Vec<At> {
        let waiting = (0..20).map(|of| (0, Notes(note::TAKEN, of, 0)));
        let second = |s: u64| {
            let of = 20 + s as u32;
            let taken = (0..copies).map(move |copy| (40_000 + 1_000 * s, Notes(note::TAKEN, of, copy)));
            taken.chain((0..begun).map(move |_| (40_000 + 1_000 * s, Acts(of, 0))))
        };
        waiting.chain([(1, Quiesces)]).chain((0..100).flat_map(second)).collect()
    };
    judges(LoadFalls::default, &[&load(3, 2)], &[&load(1, 2), &load(2, 1), &load(1, 1)]);
}

#[test]
fn every_injected_bug_is_listed() {
    assert!(BUGS.iter().map(|(bug, _)| bug).eq(bugs::ALL));
}
