//! Tests of the reference namespace, which acts on each payload at most once.

use super::{OTHER, PEER};
use crate::identity::Did;
use crate::streams::link_local::reference_namespace::ORIGINS_MAX;
use crate::streams::link_local::{Epoch, NotActed, ReferenceNamespace, ReferenceSender};
use bytes::Bytes;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// The name of the namespace. Any name would do.
const NAMESPACE: &str = "onion";

const EPOCH: Epoch = Epoch([5; 16]);
const OTHER_EPOCH: Epoch = Epoch([6; 16]);

/// The incarnation of the sender in [`after_70_payloads`].
const INCARNATION: u64 = 3;

/// The number of the only payload that [`after_70_payloads`] does not deliver.
const SKIPPED: u8 = 4;

struct Exchange {
    receiver: ReferenceNamespace,
    sender: ReferenceSender,
    /// Indexed by number.
    payloads: Vec<Bytes>,
}

/// `PEER` sends the payloads 0 to 69, and the receiver acts on all but one of them, in order.
fn after_70_payloads() -> Exchange {
    let mut receiver = ReferenceNamespace::open(NAMESPACE, EPOCH).unwrap();
    let mut sender = ReferenceSender::open(NAMESPACE, INCARNATION).unwrap();
    let payloads: Vec<Bytes> = (0..70u8).map(|number| sender.payload(EPOCH, &[number]).into()).collect();
    for (number, payload) in (0u8..).zip(&payloads).filter(|(number, _)| *number != SKIPPED) {
        assert_eq!(receiver.act(PEER, payload), Ok(Bytes::copy_from_slice(&[number])));
    }
    Exchange { receiver, sender, payloads }
}

#[test]
fn a_copy_and_a_number_below_the_window_are_refused() {
    let Exchange { mut receiver, payloads, .. } = after_70_payloads();
    assert_eq!(receiver.act(PEER, &payloads[69]), Err(NotActed::AlreadyActed { number: 69 }));
    // The window of 64 numbers covers 6 to 69.
    let too_old = NotActed::TooOld { number: u64::from(SKIPPED), lowest: 6 };
    assert_eq!(receiver.act(PEER, &payloads[usize::from(SKIPPED)]), Err(too_old));
}

#[test]
fn an_earlier_incarnation_of_the_same_origin_is_refused() {
    let mut receiver = after_70_payloads().receiver;
    let mut earlier_sender = ReferenceSender::open(NAMESPACE, INCARNATION - 1).unwrap();
    let payload = earlier_sender.payload(EPOCH, b"").into();
    assert_eq!(
        receiver.act(PEER, &payload),
        Err(NotActed::EarlierLife { life: INCARNATION - 1, newest: INCARNATION })
    );
    assert_eq!(receiver.act(OTHER, &payload), Ok(Bytes::new()), "each origin has its own window");
}

#[test]
fn a_payload_for_another_epoch_is_refused_and_is_malformed_if_truncated() {
    let Exchange { mut receiver, mut sender, .. } = after_70_payloads();
    let payload = sender.payload(OTHER_EPOCH, b"").into();
    assert_eq!(receiver.act(PEER, &payload), Err(NotActed::OtherEpoch));
    for length in [0, 3, payload.len() - 1] {
        assert_eq!(receiver.act(PEER, &payload.slice(..length)), Err(NotActed::Malformed), "{length} bytes");
    }
}

#[test]
fn an_epoch_limits_its_origins_and_evicts_none() {
    let mut receiver = ReferenceNamespace::open(NAMESPACE, EPOCH).unwrap();
    let payload: Bytes = ReferenceSender::open(NAMESPACE, 0).unwrap().payload(EPOCH, b"").into();
    let origin = |number: usize| {
        let mut did = [0; 20];
        did[..8].copy_from_slice(&(number as u64).to_be_bytes());
        Did(did)
    };
    for number in 0..ORIGINS_MAX {
        assert!(receiver.act(origin(number), &payload).is_ok());
    }
    let extra_origin = origin(ORIGINS_MAX);
    assert_eq!(receiver.act(extra_origin, &payload), Err(NotActed::TooManyOrigins));
    assert_eq!(receiver.act(origin(0), &payload), Err(NotActed::AlreadyActed { number: 0 }));
}

/// A step of the test. An adversary may redeliver any payload at any time and in any transaction.
#[derive(Clone, Debug)]
enum Action {
    Send,
    Deliver(prop::sample::Index),
    RestartReceiver,
    RestartSender,
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let action = prop_oneof![
        4 => Just(Action::Send),
        8 => any::<prop::sample::Index>().prop_map(Action::Deliver),
        1 => Just(Action::RestartReceiver),
        1 => Just(Action::RestartSender),
    ];
    proptest::collection::vec(action, 1..400)
}

proptest! {
    #[test]
    fn a_payload_is_acted_on_at_most_once_despite_redeliveries_and_restarts(actions in actions()) {
        let epoch = |incarnation: u64| Epoch(u128::from(incarnation).to_be_bytes());
        let mut receiver_incarnation = 0;
        let mut sender_incarnation = 0;
        let mut receiver = ReferenceNamespace::open(NAMESPACE, epoch(receiver_incarnation)).unwrap();
        let mut sender = ReferenceSender::open(NAMESPACE, sender_incarnation).unwrap();
        let mut sent: Vec<Bytes> = Vec::new();
        let mut times_acted: BTreeMap<Bytes, u32> = BTreeMap::new();
        for action in actions {
            match action {
                Action::Send => sent.push(sender.payload(receiver.epoch(), b"content").into()),
                Action::Deliver(index) if !sent.is_empty() => {
                    let payload = index.get(&sent);
                    if receiver.act(PEER, payload).is_ok() {
                        *times_acted.entry(payload.clone()).or_default() += 1;
                    }
                }
                Action::Deliver(_) => {}
                Action::RestartReceiver => {
                    receiver_incarnation += 1;
                    receiver = ReferenceNamespace::open(NAMESPACE, epoch(receiver_incarnation)).unwrap();
                }
                Action::RestartSender => {
                    sender_incarnation += 1;
                    sender = ReferenceSender::open(NAMESPACE, sender_incarnation).unwrap();
                }
            }
        }
        prop_assert!(times_acted.values().all(|times| *times == 1));
        // Every send must produce a different payload, or the receiver would refuse a new one as a copy.
        let distinct_payloads: BTreeSet<_> = sent.iter().collect();
        prop_assert!(distinct_payloads.len() == sent.len());
    }
}
