//! The [`Host`] of a second engine that a node runs only for random calls or scripted cases.
//!
//! The second engine shares the node's clocks, tasks and disk. Only its reports are treated differently.

use futures_util::future::BoxFuture;
use groundhog_core::program::Peer;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskRequest, FileHandle};
use groundhog_engine::host::observe::Reported;
use groundhog_engine::host::{Host, Machine, Unscheduled};
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::sync::Arc;
use std::time::Duration;

/// Like the node's host, but passes the engine's reports to the invariants without recording them as events.
/// As events, they would be counted in the metrics of the node's own engine.
pub(super) fn extra_host(peer: &Peer) -> Host {
    Host::new(Arc::new(ExtraMachine { peer: peer.clone() }))
}

struct ExtraMachine {
    peer: Peer,
}

impl Machine for ExtraMachine {
    fn wall_now(&self) -> WallMs {
        self.peer.host().wall_now()
    }

    fn monotonic_now(&self) -> MonotonicNs {
        self.peer.host().monotonic_now()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.peer.host().sleep(duration)
    }

    fn spawn(&self, name: &'static str, task: BoxFuture<'static, ()>) -> Result<(), Unscheduled> {
        self.peer.host().spawn(name, task)
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        self.peer.host().disk(request)
    }

    fn close(&self, file: FileHandle) {
        self.peer.host().close(file);
    }

    fn report(&self, report: &dyn Reported) {
        self.peer.observe(report);
    }
}
