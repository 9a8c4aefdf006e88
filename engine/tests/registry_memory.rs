//! Tests the bound on a registry's memory against the system's allocator. It needs a process of its own.

use futures_util::FutureExt;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::registry::memory::max_memory_bytes;
use groundhog_engine::registry::{Message, MessageId, Registry, RegistryConfig};
use groundhog_engine::units::WallMs;
use sha2::{Digest, Sha256};

const IDS_PER_S: u64 = 6_000;
const LIFETIME_S: u32 = 9;

/// The highest resident memory of this process so far, in bytes.
fn peak_resident_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("/proc is readable");
    let line = status.lines().find(|line| line.starts_with("VmHWM:")).expect("the status has a VmHWM line");
    let kib: u64 = line.split_whitespace().nth(1).and_then(|kib| kib.parse().ok()).expect("a number");
    kib * 1_024
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn a_registry_whose_ids_keep_expiring_stays_within_its_bound() {
    let machine = MemoryMachine::new();
    let config = RegistryConfig { max_entries: i64::MAX, ..RegistryConfig::default() };
    let registry = Registry::new(&machine.host(), config);
    let resident_before = peak_resident_bytes();
    for second in 0..4 * LIFETIME_S {
        machine.set_wall(WallMs(u64::from(second) * 1_000));
        for index in 0..IDS_PER_S {
            let id = MessageId(Sha256::digest(format!("{second} {index}")).into());
            let message = Message { id, expires_at_s: second + LIFETIME_S };
            let submitted = registry.submit::<()>(message, async { Ok(None) }, async { Ok(()) });
            submitted.now_or_never().expect("nothing waits").expect("a new id");
        }
    }
    let measured = peak_resident_bytes() - resident_before;
    let bound = max_memory_bytes(registry.stored_ids() as u64, 0);
    println!("{} ids take {measured} bytes, and the bound is {bound}", registry.stored_ids());
    assert!((bound / 3..=bound).contains(&measured), "{measured} bytes, with a bound of {bound}");
}
