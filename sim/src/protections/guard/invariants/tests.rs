//! Passing and violating histories for the invariants that read observed events.

use super::all;
use crate::invariants::{
    Effect, EffectCause, EffectKind, FileId, FileVersion, LoadedRecord, RecordImage, StoreUse, View,
};
use crate::ledger::event::{Event, Observation};
use crate::plan::{Crypto, Death, DiskProfile, Draw, Plan, Scenario, generate};
use crate::program::{NodeEvent, protected};
use crate::protections::guard::{Guard, Observed};
use crate::units::{ActionId, Life, MessageId, NodeId, SimTime};
use groundhog_engine::guard::record::{SEMANTICS, encode, encode_own};
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use groundhog_engine::host::observe::{BatchNumber, RecordName};
use groundhog_engine::store::name::record_name;
use groundhog_engine::store::{Record, frame};
use groundhog_engine::units::{Sequence, WallMs};
use std::any::Any;
use std::collections::BTreeMap;

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);

/// Disks on which every record covers sequences up to [`COVERED`]. The effect, if any, applies to every
/// record.
struct Disks(Option<Effect>);

const COVERED: u64 = 50;

/// A peer's record with this highest sequence.
fn version(highest: u64) -> FileVersion {
    let record =
        Record { storage_key: "peer".into(), value: encode(SEMANTICS, Regime::Unproven, Sequence(highest)) };
    FileVersion::Content(frame::encode(BatchNumber(1), BatchNumber(0), &record))
}

fn effect(cause: EffectCause, lost: FileVersion, left: FileVersion) -> Option<Effect> {
    Some(Effect {
        number: 1,
        at: SimTime(0),
        life: Life(0),
        fault: None,
        cause,
        kind: EffectKind::RolledBack,
        path: DiskPath::root(),
        lost,
        left,
        undone_operation: None,
    })
}

impl View for Disks {
    fn effects_on(&self, _: NodeId, _: FileId<'_>, _: Life) -> Vec<Effect> {
        self.0.iter().cloned().collect()
    }
    fn loaded_record(&self, _: NodeId, name: RecordName) -> LoadedRecord {
        LoadedRecord::new(
            name,
            self.0.as_ref().map_or(RecordImage::Absent, |effect| effect.left.record()),
            false,
        )
    }
    fn surviving_generations(&self, _: NodeId, _: RecordName, _: &mut Vec<Option<u64>>) {}
    fn surviving_images(&self, _: NodeId, record: RecordName) -> Vec<RecordImage> {
        let is_own = record == record_name(groundhog_engine::guard::record::OWN_KEY);
        let value = match is_own {
            true => encode_own(SEMANTICS, COVERED),
            false => encode(SEMANTICS, Regime::Unproven, Sequence(COVERED)),
        };
        vec![RecordImage::Whole { generation: 1, value }]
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
        None
    }
}

/// One step of a history. A message is identified by its ordinal.
#[derive(Clone, Copy)]
enum Step {
    /// The sender signs a message with this sequence.
    Signs(u32, u64),
    /// A copy of the message arrives at once and is accepted.
    Accepts(u32),
    /// A copy arrives this many seconds after it was signed, and is refused for this reason.
    Refuses(u32, u64, &'static str),
    /// The sender receives its own message and acts on it.
    ActsOnOwn(u32),
    Blames(u32),
    /// The receiver crashes and boots again.
    Restarts,
    DiskFails,
    /// This many seconds pass.
    Passes(u64),
}
use Step::{Accepts, ActsOnOwn, Blames, DiskFails, Passes, Refuses, Restarts, Signs};

/// A plan with two nodes.
pub(super) fn plan() -> Plan {
    let scenario = Scenario {
        name: "test".to_owned(),
        about: String::new(),
        protection: protected(Guard),
        nodes: 2,
        counts_for: 2,
        crypto: vec![(Crypto::KeyedHash, 1)],
        disk: vec![(DiskProfile::Strict, 1)],
        draws: [("load.replays", Draw::Fixed(0))].into(),
        seeds_per_thousand: 1_000,
        deviations: BTreeMap::new(),
        may_rise_percent: BTreeMap::new(),
    };
    generate(&scenario, 0)
}

/// Runs all invariants over a history, and returns the ids of the violated invariants and the tolerated
/// deviations.
fn check_history(effect: Option<Effect>, steps: &[Step]) -> (Vec<&'static str>, Vec<&'static str>) {
    let view = Disks(effect);
    let plan = plan();
    let mut violations = Vec::new();
    let mut tolerated = BTreeMap::new();
    for mut invariant in all() {
        invariant.begin(&plan);
        let mut now = SimTime(0);
        let mut incarnation = 0;
        let mut emit = |now: SimTime, event: &Event<'_>| invariant.event(now, event, &view, &mut violations);
        emit(now, &Event::Ready { node: RECEIVER, life: Life(0) });
        for step in steps {
            now = now.plus_ns(1_000_000);
            let life = Life(incarnation);
            let copy = 0;
            let id = |ordinal| MessageId { action: ActionId(0), ordinal };
            let mut see = |seen: &dyn Observation| emit(now, &Event::Seen { event: seen });
            let wall = |after_s: u64| WallMs(1_000_000 + after_s * 1_000);
            let arrived = |message, node, after_s| Observed::Arrived {
                message: id(message),
                node,
                life,
                copy,
                now: wall(after_s),
            };
            let acted = |message, node| NodeEvent::Acted {
                message: id(message),
                node,
                life,
                copy,
                intended_ns: 0,
                sent_ns: 0,
            };
            match *step {
                Signs(message, sequence) => {
                    let (message, sequence) = (id(message), Sequence(sequence));
                    see(&Observed::Signed {
                        message,
                        node: SENDER,
                        life: Life(0),
                        sequence,
                        stamped: wall(0),
                    });
                }
                Accepts(message) => {
                    see(&arrived(message, RECEIVER, 0));
                    see(&acted(message, RECEIVER));
                }
                Refuses(message, after_s, why) => {
                    see(&arrived(message, RECEIVER, after_s));
                    let message = id(message);
                    see(&NodeEvent::Refused { message, node: RECEIVER, life, copy, in_order: false, why });
                }
                ActsOnOwn(message) => {
                    see(&arrived(message, SENDER, 0));
                    see(&acted(message, SENDER));
                }
                Blames(message) => {
                    see(&NodeEvent::Blamed {
                        message: id(message),
                        node: RECEIVER,
                        life,
                        copy,
                        what: "replay",
                    });
                }
                Restarts => {
                    let (death, during) = (Death::Process, None);
                    emit(
                        now,
                        &Event::Died { node: RECEIVER, life, death, gathering: false, fault: None, during },
                    );
                    incarnation += 1;
                    emit(now, &Event::Ready { node: RECEIVER, life: Life(incarnation) });
                }
                DiskFails => emit(
                    now,
                    &Event::DiskAnswered {
                        node: RECEIVER,
                        life,
                        number: 0,
                        operation: crate::plan::DiskOperation::Flush,
                        bytes: 0,
                        error: Some(DiskErrorKind::Io),
                        injected: true,
                    },
                ),
                Passes(seconds) => now = now.plus_ns(seconds * 1_000_000_000),
            }
        }
        invariant.end(now, &view, &mut violations);
        invariant.deviations(&mut tolerated);
    }
    (violations.iter().map(|violation| violation.invariant).collect(), tolerated.into_keys().collect())
}

const TEN: Step = Signs(10, 10);
const ELEVEN: Step = Signs(11, 11);
const REFUSAL: &str = "guard/true-refusal";

#[test]
fn each_invariant_rejects_its_violating_history_and_accepts_its_passing_one() {
    let quarantined = |of| Refuses(of, 0, "quarantined");
    for (invariant, wrong, right) in [
        (
            "guard/acted-once",
            vec![TEN, Accepts(10), Accepts(10)],
            vec![TEN, ELEVEN, Accepts(10), Accepts(11)],
        ),
        ("guard/acted-once", vec![TEN, Accepts(10), Restarts, Accepts(10)], vec![TEN, Restarts, Accepts(10)]),
        ("guard/acted-once", vec![TEN, ActsOnOwn(10)], vec![TEN, Accepts(10)]),
        ("guard/new-numbers", vec![TEN, Signs(11, 10)], vec![TEN, ELEVEN]),
        ("guard/durable-first", vec![Signs(51, 51)], vec![Signs(50, 50)]),
        ("guard/durable-first", vec![Signs(51, 51), Accepts(51)], vec![TEN, Accepts(10)]),
        ("guard/blames-nobody", vec![TEN, Blames(10)], vec![TEN, Accepts(10)]),
        (
            "guard/wait-ends",
            vec![TEN, Restarts, Passes(601), quarantined(10)],
            vec![TEN, Restarts, Passes(599), quarantined(10)],
        ),
        (REFUSAL, vec![TEN, Refuses(10, 0, "replay")], vec![TEN, Accepts(10), Refuses(10, 0, "replay")]),
        (
            REFUSAL,
            vec![TEN, DiskFails, Refuses(10, 0, "not-durable"), Refuses(10, 0, "replay")],
            vec![TEN, DiskFails, Refuses(10, 0, "not-durable"), Accepts(10)],
        ),
        (
            REFUSAL,
            vec![TEN, Refuses(10, 0, "not-durable")],
            vec![TEN, DiskFails, Refuses(10, 0, "not-durable")],
        ),
        (
            REFUSAL,
            vec![TEN, ELEVEN, Accepts(10), Restarts, Refuses(11, 0, "floor")],
            vec![TEN, ELEVEN, Accepts(10), Restarts, Refuses(10, 0, "floor"), Accepts(11)],
        ),
        (REFUSAL, vec![Signs(0, 0), Refuses(0, 0, "floor")], vec![TEN, Accepts(10)]),
        (REFUSAL, vec![TEN, Refuses(10, 290, "stale")], vec![TEN, Refuses(10, 301, "stale")]),
        (REFUSAL, vec![TEN, quarantined(10)], vec![TEN]),
    ] {
        assert!(check_history(None, &wrong).0.contains(&invariant), "{invariant} holds");
        let violations = check_history(None, &right).0;
        assert!(!violations.contains(&invariant), "{invariant} is violated");
    }
}

#[test]
fn unavoidable_deviations_are_tolerated_and_counted() {
    let late = [TEN, ELEVEN, Accepts(11)];
    for (deviation, fault, steps) in [
        (
            "acted-again-after-rollback",
            effect(EffectCause::LyingFlush, version(10), version(9)),
            vec![TEN, Accepts(10), Restarts, Accepts(10)],
        ),
        ("refused-late-after-restart", None, [&late[..], &[Restarts, Refuses(10, 0, "floor")]].concat()),
        ("taken-for-copy", None, [&late[..], &[Refuses(10, 0, "replay")]].concat()),
    ] {
        assert_eq!(check_history(fault, &steps), (vec![], vec![deviation]));
    }
}

#[test]
fn a_second_acceptance_is_excused_only_if_an_unavoidable_fault_lost_the_record() {
    use EffectCause::{Backup, FlippedBit, PowerFailure};
    let after_restart = [TEN, Accepts(10), Restarts, Accepts(10)];
    for (effect, steps) in [
        (effect(Backup, version(11), version(10)), &after_restart[..]),
        (effect(Backup, version(9), version(8)), &after_restart),
        (effect(PowerFailure, version(10), version(9)), &after_restart),
        (effect(FlippedBit, version(10), FileVersion::Unreadable), &after_restart),
        (effect(Backup, version(10), version(9)), &[TEN, Accepts(10), Accepts(10)]),
    ] {
        assert_eq!(check_history(effect.clone(), steps).0, ["guard/acted-once"], "{effect:?}");
    }
}

#[test]
fn a_quarantine_needs_a_boot_that_read_the_record_damaged() {
    let after_restart = [TEN, ELEVEN, Accepts(10), Restarts, Refuses(11, 0, "quarantined")];
    let damage = |cause| effect(cause, version(10), FileVersion::Unreadable);
    assert!(check_history(damage(EffectCause::BadSector), &after_restart).0.is_empty());
    assert_eq!(check_history(damage(EffectCause::PowerFailure), &after_restart).0, [REFUSAL]);
    assert_eq!(
        check_history(effect(EffectCause::Backup, version(10), version(9)), &after_restart).0,
        [REFUSAL]
    );
    let while_running = [TEN, ELEVEN, Accepts(10), Refuses(11, 0, "quarantined")];
    assert_eq!(check_history(damage(EffectCause::BadSector), &while_running).0, [REFUSAL]);
}
