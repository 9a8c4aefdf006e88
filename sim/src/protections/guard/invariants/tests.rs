//! Passing and violating histories for the invariants that read observed events.
//!
//! A history is a list of [`Step`]s between one sender and one receiver. The tests turn it into events and
//! pass them to every invariant, with a fake view of the disks.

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
struct FakeDisks {
    effect: Option<Effect>,
}

/// The end of the lease, and the highest sequence in each peer's record.
const COVERED: u64 = 50;

/// The timestamp of every message.
const SIGNED_AT_MS: u64 = 1_000_000;

/// A peer's record with this highest sequence. `SEMANTICS` is the current version of the record format.
fn record_up_to(highest: u64) -> FileVersion {
    let record =
        Record { storage_key: "peer".into(), value: encode(SEMANTICS, Regime::Unproven, Sequence(highest)) };
    let written_in_batch = BatchNumber(1);
    let last_durable_batch = BatchNumber(0);
    FileVersion::Content(frame::encode(written_in_batch, last_durable_batch, &record))
}

/// The effect of a fault that replaced the version `lost` of a record by the version `left`.
fn rollback(cause: EffectCause, lost: FileVersion, left: FileVersion) -> Option<Effect> {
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

impl View for FakeDisks {
    fn effects_on(&self, _: NodeId, _: FileId<'_>, _: Life) -> Vec<Effect> {
        self.effect.iter().cloned().collect()
    }
    fn loaded_record(&self, _: NodeId, name: RecordName) -> LoadedRecord {
        let image = self.effect.as_ref().map_or(RecordImage::Absent, |effect| effect.left.record());
        let has_marker = false;
        LoadedRecord::new(name, image, has_marker)
    }
    fn surviving_generations(&self, _: NodeId, _: RecordName, _: &mut Vec<Option<u64>>) {}
    fn surviving_images(&self, _: NodeId, record: RecordName) -> Vec<RecordImage> {
        // A node's own record holds its lease. Every other record belongs to a peer.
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

/// One step of a history. A message is identified by its ordinal, for which the tests mostly use 10 and 11.
#[derive(Clone, Copy)]
enum Step {
    /// The sender signs a message with this sequence.
    Signs {
        message: u32,
        sequence: u64,
    },
    /// A copy of the message arrives at once and is accepted.
    Accepts(u32),
    /// A copy arrives `age_s` seconds after it was signed, and is refused.
    Refuses {
        message: u32,
        age_s: u64,
        reason: &'static str,
    },
    /// The sender receives its own message and acts on it.
    ActsOnOwn(u32),
    /// The receiver blames a peer for the message.
    Blames(u32),
    /// The receiver crashes and boots again.
    Restarts,
    /// A flush fails at the receiver.
    DiskFails,
    SecondsPass(u64),
}
use Step::{Accepts, ActsOnOwn, Blames, DiskFails, Refuses, Restarts, SecondsPass, Signs};

/// The sender signs a message whose sequence equals its ordinal.
const fn signs(message: u32) -> Step {
    Signs { message, sequence: message as u64 }
}

/// A copy of the message arrives at once and is refused.
const fn refuses(message: u32, reason: &'static str) -> Step {
    Refuses { message, age_s: 0, reason }
}

/// A plan with two nodes.
pub(super) fn plan() -> Plan {
    let scenario = Scenario {
        name: "test".to_owned(),
        about: String::new(),
        protection: protected(Guard),
        nodes: 2,
        // The scenario's counts are written for two nodes, so they are not scaled.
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

#[derive(Debug, PartialEq)]
struct Findings {
    /// The ids of the violated invariants.
    violated: Vec<&'static str>,
    /// The ids of the tolerated deviations.
    tolerated: Vec<&'static str>,
}

const NO_FAULT: Option<Effect> = None;

/// Runs all invariants over a history, on disks whose records have suffered `effect`.
fn check_history(effect: Option<Effect>, steps: &[Step]) -> Findings {
    let view = FakeDisks { effect };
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
            // Steps are 1 ms apart.
            now = now.plus_ns(1_000_000);
            let life = Life(incarnation);
            let copy = 0;
            let id = |ordinal| MessageId { action: ActionId(0), ordinal };
            let mut observe = |event: &dyn Observation| emit(now, &Event::Seen { event });
            let wall_clock_at = |age_s: u64| WallMs(SIGNED_AT_MS + age_s * 1_000);
            let arrived = |message, node, age_s| Observed::Arrived {
                message: id(message),
                node,
                life,
                copy,
                now: wall_clock_at(age_s),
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
                Signs { message, sequence } => {
                    observe(&Observed::Signed {
                        message: id(message),
                        node: SENDER,
                        life: Life(0),
                        sequence: Sequence(sequence),
                        stamped: wall_clock_at(0),
                    });
                }
                Accepts(message) => {
                    observe(&arrived(message, RECEIVER, 0));
                    observe(&acted(message, RECEIVER));
                }
                Refuses { message, age_s, reason: why } => {
                    observe(&arrived(message, RECEIVER, age_s));
                    let message = id(message);
                    observe(&NodeEvent::Refused {
                        message,
                        node: RECEIVER,
                        life,
                        copy,
                        in_order: false,
                        why,
                    });
                }
                ActsOnOwn(message) => {
                    observe(&arrived(message, SENDER, 0));
                    observe(&acted(message, SENDER));
                }
                Blames(message) => {
                    observe(&NodeEvent::Blamed {
                        message: id(message),
                        node: RECEIVER,
                        life,
                        copy,
                        what: "replay",
                    });
                }
                Restarts => {
                    let death = Death::Process;
                    emit(
                        now,
                        &Event::Died {
                            node: RECEIVER,
                            life,
                            death,
                            gathering: false,
                            fault: None,
                            during: None,
                        },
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
                SecondsPass(seconds) => now = now.plus_ns(seconds * 1_000_000_000),
            }
        }
        invariant.end(now, &view, &mut violations);
        invariant.deviations(&mut tolerated);
    }
    Findings {
        violated: violations.iter().map(|violation| violation.invariant).collect(),
        tolerated: tolerated.into_keys().collect(),
    }
}

#[track_caller]
fn assert_violates(invariant: &'static str, steps: &[Step]) {
    assert!(check_history(NO_FAULT, steps).violated.contains(&invariant), "{invariant} holds");
}

#[track_caller]
fn assert_satisfies(invariant: &'static str, steps: &[Step]) {
    assert!(!check_history(NO_FAULT, steps).violated.contains(&invariant), "{invariant} is violated");
}

const ACTED_ONCE: &str = "guard/acted-once";
const TRUE_REFUSAL: &str = "guard/true-refusal";

#[test]
fn a_message_is_accepted_at_most_once_and_never_by_its_sender() {
    assert_violates(ACTED_ONCE, &[signs(10), Accepts(10), Accepts(10)]);
    assert_satisfies(ACTED_ONCE, &[signs(10), signs(11), Accepts(10), Accepts(11)]);

    assert_violates(ACTED_ONCE, &[signs(10), Accepts(10), Restarts, Accepts(10)]);
    assert_satisfies(ACTED_ONCE, &[signs(10), Restarts, Accepts(10)]);

    assert_violates(ACTED_ONCE, &[signs(10), ActsOnOwn(10)]);
    assert_satisfies(ACTED_ONCE, &[signs(10), Accepts(10)]);
}

#[test]
fn a_sequence_is_signed_only_once() {
    let invariant = "guard/new-numbers";
    assert_violates(invariant, &[signs(10), Signs { message: 11, sequence: 10 }]);
    assert_satisfies(invariant, &[signs(10), signs(11)]);
}

#[test]
fn a_sequence_is_signed_or_accepted_only_if_the_disk_covers_it() {
    let invariant = "guard/durable-first";
    let last_covered = COVERED as u32;
    let uncovered = last_covered + 1;
    assert_violates(invariant, &[signs(uncovered)]);
    assert_satisfies(invariant, &[signs(last_covered)]);

    assert_violates(invariant, &[signs(uncovered), Accepts(uncovered)]);
    assert_satisfies(invariant, &[signs(10), Accepts(10)]);
}

#[test]
fn an_intact_message_is_no_reason_to_blame_a_peer() {
    let invariant = "guard/blames-nobody";
    assert_violates(invariant, &[signs(10), Blames(10)]);
    assert_satisfies(invariant, &[signs(10), Accepts(10)]);
}

#[test]
fn a_quarantine_ends_after_ten_minutes() {
    let invariant = "guard/wait-ends";
    // A quarantine starts at the boot that finds a damaged record, so its time counts from the restart.
    let quarantined_after = |seconds| [signs(10), Restarts, SecondsPass(seconds), refuses(10, "quarantined")];
    assert_violates(invariant, &quarantined_after(601));
    assert_satisfies(invariant, &quarantined_after(599));
}

#[test]
fn a_refusal_needs_a_true_reason() {
    // A replay must have been accepted before, and a failed write is no acceptance.
    assert_violates(TRUE_REFUSAL, &[signs(10), refuses(10, "replay")]);
    assert_satisfies(TRUE_REFUSAL, &[signs(10), Accepts(10), refuses(10, "replay")]);
    let not_durable = refuses(10, "not-durable");
    assert_violates(TRUE_REFUSAL, &[signs(10), DiskFails, not_durable, refuses(10, "replay")]);
    assert_satisfies(TRUE_REFUSAL, &[signs(10), DiskFails, not_durable, Accepts(10)]);

    // `not-durable` needs a disk error.
    assert_violates(TRUE_REFUSAL, &[signs(10), not_durable]);
    assert_satisfies(TRUE_REFUSAL, &[signs(10), DiskFails, not_durable]);

    // After the restart the floor is 10, so it excludes 10 but not 11.
    assert_violates(TRUE_REFUSAL, &[signs(10), signs(11), Accepts(10), Restarts, refuses(11, "floor")]);
    assert_satisfies(
        TRUE_REFUSAL,
        &[signs(10), signs(11), Accepts(10), Restarts, refuses(10, "floor"), Accepts(11)],
    );

    // The floor must not exclude a sender's first message, even if its sequence is 0.
    assert_violates(TRUE_REFUSAL, &[signs(0), refuses(0, "floor")]);
    assert_satisfies(TRUE_REFUSAL, &[signs(10), Accepts(10)]);

    // The maximum age is 300 s.
    let stale_at = |age_s| [signs(10), Refuses { message: 10, age_s, reason: "stale" }];
    assert_violates(TRUE_REFUSAL, &stale_at(290));
    assert_satisfies(TRUE_REFUSAL, &stale_at(301));

    // A quarantine needs a damaged record, or a peer that changes to a durable counter.
    assert_violates(TRUE_REFUSAL, &[signs(10), refuses(10, "quarantined")]);
    assert_satisfies(TRUE_REFUSAL, &[signs(10)]);
}

#[test]
fn unavoidable_deviations_are_tolerated_and_counted() {
    // Message 11 overtakes message 10. `taken-for-copy` is a false positive of the Bloom filter.
    let overtaking = [signs(10), signs(11), Accepts(11)];
    for (deviation, fault, steps) in [
        (
            "acted-again-after-rollback",
            rollback(EffectCause::LyingFlush, record_up_to(10), record_up_to(9)),
            vec![signs(10), Accepts(10), Restarts, Accepts(10)],
        ),
        (
            "refused-late-after-restart",
            NO_FAULT,
            [&overtaking[..], &[Restarts, refuses(10, "floor")]].concat(),
        ),
        ("taken-for-copy", NO_FAULT, [&overtaking[..], &[refuses(10, "replay")]].concat()),
    ] {
        assert_eq!(check_history(fault, &steps), Findings { violated: vec![], tolerated: vec![deviation] });
    }
}

#[test]
fn a_second_acceptance_is_excused_only_if_an_unavoidable_fault_lost_the_record() {
    use EffectCause::{Backup, FlippedBit, PowerFailure};
    let after_restart = [signs(10), Accepts(10), Restarts, Accepts(10)];
    for (effect, steps) in [
        // The version that is left still covers sequence 10.
        (rollback(Backup, record_up_to(11), record_up_to(10)), &after_restart[..]),
        // The lost version did not cover it.
        (rollback(Backup, record_up_to(9), record_up_to(8)), &after_restart),
        // A correct guard loses nothing to a power failure.
        (rollback(PowerFailure, record_up_to(10), record_up_to(9)), &after_restart),
        // An unreadable record must quarantine the sender.
        (rollback(FlippedBit, record_up_to(10), FileVersion::Unreadable), &after_restart),
        // Without a restart, the guard still has the sequence in memory.
        (rollback(Backup, record_up_to(10), record_up_to(9)), &[signs(10), Accepts(10), Accepts(10)]),
    ] {
        assert_eq!(check_history(effect.clone(), steps).violated, [ACTED_ONCE], "{effect:?}");
    }
}

#[test]
fn a_quarantine_needs_a_boot_that_read_the_record_damaged() {
    let after_restart = [signs(10), signs(11), Accepts(10), Restarts, refuses(11, "quarantined")];
    let damage = |cause| rollback(cause, record_up_to(10), FileVersion::Unreadable);
    assert!(check_history(damage(EffectCause::BadSector), &after_restart).violated.is_empty());
    // A power failure cannot damage the record of a correct guard.
    assert_eq!(check_history(damage(EffectCause::PowerFailure), &after_restart).violated, [TRUE_REFUSAL]);
    // An older version is not damaged.
    let older_version = rollback(EffectCause::Backup, record_up_to(10), record_up_to(9));
    assert_eq!(check_history(older_version, &after_restart).violated, [TRUE_REFUSAL]);
    // A running guard does not read its records.
    let while_running = [signs(10), signs(11), Accepts(10), refuses(11, "quarantined")];
    assert_eq!(check_history(damage(EffectCause::BadSector), &while_running).violated, [TRUE_REFUSAL]);
}
