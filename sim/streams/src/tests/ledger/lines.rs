//! Tests how an event is formatted as one line of a timeline.

use super::fault_free_plan;
use crate::event::{Event, LANES, Observed, World};
use crate::samples::{TRANSACTION, distinct_events, message, with_ledger_event};
use groundhog_core::ledger::names::{Names, without_time_and_place};
use groundhog_core::units::{Life, NodeId, SimTime};
use groundhog_engine::identity::Did;
use groundhog_engine::streams::key::Class;

/// The width of the time, node and kind columns that precede an event's description.
const HEAD_COLUMNS: usize = 35;

/// A formatter of events that maps accounts to nodes with `account_of`.
fn names(account_of: fn(&Did) -> Option<NodeId>) -> Names {
    Names::new(Box::new(account_of), LANES, &fault_free_plan(2, 0))
}

/// Shows one account as a node, and the others by their ids, so that both forms occur.
fn names_with_one_known_account() -> Names {
    names(|did| (did.0[0] == 1).then_some(NodeId(3)))
}

#[test]
fn every_event_is_one_line_with_its_kind() {
    let names = names_with_one_known_account();
    for event in distinct_events() {
        let one_week = SimTime(604_800_000_000_000);
        for at in [SimTime(0), one_week] {
            let line = with_ledger_event(&event, |event| names.line(at, event));
            assert!(!line.contains(char::is_control) && line.trim_end() == line, "{line}");
            assert!(
                without_time_and_place(&line).starts_with(with_ledger_event(&event, |event| event.word())),
                "{line}"
            );
        }
    }
}

#[test]
fn over_three_quarters_of_the_lines_are_aligned() {
    let names = names_with_one_known_account();
    let mut aligned = 0;
    for event in distinct_events() {
        // A line is aligned if its time, node and kind fit into the fixed columns.
        let line = with_ledger_event(&event, |event| names.line(SimTime(0), event));
        let last_head_byte = line.as_bytes().get(HEAD_COLUMNS - 1);
        aligned += u32::from(last_head_byte.is_none_or(|byte| *byte == b' '));
    }
    let line_count = distinct_events().len() as u32;
    assert!(aligned * 4 > 3 * line_count, "{aligned} of {line_count}");
}

#[test]
fn a_multiline_panic_is_formatted_on_one_line() {
    let event = Event::World(World::Panicked { node: NodeId(1), life: Life(0), message: "left:\n  right\t" });
    let names = names(|_| None);
    assert_eq!(
        with_ledger_event(&event, |event| names.line(SimTime(0), event)),
        "   0.000000 s n1.0    panicked     left: right"
    );
}

#[test]
fn a_line_shows_time_node_and_subject() {
    // The first byte of an account is taken as its node. `TRANSACTION` is then sequence 41 from node 1 to
    // node 2. `message(4)` is message 4 of action 3, and `n3.1` is node 3 in boot 1.
    let names = names(|did| Some(NodeId(u16::from(did.0[0]))));
    let event = Event::World(World::Intended {
        message: message(4),
        node: NodeId(3),
        to: NodeId(5),
        lane: Class::E2e.into(),
    });
    assert_eq!(
        with_ledger_event(&event, |event| names.line(SimTime(8_214_031_500), event)),
        "   8.214031 s n3      intend       message 3#4 to n5 e2e"
    );
    let event = Event::Seen(Observed::Exposed {
        message: message(4),
        node: NodeId(3),
        life: Life(1),
        transaction: TRANSACTION,
    });
    let line = with_ledger_event(&event, |event| names.line(SimTime(0), event));
    assert_eq!(line, "   0.000000 s n3.1    sign         n1->n2/application#41 message 3#4");
}
