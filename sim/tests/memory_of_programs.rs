//! Memory stays flat over many runs of every `Program`. This is its own binary because it measures the whole
//! process.

use groundhog_sim::plan::{Draw, Scenario, generate};
use groundhog_sim::program::prelude::*;
use groundhog_sim::program::protected;
use groundhog_sim::run::{RunOptions, run};

#[path = "all/support/resident.rs"]
mod resident;

/// Keeps its `Peer` alive in both ways that a third-party program can: it forgets a clone, and captures
/// another in a callback that the simulator stores.
struct Leaky;

impl Program for Leaky {
    const ID: &'static str = "leaky";

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            std::mem::forget(peer.clone());
            let captured = peer.clone();
            peer.ready_with_state(move || captured.id());
            loop {
                match peer.next().await {
                    Work::Send(message) => peer.send(&message, bytes::Bytes::new()),
                    Work::Packet(packet) => peer.act(packet),
                }
            }
        })
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn memory_does_not_grow_with_the_number_of_runs() {
    let programs =
        groundhog_sim::protections::built_in().into_iter().filter(|protection| protection.id() != "streams");
    for protection in programs.chain([protected(Leaky)]) {
        let draws = [
            ("load.bursts", 4),
            ("load.messages", 12),
            ("crashes.at_time", 2),
            ("receipts.ordinary_per_mille", 500),
        ];
        let scenario = Scenario {
            draws: draws.map(|(key, value)| (key, Draw::Fixed(value))).into(),
            ..Scenario::new("memory", protection, 3)
        };
        // Each round runs the same ten seeds. The first three rounds warm up the allocator.
        let resident_kib_after = |rounds| {
            for seed in (0..rounds).flat_map(|_| 0..10) {
                assert!(run(&generate(&scenario, seed), RunOptions::default()).unwrap().dispatched > 0);
            }
            resident::resident_kib()
        };
        let warm_kib = resident_kib_after(3);
        let growth_kib = resident_kib_after(10).saturating_sub(warm_kib);
        assert!(growth_kib < 1_000, "{protection:?} grew by {growth_kib} KiB in 100 runs");
    }
}
