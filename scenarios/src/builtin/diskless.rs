//! The machine of a node that runs without the simulator. Its time passes only on request, and its disk discards
//! all writes, so that nearly all memory and processor time are the node's own.

use crate::error::Result;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskErrorKind, DiskRequest, FileHandle};
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::host::{Host, Machine, Unscheduled};
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

#[derive(Clone, Default)]
pub(super) struct DisklessMachine(Arc<MemoryMachine>);

impl DisklessMachine {
    pub fn host(&self) -> Host {
        Host::new(Arc::new(self.clone()))
    }

    /// Runs the node's tasks while `duration` passes.
    pub fn pass(&self, duration: Duration) {
        self.0.pass(duration);
    }

    /// Unfinished tasks refer to the machine, so it is not freed until they are dropped.
    pub fn end_tasks(&self) {
        self.0.crash();
    }

    /// Runs `work` and the node's tasks. The disk takes no time, so no time has to pass.
    pub fn finish<T>(&self, work: impl Future<Output = T>) -> Result<T> {
        self.finish_in_steps(Duration::ZERO, work)
    }

    /// Like [`Self::finish`], but `step` passes whenever `work` waits.
    pub fn finish_in_steps<T>(&self, step: Duration, work: impl Future<Output = T>) -> Result<T> {
        const MAX_POLLS: usize = 100;
        let mut work = pin!(work);
        for _ in 0..MAX_POLLS {
            if let Some(result) = work.as_mut().now_or_never() {
                return Ok(result);
            }
            self.0.pass(step);
        }
        Err("the node did not answer".into())
    }
}

impl Machine for DisklessMachine {
    fn wall_now(&self) -> WallMs {
        self.0.wall_now()
    }

    fn monotonic_now(&self) -> MonotonicNs {
        self.0.monotonic_now()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.0.sleep(duration)
    }

    fn spawn(&self, name: &'static str, task: BoxFuture<'static, ()>) -> Result<(), Unscheduled> {
        self.0.spawn(name, task)
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        let answer = match request {
            DiskRequest::Open { path } => {
                Err(DiskError { kind: DiskErrorKind::NotFound, operation: "open", path })
            }
            DiskRequest::Create { .. } | DiskRequest::OpenWith { .. } | DiskRequest::LockDirectory { .. } => {
                Ok(DiskAnswer::File(FileHandle(1)))
            }
            DiskRequest::List { .. } => Ok(DiskAnswer::Entries(Vec::new())),
            _ => Ok(DiskAnswer::Done),
        };
        Box::pin(ready(answer))
    }

    fn close(&self, _: FileHandle) {}
}
