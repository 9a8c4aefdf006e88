//! Tests of the sentences and labels with which reports describe the actions and faults of a plan.

use crate::workload::benchmark_plans;
use crate::{Act, Burst, FrameName, Replay};
use groundhog_core::plan::{
    Action, ClockFault, Crypto, Death, DiskFault, DiskOperation, Fault, FaultKind, LinkFault, Phase, Plan,
    Survivors, Table, When,
};
use groundhog_core::units::{ActionId, FaultId, Life, NodeId};
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::key::Class;

/// A plan without actions or faults, whose fault period ends at 60 ms.
fn empty_plan() -> Plan {
    let mut plan = benchmark_plans::admissions(benchmark_plans::FEWEST_NODES, 1, Crypto::KeyedHash);
    plan.actions.clear();
    plan.quiesce_us = 60_000;
    plan
}

/// Values for the `one_way` field of a link fault.
const ONE_WAY: bool = true;
const BOTH_WAYS: bool = false;

#[test]
fn actions_are_described_in_sentences() {
    let burst = Burst {
        count: 2,
        bytes: 0,
        copies: 4,
        copy_every_us: 40_000,
        ..Burst::one(NodeId(1), Class::Application)
    };
    let relayed = Burst {
        via: Some(NodeId(2)),
        class: Class::E2e,
        count: 1,
        bytes: 64,
        copies: 1,
        cancel_admit_every: 3,
        cancel_after_us: 300,
        ..burst.clone()
    };
    let frame =
        FrameName { origin: NodeId(0), destination: NodeId(1), class: Class::Control, sequence: 4, copy: 0 };
    let mut plan = empty_plan();
    for (act, sentence) in [
        (
            Act::Send(burst),
            "at 50 ms node 0 sends 2 application messages to node 1, all at once, 4 copies every 40 ms",
        ),
        (
            Act::Send(relayed),
            "at 50 ms node 0 sends 1 e2e message to node 1 through node 2, 64 bytes; every 3rd caller stops waiting for its admission after 300 us",
        ),
        (Act::Join {}, "at 50 ms node 0 joins the ring"),
        (Act::Leave { hand_off: true }, "at 50 ms node 0 leaves the ring and hands over what it holds"),
        (Act::Leave { hand_off: false }, "at 50 ms node 0 leaves the ring without telling the others"),
        (
            Act::SecondRuntime { of: NodeId(1), lasts_us: None },
            "at 50 ms node 0 runs as a copy of node 1, with the same account and what is durable on its disk",
        ),
        (
            Act::SecondRuntime { of: NodeId(1), lasts_us: Some(40_000) },
            "at 50 ms node 0 runs as a copy of node 1, with the same account and what is durable on its disk, for 40 ms",
        ),
        (Act::RotateDelegatee {}, "at 50 ms node 0 changes its delegated key"),
        (
            Act::Replay(Replay::of(frame, NodeId(1), Some(Class::Storage))),
            "at 50 ms an attacker at node 0 sends a recorded frame (control#4 from node 0 to node 1) to node 1 again on the storage lane",
        ),
    ] {
        plan.actions = vec![Action { id: ActionId(0), at_us: 50_000, node: NodeId(0), act: act.into() }];
        assert_eq!(plan.sentences(), [sentence]);
    }
}

#[test]
fn an_action_with_an_unknown_field_is_rejected() {
    for text in [r#"{"do": "join"}"#, r#"{"do": "reconnect", "peer": 1, "after_us": 2}"#] {
        assert!(serde_json::from_str::<Act>(text).is_ok(), "{text}");
        let with_unknown_field = text.replace('}', r#", "more": 1}"#);
        assert!(serde_json::from_str::<Act>(&with_unknown_field).is_err(), "{with_unknown_field}");
    }
}

#[test]
fn faults_are_described_in_sentences() {
    let node = NodeId(1);
    let at_20_ms = When::Time { us: 20_000 };
    let at_step =
        When::Step { node, life: Life(2), step: Step::Marked, table: Some(Table::Receiver), count: 2 };
    let at_operation = When::Operation { node, life: Life(0), operation: 31, phase: Phase::Partly };
    let crash = |death| FaultKind::Crash { node, death, down_us: 20_000, survivors: None };
    let link = |one_way, fault| FaultKind::Link { from: NodeId(0), to: node, number: None, one_way, fault };
    let mut plan = empty_plan();
    for (at, until_us, kind, sentence) in [
        (
            at_step,
            None,
            crash(Death::Power),
            "power failure at node 1 at its 2nd creation of a marker for receiver records after its 2nd restart, down 20 ms",
        ),
        (
            at_operation,
            None,
            crash(Death::Process),
            "process crash at node 1 in the middle of disk operation 31, down 20 ms",
        ),
        (
            at_20_ms,
            Some(50_000),
            FaultKind::Disk {
                node,
                fault: DiskFault::Error,
                operations: vec![DiskOperation::Write, DiskOperation::FlushDirectory],
                skip: 0,
                count: 0,
            },
            "each write or flush directory at the disk of node 1 fails from 20 ms, until 50 ms",
        ),
        (
            at_20_ms,
            None,
            FaultKind::Disk {
                node,
                fault: DiskFault::Slow { factor: 10 },
                operations: Vec::new(),
                skip: 2,
                count: 3,
            },
            "the 3rd to 5th operation at the disk of node 1 is 10 times slower from 20 ms, until 60 ms",
        ),
        (
            at_20_ms,
            None,
            link(ONE_WAY, LinkFault::Partition),
            "nothing passes from node 0 to node 1 from 20 ms, until 60 ms",
        ),
        (
            at_20_ms,
            None,
            link(BOTH_WAYS, LinkFault::Duplicate { per_mille: 1_000 }),
            "every frame between node 0 and node 1 is delivered twice from 20 ms, until 60 ms",
        ),
        (
            at_20_ms,
            None,
            FaultKind::Link {
                from: node,
                to: node,
                number: Some(1),
                one_way: false,
                fault: LinkFault::Bandwidth { bytes_per_s: 900 },
            },
            "at most 900 bytes a second pass on link 1 between node 1 and itself from 20 ms, until 60 ms",
        ),
        (
            at_20_ms,
            None,
            FaultKind::Clock { node, fault: ClockFault::Step { by_ms: -400 } },
            "the wall clock of node 1 jumps by -400 ms at 20 ms",
        ),
    ] {
        plan.faults = vec![Fault::new(FaultId(0), at, kind, until_us)];
        assert_eq!(plan.sentences(), [sentence]);
    }
}

#[test]
fn a_label_shows_kind_and_target() {
    let plan = empty_plan();
    let node = NodeId(3);
    let link = |number, one_way, fault| FaultKind::Link { from: node, to: NodeId(5), number, one_way, fault };
    let cases = [
        (
            FaultKind::Crash { node, death: Death::Power, down_us: 1, survivors: None },
            "power failure, node 3",
        ),
        (
            FaultKind::Crash {
                node,
                death: Death::Power,
                down_us: 1,
                survivors: Some(Survivors { of: 5, kept: vec![0, 3] }),
            },
            "power failure, node 3, keeping 2 of 5 changes",
        ),
        (FaultKind::Clock { node, fault: ClockFault::Step { by_ms: -4 } }, "clock step, node 3"),
        (FaultKind::SlowProcessor { node, factor: 4 }, "slow processor x4, node 3"),
        (link(None, ONE_WAY, LinkFault::Loss { per_mille: 20 }), "link loss 20/1000, node 3->5"),
        (link(None, BOTH_WAYS, LinkFault::Partition), "partition, node 3<->5"),
        (link(Some(1), BOTH_WAYS, LinkFault::Partition), "partition, node 3<->5, link 1"),
    ];
    for (kind, label) in cases {
        let fault = Fault::new(FaultId(0), When::Time { us: 0 }, kind, None);
        assert_eq!(plan.describe_fault(&fault).label(), label);
    }
}
