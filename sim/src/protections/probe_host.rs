//! The host of an engine that runs beside a node's own, only to be probed.

use crate::program::Peer;
use futures_util::future::BoxFuture;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskRequest, FileHandle};
use groundhog_engine::host::observe::Reported;
use groundhog_engine::host::{Host, Machine, Unscheduled};
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::sync::Arc;
use std::time::Duration;

/// Like the node's host, but reports become observations. As events, they would be counted in the metrics of the node's own
/// engine.
pub(super) fn probe_host(peer: &Peer) -> Host {
    Host::new(Arc::new(ProbeMachine(peer.clone())))
}

struct ProbeMachine(Peer);

impl Machine for ProbeMachine {
    fn wall_now(&self) -> WallMs {
        self.0.host().wall_now()
    }

    fn monotonic_now(&self) -> MonotonicNs {
        self.0.host().monotonic_now()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.0.host().sleep(duration)
    }

    fn spawn(&self, name: &'static str, task: BoxFuture<'static, ()>) -> Result<(), Unscheduled> {
        self.0.host().spawn(name, task)
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        self.0.host().disk(request)
    }

    fn close(&self, file: FileHandle) {
        self.0.host().close(file);
    }

    fn report(&self, report: &dyn Reported) {
        self.0.observe(report);
    }
}
