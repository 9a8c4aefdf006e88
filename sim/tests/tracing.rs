//! Tests that tracing, at any level, does not change a run.
//!
//! This is its own binary because a tracing subscriber is global to the process.

#[expect(dead_code, reason = "this test uses only some helpers")]
#[path = "all/support/mod.rs"]
mod support;

use groundhog_core::plan::fault::Death;
use groundhog_engine::streams::key::Class;
use groundhog_sim::units::{FaultId, NodeId};
use std::io::Write;
use std::sync::atomic::{AtomicUsize, Ordering};
use support::{burst, crash_of, fault_during, idle_plan, outcome_of};

static TRACED_BYTES: AtomicUsize = AtomicUsize::new(0);

struct ByteCounter;

impl Write for ByteCounter {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        TRACED_BYTES.fetch_add(bytes.len(), Ordering::Relaxed);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[test]
fn every_level_of_tracing_changes_nothing() {
    let mut plan = idle_plan(3);
    plan.actions.push(burst(60, Class::Application).from(NodeId(0)).to(NodeId(1)).at_us(100_000).with_id(0));
    plan.actions.push(burst(60, Class::Control).from(NodeId(1)).to(NodeId(2)).at_us(100_000).with_id(1));
    let crash = crash_of(NodeId(1), Death::Power, 10_000);
    plan.faults.push(fault_during(FaultId(0), 103_000..200_000, crash));
    let untraced = outcome_of(&plan);
    tracing_subscriber::fmt()
        .with_max_level(tracing_subscriber::filter::LevelFilter::TRACE)
        .with_span_events(tracing_subscriber::fmt::format::FmtSpan::FULL)
        .with_writer(|| ByteCounter)
        .init();
    let traced = outcome_of(&plan);
    let bytes = TRACED_BYTES.load(Ordering::Relaxed);
    assert!(bytes > 100_000, "{bytes} bytes were traced");
    assert!(traced == untraced, "tracing changes no event and no metric");
}
