//! Lets the task that owns a directory's lock finish while its runtime is idle.
//!
//! A current-thread runtime polls its tasks only inside `block_on`, so the writer of a dropped engine would keep
//! its lock indefinitely. From the drop on, the blocking pool therefore polls that task too.

use super::pool;
use crate::locked;
use futures_util::future::BoxFuture;
use futures_util::task::AtomicWaker;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, Wake, Waker};
use tokio::runtime::Handle;

#[derive(Debug)]
pub(super) struct OwnerTask {
    runtime: Handle,
    /// Weak, so that a runtime that shuts down drops the future. It is `None` once it has finished.
    future: Weak<Mutex<Option<BoxFuture<'static, ()>>>>,
    runtime_waker: AtomicWaker,
    is_closing: AtomicBool,
}

impl OwnerTask {
    /// Also returns the future to spawn on `runtime` in place of `future`.
    pub(super) fn new(
        runtime: Handle,
        future: BoxFuture<'static, ()>,
    ) -> (Arc<Self>, BoxFuture<'static, ()>) {
        let future = Arc::new(Mutex::new(Some(future)));
        let task = Arc::new(Self {
            runtime,
            future: Arc::downgrade(&future),
            runtime_waker: AtomicWaker::new(),
            is_closing: AtomicBool::new(false),
        });
        let polled = Arc::clone(&task);
        let on_runtime = poll_fn(move |context| {
            polled.runtime_waker.register(context.waker());
            polled.advance();
            if locked(&future).is_some() { Poll::Pending } else { Poll::Ready(()) }
        });
        (task, Box::pin(on_runtime))
    }

    /// If the task has nothing left to write, it ends before this returns.
    pub(super) fn close(self: &Arc<Self>) {
        self.is_closing.store(true, Ordering::SeqCst);
        self.advance();
    }

    fn advance(self: &Arc<Self>) {
        let Some(slot) = self.future.upgrade() else { return };
        let mut slot = locked(&slot);
        // It is taken out, so that a panic drops it.
        let Some(mut future) = slot.take() else { return };
        match future.as_mut().poll(&mut Context::from_waker(&Waker::from(Arc::clone(self)))) {
            Poll::Pending => *slot = Some(future),
            Poll::Ready(()) => self.runtime_waker.wake(),
        }
    }
}

impl Wake for OwnerTask {
    fn wake(self: Arc<Self>) {
        self.runtime_waker.wake();
        if self.is_closing.load(Ordering::SeqCst) {
            let task = Arc::clone(&self);
            pool::start(&self.runtime, move || task.advance());
        }
    }
}
