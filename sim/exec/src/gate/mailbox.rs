//! A queue whose items arrive at given simulated times, for one waiting task.
//!
//! The [`Gate`] has one mailbox for the calls to the server, and one for the replies to each replica.

use super::{Gate, with_peer_gate};
use futures_util::future::{Either, select};
use groundhog_core::program::Peer;
use groundhog_core::units::SimTime;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::pin;
use std::task::{Poll, Waker};
use std::time::Duration;

pub struct Mailbox<T> {
    /// Each item with the time at which it is due, earliest first.
    items: VecDeque<(SimTime, T)>,
    /// Wakes the receiving task when an item is posted.
    waker: Option<Waker>,
}

impl<T> Default for Mailbox<T> {
    fn default() -> Self {
        Self { items: VecDeque::new(), waker: None }
    }
}

impl<T> Mailbox<T> {
    /// Adds an item that arrives at `due`, after all others that are due by then.
    pub fn post(&mut self, due: SimTime, item: T) {
        let index = self.items.partition_point(|(other, _)| *other <= due);
        self.items.insert(index, (due, item));
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    /// Makes the selected items arrive by `due`, in their order.
    pub fn hasten(&mut self, due: SimTime, is_selected: impl Fn(&T) -> bool) {
        for (planned, item) in std::mem::take(&mut self.items) {
            self.post(if is_selected(&item) { planned.min(due) } else { planned }, item);
        }
    }

    pub fn first_due(&self) -> Option<SimTime> {
        self.items.front().map(|(due, _)| *due)
    }
}

/// Like [`receive`], but returns `None` once `limit` has passed.
pub async fn receive_within<T>(
    peer: &Peer,
    limit: Option<Duration>,
    select_mailbox: impl Fn(&mut Gate) -> &mut Mailbox<T>,
) -> Option<T> {
    let Some(limit) = limit else { return Some(receive(peer, select_mailbox).await) };
    match select(pin!(receive(peer, select_mailbox)), pin!(peer.host().sleep(limit))).await {
        Either::Left((item, _)) => Some(item),
        Either::Right(_) => None,
    }
}

/// Waits for the next item of the mailbox that `select_mailbox` returns. It is cancel safe.
pub async fn receive<T>(peer: &Peer, select_mailbox: impl Fn(&mut Gate) -> &mut Mailbox<T>) -> T {
    loop {
        let (now, first_due) = with_peer_gate(peer, |gate| (gate.now, select_mailbox(gate).first_due()));
        // Completes if an item is posted that is due earlier than the current first one.
        let earlier_item_posted = poll_fn(|context| {
            with_peer_gate(peer, |gate| {
                let mailbox = select_mailbox(gate);
                mailbox.waker = Some(context.waker().clone());
                if mailbox.first_due() == first_due { Poll::Pending } else { Poll::Ready(()) }
            })
        });
        match first_due {
            Some(due) if due <= now => {
                let first = with_peer_gate(peer, |gate| select_mailbox(gate).items.pop_front());
                let (_, item) = first.expect("an item is due");
                return item;
            }
            Some(due) => {
                let time_until_due = Duration::from_nanos(due.0 - now.0);
                _ = select(earlier_item_posted, pin!(peer.host().sleep(time_until_due))).await;
            }
            None => earlier_item_posted.await,
        }
    }
}
