use super::*;
use crate::plan::LinkPlan;
use crate::units::{Lane, Life};
use bytes::Bytes;
use std::sync::Arc;

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);
const FAULT: FaultId = FaultId(0);
const LATENCY_US: u64 = 10_000;

/// Two connected nodes, and the connection as the sender sees it.
fn connected() -> (Links, Timeline, Connection) {
    let link = LinkPlan::plain(SENDER, RECEIVER, LATENCY_US);
    let mut links = Links::new(Network::new(1, 2, &[link]));
    links.network.ready(RECEIVER);
    let connection = links.network.ready(SENDER)[0];
    (links, Timeline::default(), connection)
}

fn begin_fault(links: &mut Links, fault: LinkFault) -> Vec<Connection> {
    links.begin_fault(
        FAULT,
        &FaultKind::Link { from: SENDER, to: RECEIVER, number: None, one_way: false, fault },
    )
}

fn send(links: &mut Links, timeline: &mut Timeline, connection: Connection) {
    let outgoing = Outgoing {
        from: SENDER,
        to: RECEIVER,
        lane: Lane(0),
        channel: 0,
        generation: connection.generation,
        message: None,
        copy: 0,
        identity: [0; 4],
        carried: Arc::new(()),
        bytes: Bytes::from_static(b"frame"),
    };
    let transmission = links.send(timeline.now(), outgoing);
    links.schedule_arrival(&transmission, timeline);
}

fn next_frame(links: &mut Links, timeline: &mut Timeline) -> Frame {
    while let Some(QueueEntry::Deliver { frame, .. }) = timeline.pop() {
        if let Delivery::Delivered { frame, .. } = links.deliver(frame, timeline) {
            return frame;
        }
    }
    panic!("no frame has arrived");
}

#[test]
fn only_a_fault_counts_as_a_delay() {
    let (mut links, mut timeline, connection) = connected();
    send(&mut links, &mut timeline, connection);
    next_frame(&mut links, &mut timeline);
    assert_eq!(timeline.now(), SimTime::from_us(LATENCY_US));
    assert_eq!(links.delayed_until(SENDER, RECEIVER), None);

    begin_fault(&mut links, LinkFault::Delay { us: 500 });
    send(&mut links, &mut timeline, connection);
    let arrival = SimTime::from_us(2 * LATENCY_US + 500);
    assert_eq!(links.last_arrival_due(), arrival);
    assert_eq!(links.delayed_until(RECEIVER, SENDER), Some(arrival));
}

#[test]
fn a_delayed_frame_catches_up_when_the_fault_ends() {
    let (mut links, mut timeline, connection) = connected();
    begin_fault(&mut links, LinkFault::Delay { us: 1_000_000 });
    send(&mut links, &mut timeline, connection);
    let delayed = links.network.end_fault(timeline.now(), FAULT);
    links.reschedule(delayed, &mut timeline);
    next_frame(&mut links, &mut timeline);
    assert_eq!(timeline.now(), SimTime::from_us(LATENCY_US));
}

#[test]
fn a_held_frame_is_lost_once_and_only_with_its_receiver() {
    let (mut links, mut timeline, connection) = connected();
    send(&mut links, &mut timeline, connection);
    let frame = next_frame(&mut links, &mut timeline);
    for duplicate in [false, true] {
        links.hold(HeldFrame { frame: frame.clone(), duplicate });
    }
    assert!(links.lose_held_frames(SENDER).is_empty());
    assert_eq!(links.lose_held_frames(RECEIVER).len(), 1);
    assert_eq!(links.take_held_frames().count(), 0);
}

#[test]
fn a_dropped_connection_is_noticed_after_the_latency() {
    let (mut links, mut timeline, connection) = connected();
    assert_eq!(begin_fault(&mut links, LinkFault::DropConnection), [connection]);
    links.network.disconnect(SENDER, &connection);
    let (node, connection) = connection.other_end(SENDER);
    let mut unnoticed = UnnoticedClose { node, life: Life(0), connection, closed_at: timeline.now() };
    while !links.notice(unnoticed, false, &mut timeline) {
        let Some(QueueEntry::Notice { key, .. }) = timeline.pop() else { panic!("no check is scheduled") };
        unnoticed = links.take_unnoticed_close(key);
    }
    assert_eq!(timeline.now(), SimTime::from_us(LATENCY_US));
}
