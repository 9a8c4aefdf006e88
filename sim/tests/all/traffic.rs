//! Steady traffic with a third-party protection that has no code for it.

use crate::own_protection::{outcome, scenario};
use groundhog_sim::metrics::THROUGHPUT;
use groundhog_sim::plan::{Notation, generate};

#[test]
fn a_third_party_program_gets_traffic_and_throughput() {
    let scenario = scenario(&[
        ("traffic.rate_per_s", 20 * Notation::ONE),
        ("traffic.senders", 4),
        ("load.bursts", 0),
        ("load.after_quiesce_bursts", 0),
    ]);
    let outcome = outcome(&generate(&scenario, 0));
    assert!(outcome.held(), "{:?}", outcome.violations);
    assert_eq!(outcome.counted(THROUGHPUT, "offered"), 200);
    assert_eq!(outcome.counted(THROUGHPUT, "delivered"), 200);
}
