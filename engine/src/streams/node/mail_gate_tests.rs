//! Tests that mail does not make a direct message stale that waits at the gate.

use super::mail_order_tests::{boot, drain, forged_mail, mail, other_mail};
use super::{Application, Frame, Node, Route, Source, Transport};
use crate::bugs::Bugs;
use crate::host::disk::DiskErrorKind;
use crate::host::test_machine::TestMachine;
use crate::locked;
use crate::streams::fixtures::{self, NOW, signer};
use crate::streams::payload::Payload;
use crate::streams::verify::Verified;
use crate::streams::window::VerdictKind;
use futures_util::FutureExt;
use futures_util::future::{join, join_all, join3};
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// A lane with direct messages from the origin of [`mail`].
#[derive(Default)]
struct Direct {
    unread: Mutex<VecDeque<u64>>,
    stays_open: bool,
    /// Limits the unreleased frames.
    credit: Option<Semaphore>,
    dispatched: Mutex<Vec<u64>>,
}

impl Transport for Direct {
    type Tag = ();

    async fn receive(&self) -> Option<Frame<()>> {
        if let Some(credit) = &self.credit {
            credit.acquire().await.unwrap().forget();
        }
        let Some(sequence) = locked(&self.unread).pop_front() else {
            return if self.stays_open { std::future::pending().await } else { None };
        };
        let message = fixtures::verified(fixtures::transaction(&signer(1, 2), sequence, 0), Bugs::NONE);
        Some(Frame::new(message.payload().encoded().clone(), Route::Local, ()))
    }

    fn source(&self, (): &()) -> Source {
        Source::SLOTLESS
    }

    fn release(&self, (): ()) {
        if let Some(credit) = &self.credit {
            credit.add_permits(1);
        }
    }

    fn forward(&self, (): &(), _: Payload) {
        panic!("a direct message is forwarded");
    }

    fn hold(&self, (): &(), _: &Verified) {
        panic!("a direct message is held");
    }
}

impl Application<()> for Direct {
    async fn dispatch(&self, (): &(), message: &Verified, _: VerdictKind) {
        locked(&self.dispatched).push(message.transaction().sequence.0);
    }
}

/// Returns the sequences that one lane dispatches.
async fn receive(node: &Node, sequences: Vec<u64>) -> Vec<u64> {
    let direct = Direct { unread: Mutex::new(sequences.into()), ..Direct::default() };
    node.run_lane(signer(1, 2).account(), &direct, &direct).await;
    direct.dispatched.into_inner().unwrap()
}

/// Runs `future` until it first waits.
fn started<F: Future>(future: F) -> Pin<Box<F>> {
    let mut future = Box::pin(future);
    assert!((&mut future).now_or_never().is_none());
    future
}

/// Starts a lane that waits at the gate when the next pass begins. The test machine verifies mail in no time, so
/// a lane cannot arrive in the middle of a pass.
fn waiting_lane(node: &Node, sequences: Vec<u64>) -> impl Future<Output = Vec<u64>> {
    let transaction = fixtures::transaction(&signer(1, 2), 0, 0);
    let claim = (transaction.seal.delegation.delegator, transaction.sequence);
    let _gate = node.mail_gate.close(std::iter::once(claim));
    started(receive(node, sequences))
}

#[tokio::test(start_paused = true)]
async fn direct_messages_between_two_runs_of_mail_are_all_delivered() {
    let node = boot(&TestMachine::new(), None).await;
    let lane = waiting_lane(&node, vec![40, 41, 140, 141, 240]);
    let start = Instant::now();
    let pass = started(drain(&node, [0, 1, 100, 101, 200].map(mail)));
    assert_eq!(join(pass, lane).await, (vec![0, 1, 100, 101, 200], vec![40, 41, 140, 141, 240]));
    assert_eq!(start.elapsed(), Duration::ZERO, "a pause ends once the lane has caught up");
}

#[tokio::test(start_paused = true)]
async fn a_second_pass_also_waits_for_a_long_queue() {
    let node = boot(&TestMachine::new(), None).await;
    let direct = Vec::from_iter(40..340);
    let lane = waiting_lane(&node, direct.clone());
    let first_pass = started(drain(&node, [mail(400)]));
    let second_pass = started(drain(&node, [mail(401)]));
    assert_eq!(join3(first_pass, second_pass, lane).await, (vec![400], vec![401], direct));
}

#[tokio::test(start_paused = true)]
async fn a_lane_that_waits_for_a_frame_pauses_no_pass() {
    let node = boot(&TestMachine::new(), None).await;
    let direct = Direct { unread: Mutex::new([40].into()), stays_open: true, ..Direct::default() };
    let first_pass = started(drain(&node, [mail(0)]));
    let mut lane = started(node.run_lane(signer(1, 2).account(), &direct, &direct));
    first_pass.await;
    assert!(tokio::time::timeout(Duration::from_secs(1), &mut lane).await.is_err());
    let start = Instant::now();
    assert_eq!(drain(&node, [mail(100)]).await, [100]);
    assert_eq!(start.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_pass_waits_for_the_frames_that_flow_control_withholds() {
    let node = boot(&TestMachine::new(), None).await;
    let credit = Some(Semaphore::new(2));
    let direct = Direct { unread: Mutex::new((40..50).collect()), credit, ..Direct::default() };
    let first_pass = started(drain(&node, [mail(0)]));
    let lane = started(node.run_lane(signer(1, 2).account(), &direct, &direct));
    let second_pass = started(drain(&node, [mail(100)]));
    assert_eq!(join3(first_pass, lane, second_pass).await, (vec![0], (), vec![100]));
    assert_eq!(*locked(&direct.dispatched), Vec::from_iter(40..50));
}

#[tokio::test(start_paused = true)]
async fn a_pass_that_gives_way_leaves_the_gate_of_another_closed() {
    let node = boot(&TestMachine::new(), None).await;
    let _first_pass = started(drain(&node, [mail(0)]));
    let _lane = started(receive(&node, vec![40]));
    let _second_pass = started(drain(&node, [mail(100)]));
    let transaction = fixtures::transaction(&signer(1, 2), 40, 0);
    assert!(node.mail_gate.pass(&transaction, &mut None).now_or_never().is_none());
}

#[tokio::test(start_paused = true)]
async fn a_lag_outlasts_32_unrelated_frames() {
    let node = boot(&TestMachine::new(), None).await;
    let _pass = started(drain(&node, [mail(0)]));
    let mut lag = None;
    assert!(
        node.mail_gate.pass(&fixtures::transaction(&signer(1, 2), 40, 0), &mut lag).now_or_never().is_none()
    );
    let mut lag = lag.unwrap();
    assert_eq!((0..100).take_while(|_| lag.outlasts_frame()).count(), 32);
}

#[tokio::test(start_paused = true)]
async fn a_pass_does_not_pause_once_custody_has_ended_its_group() {
    let node = boot(&TestMachine::new(), None).await;
    let _lane = waiting_lane(&node, vec![100]);
    let start = Instant::now();
    assert_eq!(drain(&node, (0..48).chain(150..170).map(mail)).await.len(), 64);
    assert_eq!(start.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_pass_spares_the_direct_messages_that_another_pass_holds_up() {
    let node = boot(&TestMachine::new(), None).await;
    let first_pass = started(drain(&node, [mail(0)]));
    let lane = started(receive(&node, vec![40, 41]));
    let second_pass = started(drain(&node, [mail(100)]));
    assert_eq!(join3(first_pass, lane, second_pass).await, (vec![0], vec![40, 41], vec![100]));
}

#[tokio::test(start_paused = true)]
async fn a_failed_write_of_the_earlier_mail_is_repeated_before_the_lane_goes_on() {
    let machine = TestMachine::new();
    let node = boot(&machine, None).await;
    let lane = waiting_lane(&node, vec![40]);
    machine.fail("write", "", DiskErrorKind::Io);
    let pass = started(drain(&node, [0, 1, 100].map(mail)));
    assert_eq!(join(pass, lane).await, (vec![0, 1, 100], vec![40]));
}

#[tokio::test(start_paused = true)]
async fn only_valid_mail_that_is_a_window_ahead_pauses_a_pass() {
    let node = boot(&TestMachine::new(), None).await;
    let _lane = waiting_lane(&node, vec![40]);
    let start = Instant::now();
    let inbox = vec![mail(0), mail(71), other_mail(100), forged_mail(100, NOW)];
    node.drain_inbox(inbox, &Direct::default(), drop).await;
    assert_eq!(start.elapsed(), Duration::ZERO);
    assert_eq!(drain(&node, [mail(72)]).await, [72]);
    assert!(start.elapsed() > Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn lanes_that_never_go_on_delay_a_pass_by_at_most_100_ms() {
    let node = boot(&TestMachine::new(), None).await;
    let lanes = Vec::from_iter((1..=20).map(|run| waiting_lane(&node, vec![run * 100 - 50])));
    let start = Instant::now();
    assert_eq!(drain(&node, (0..=20).map(|run| mail(run * 100))).await.len(), 21);
    assert_eq!(start.elapsed(), Duration::from_millis(100));
    assert!(join_all(lanes).await.concat().is_empty());
}
