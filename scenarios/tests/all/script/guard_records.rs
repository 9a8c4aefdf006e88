//! Entries that damage the records of a guard.

use super::Scripted;
use groundhog_sim::run::{RunOptions, run};

#[test]
fn damage_quarantines_one_peer_with_files_and_every_peer_with_a_journal() {
    let send = "do = 'send', at_us = '1s', node = [1, 2], to = 0, count = 4, every_us = '4min'";
    let kinds = ["record-unreadable", "record-bit-flipped", "record-truncated", "record-removed"];
    // Two messages of each peer fall into the ten minutes. A guard does not open an unreadable journal at all.
    for (store, kinds, refused) in [("files", &kinds[..], 2), ("journal", &kinds[1..], 4)] {
        for kind in kinds {
            let damage = format!("do = '{kind}', at_us = '2s', node = 0, peer = 1");
            let keys = format!("protection = 'guard'\nguard.store = '{store}'");
            let plan = Scripted::new(&keys, &[send, &damage]).plan("");
            let outcome = run(&plan, RunOptions::default()).unwrap();
            assert!(outcome.has_passed(), "{kind}, {store}: {:?}", outcome.violations);
            assert_eq!(outcome.intended - outcome.dispatched, refused, "{kind}, {store}");
        }
    }
}
