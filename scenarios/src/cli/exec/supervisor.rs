//! Stands in for the Groundhog process that runs in a [`ProcessNamespace`].

use groundhog_exec::ProcessNamespace;
use rustix::process::{Pid, Signal, kill_process};
use signal_hook::consts::{SIGCHLD, SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

/// A shell adds this to the number of the signal that has ended a process.
const SIGNAL_EXIT_BASE: i32 = 128;

/// If this system needs a namespace to confine programs, runs the whole command in one, and exits as that does.
pub fn delegate_if_needed() -> io::Result<()> {
    let Some(namespace) = ProcessNamespace::start_if_needed()? else { return Ok(()) };
    let status = forward_signals(namespace)?;
    let signal = status.signal().unwrap_or_default();
    if signal != 0 {
        signal_hook::low_level::emulate_default_handler(signal)?;
    }
    std::process::exit(status.code().unwrap_or(SIGNAL_EXIT_BASE + signal))
}

/// A signal to the process group reaches Groundhog twice, but it counts those as one.
fn forward_signals(mut namespace: ProcessNamespace) -> io::Result<ExitStatus> {
    let mut signals = Signals::new([SIGCHLD, SIGHUP, SIGINT, SIGTERM])?;
    loop {
        if let Some(status) = namespace.groundhog.try_wait()? {
            return Ok(status);
        }
        for signal in signals.wait().filter(|signal| *signal != SIGCHLD).filter_map(Signal::from_named_raw) {
            kill_process(Pid::from_child(&namespace.groundhog), signal)?;
        }
    }
}
