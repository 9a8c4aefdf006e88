//! What waits for one task of a node.
//!
//! Promise: a task that found nothing is woken by the next thing that comes.

use std::collections::VecDeque;
use std::task::{Poll, Waker};

/// See the module.
#[derive(Debug)]
pub struct Queue<T> {
    pub(super) waiting: VecDeque<T>,
    waker: Option<Waker>,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self { waiting: VecDeque::new(), waker: None }
    }
}

impl<T> Queue<T> {
    /// Something has come.
    pub fn push(&mut self, item: T) {
        self.waiting.push_back(item);
        self.wake();
    }

    /// The first that waits.
    pub fn pop(&mut self, waker: &Waker) -> Poll<T> {
        match self.waiting.pop_front() {
            Some(item) => Poll::Ready(item),
            None => self.wakes_later(waker),
        }
    }

    /// Ready once something waits.
    pub fn waits(&mut self, waker: &Waker) -> Poll<()> {
        if self.waiting.is_empty() { self.wakes_later(waker) } else { Poll::Ready(()) }
    }

    /// The task finds nothing to do.
    pub fn wakes_later<Found>(&mut self, waker: &Waker) -> Poll<Found> {
        self.waker = Some(waker.clone());
        Poll::Pending
    }

    /// The task is to look again.
    pub fn wake(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}
