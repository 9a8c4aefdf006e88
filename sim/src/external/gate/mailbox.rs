//! A queue whose items arrive at given simulated times, for one waiting task.

use super::{Gate, with_peer};
use crate::program::Peer;
use crate::units::SimTime;
use futures_util::future::select;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::pin;
use std::task::{Poll, Waker};
use std::time::Duration;

pub struct Mailbox<T> {
    /// In order of arrival.
    items: VecDeque<(SimTime, T)>,
    waker: Option<Waker>,
}

impl<T> Default for Mailbox<T> {
    fn default() -> Self {
        Self { items: VecDeque::new(), waker: None }
    }
}

impl<T> Mailbox<T> {
    pub fn post(&mut self, due: SimTime, item: T) {
        let index = self.items.partition_point(|(other, _)| *other <= due);
        self.items.insert(index, (due, item));
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    pub fn first_due(&self) -> Option<SimTime> {
        self.items.front().map(|(due, _)| *due)
    }
}

/// Waits for the next item of the mailbox that `select_mailbox` returns. It is cancel safe.
pub async fn receive<T>(peer: &Peer, select_mailbox: impl Fn(&mut Gate) -> &mut Mailbox<T>) -> T {
    loop {
        let (now, first_due) = with_peer(peer, |gate| (gate.now, select_mailbox(gate).first_due()));
        let has_changed = poll_fn(|task| {
            with_peer(peer, |gate| {
                let mailbox = select_mailbox(gate);
                mailbox.waker = Some(task.waker().clone());
                if mailbox.first_due() == first_due { Poll::Pending } else { Poll::Ready(()) }
            })
        });
        match first_due {
            Some(due) if due <= now => {
                let first = with_peer(peer, |gate| select_mailbox(gate).items.pop_front());
                return first.expect("an item is due").1;
            }
            Some(due) => {
                _ = select(has_changed, pin!(peer.host().sleep(Duration::from_nanos(due.0 - now.0)))).await
            }
            None => has_changed.await,
        }
    }
}
