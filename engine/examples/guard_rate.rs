//! Prints how many messages per second a guard with a journal accepts on a real disk, without signatures. Each
//! sender has one message in flight. `scenarios/benchmarks/compare.py` compares the result with SQLite.

#![cfg_attr(not(unix), allow(unused, reason = "the native host needs Unix"))]

use groundhog_engine::guard::{Guard, GuardConfig, JournalOptions, Message, Refused};
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::DiskPath;
#[cfg(unix)]
use groundhog_engine::host::native::NativeMachine;
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::units::Sequence;
use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};

#[cfg(not(unix))]
fn main() -> Result<(), &'static str> {
    Err("this example needs the native host, which needs Unix")
}

#[cfg(unix)]
#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [directory, senders, seconds] = &arguments[..] else {
        return Err("usage: guard_rate NEW_DIRECTORY SENDERS SECONDS".into());
    };
    let senders: u32 = senders.parse()?;
    let duration = Duration::try_from_secs_f64(seconds.parse()?)?;
    std::fs::create_dir(directory)?;
    let host = NativeMachine::new(Path::new(directory))?.host();
    let config = GuardConfig::new(NetworkId(1), Did([0xff; 20]));
    let guard = Guard::open_journal(&host, DiskPath::new("guard"), config, JournalOptions::default()).await?;

    let started = Instant::now();
    let start = |sender| tokio::spawn(send_until(host.clone(), guard.clone(), sender, started + duration));
    let tasks: Vec<_> = (0..senders).map(start).collect();
    for task in tasks {
        task.await??;
    }
    println!("{:.0}", guard.counters().accepted as f64 / started.elapsed().as_secs_f64());
    Ok(())
}

async fn send_until(host: Host, guard: Guard, sender: u32, deadline: Instant) -> Result<(), Refused> {
    let mut from = Did([0; 20]);
    from.0[..4].copy_from_slice(&sender.to_be_bytes());
    let mut sequence = Sequence(1);
    while Instant::now() < deadline {
        guard.judge(Message { from, sequence, stamped: host.wall_now(), shown: None }).await?;
        sequence.0 += 1;
    }
    Ok(())
}
