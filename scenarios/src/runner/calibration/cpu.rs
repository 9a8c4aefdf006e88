//! Times the CPU primitives that a simulated node is charged for.

use super::{MachineProfile, percentile_of};
use groundhog_engine::identity::signing::{Crypto, KeyPair, Purpose, Statement, sha256};
use groundhog_engine::streams::key::NetworkId;
use groundhog_sim::plan::keys::MACHINES;
use std::hint::black_box;
use std::time::Instant;

const BATCHES: usize = 31;
const CALLS_PER_BATCH: u32 = 16;

/// Adds the number of cores and the CPU costs to a profile.
pub(super) fn measure(profile: &mut MachineProfile) {
    // The key and the contents are arbitrary: only their sizes affect the times.
    let key = KeyPair::from_seed(&[1; 32]);
    let statement = Statement::new(Purpose::Transaction, NetworkId(1), &[2; 32], [3, 4]);
    let signature = key.sign(Crypto::Ed25519, &statement);
    let one_kib = [0x5a; 1_024];
    let max_cores = MACHINES.cores.range.end().cast_unsigned();
    profile.set("cores", max_cores.min(crate::runner::campaign::cores() as u64));
    profile.set("signature_ns", median_ns(|| key.sign(Crypto::Ed25519, black_box(&statement))));
    profile.set(
        "verification_ns",
        median_ns(|| key.public().verifies(Crypto::Ed25519, black_box(&statement), &signature)),
    );
    profile.set("hash_kib_ns", median_ns(|| sha256(&[black_box(&one_kib)])));
    // Wire formats store payloads verbatim, so encoding one is an allocation and a copy.
    profile.set("code_kib_ns", median_ns(|| black_box(&one_kib).to_vec()));
}

/// The time of one call. The median over batches discards those in which the thread was preempted.
fn median_ns<T>(call: impl Fn() -> T) -> u64 {
    let batch_ns = |_| {
        let started = Instant::now();
        for _ in 0..CALLS_PER_BATCH {
            black_box(call());
        }
        u64::try_from((started.elapsed() / CALLS_PER_BATCH).as_nanos()).unwrap_or(u64::MAX)
    };
    percentile_of(&(0..BATCHES).map(batch_ns).collect::<Vec<_>>(), 50)
}
