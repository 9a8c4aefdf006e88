//! A queue with a single consumer task, which is woken when an item arrives.

use std::collections::VecDeque;
use std::task::{Poll, Waker};

/// A FIFO queue that remembers the waker of its one consumer.
#[derive(Debug)]
pub struct Queue<T> {
    pub waiting: VecDeque<T>,
    waker: Option<Waker>,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self { waiting: VecDeque::new(), waker: None }
    }
}

impl<T> Queue<T> {
    pub fn push(&mut self, item: T) {
        self.waiting.push_back(item);
        self.wake();
    }

    /// Removes the oldest item, or registers `waker` if there is none.
    pub fn pop(&mut self, waker: &Waker) -> Option<T> {
        let next = self.waiting.pop_front();
        if next.is_none() {
            self.waker = Some(waker.clone());
        }
        next
    }

    /// [`Queue::pop`] as a [`Poll`].
    pub fn poll_pop(&mut self, waker: &Waker) -> Poll<T> {
        self.pop(waker).map_or(Poll::Pending, Poll::Ready)
    }

    pub(crate) const fn has_waiting_consumer(&self) -> bool {
        self.waker.is_some()
    }

    /// Like [`Queue::pop`], but leaves the item in the queue.
    pub fn poll_nonempty(&mut self, waker: &Waker) -> Poll<()> {
        if self.waiting.is_empty() { self.park(waker) } else { Poll::Ready(()) }
    }

    /// Registers `waker` and returns [`Poll::Pending`].
    pub fn park<Output>(&mut self, waker: &Waker) -> Poll<Output> {
        self.waker = Some(waker.clone());
        Poll::Pending
    }

    /// Wakes the consumer if it is waiting.
    pub fn wake(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}
