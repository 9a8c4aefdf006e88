//! Shows a node's simulated clocks to its real processes, and ends their timed waits.
//!
//! Groundhog writes both clocks to a file, which the library in this folder maps into each process. The
//! library enters every deadline in that file, and then waits without a timeout. Groundhog reads the deadlines
//! to learn when the program must run next, and sends a signal for each one that has passed.

pub(super) mod table;

use super::library;
use crate::system::threads;
use crate::system::workspace::{NodeDirectory, create_private_directory, let_programs_enter};
use groundhog_core::sorted::SortedMap;
use groundhog_engine::host::Host;
use rustix::process::{Pid, Signal, kill_process};
use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::PathBuf;
use std::time::Duration;
use table::{Deadline, Handshake, Table, Timer};

/// This is years away from any real uptime, so that the library can tell whether a process sees its clocks.
const MONOTONIC_START: Duration = Duration::from_secs(100_000_000);

/// The number of `WAKE_SIGNAL` in `preload.h`.
const WAKE_SIGNAL: i32 = 16;

/// Whether this platform can simulate the clocks of a process.
pub const IS_SUPPORTED: bool = !library::CODE.is_empty();

/// Both clocks of a node at one instant.
#[derive(Clone, Copy, Default)]
pub struct ClockReading {
    wall: Duration,
    monotonic: Duration,
}

impl ClockReading {
    /// `shift_ms` is added to the wall clock.
    pub fn from_host(host: &Host, shift_ms: i64) -> Self {
        Self {
            wall: Duration::from_millis(host.wall_now().0.saturating_add_signed(shift_ms)),
            monotonic: MONOTONIC_START + Duration::from_nanos(host.monotonic_now().0),
        }
    }

    pub const fn wall_ms(self) -> u64 {
        self.wall.as_millis() as u64
    }

    fn time_until(self, deadline: Deadline) -> Duration {
        if !deadline.is_wall {
            return deadline.at.saturating_sub(self.monotonic);
        }
        // A node's wall clock advances in whole milliseconds.
        Duration::from_millis(deadline.at.saturating_sub(self.wall).as_nanos().div_ceil(1_000_000) as u64)
    }
}

/// The clocks that the processes of one boot see.
pub struct SharedClock {
    pub(super) table: Table,
    pub path: PathBuf,
    /// The node's latest reading.
    node: ClockReading,
    /// How far each clock is [ahead](Self::run_ahead) of the node's.
    lead: ClockReading,
    /// The timer that was last signalled in each entry. One that is still there cannot end, for example
    /// because its thread now waits for a mutex, and is not signalled again.
    signalled: SortedMap<usize, Timer>,
    /// Whether each executable that has been seen, by inode, is a Go program.
    go_executables: SortedMap<u64, bool>,
}

impl SharedClock {
    /// Creates the file in the node's directory.
    pub fn new(home: &NodeDirectory, now: ClockReading) -> io::Result<Self> {
        let directory = home.join("clock");
        home.replace("clock", |directory| {
            create_private_directory(directory)?;
            let_programs_enter(directory)
        })?;
        let path = directory.join("time");
        let table = Table::create(&path)?;
        // A program that root starts may become any user.
        fs::set_permissions(&path, Permissions::from_mode(0o666))?;
        let mut clock = Self {
            table,
            path,
            node: now,
            lead: ClockReading::default(),
            signalled: SortedMap::new(),
            go_executables: SortedMap::new(),
        };
        clock.set(now)?;
        Ok(clock)
    }

    /// The variable that makes a process use these clocks.
    pub fn variable(&self) -> (&'static str, OsString) {
        ("GROUNDHOG_CLOCK", self.path.clone().into())
    }

    /// Updates the clocks to the node's reading, `now`.
    pub fn set(&mut self, now: ClockReading) -> io::Result<()> {
        // The wall clock pauses until the node has caught up with it. The monotonic clock keeps its lead,
        // because only its differences matter.
        self.lead.wall = self.lead.wall.saturating_sub(now.monotonic.saturating_sub(self.node.monotonic));
        self.node = now;
        self.table.write_clocks(self.reading())
    }

    /// Advances the clocks without the simulation, for a wait that must take no simulated time.
    pub fn run_ahead(&mut self, duration: Duration) -> io::Result<()> {
        self.lead.wall += duration;
        self.lead.monotonic += duration;
        self.table.write_clocks(self.reading())
    }

    fn reading(&self) -> ClockReading {
        ClockReading {
            wall: self.node.wall + self.lead.wall,
            monotonic: self.node.monotonic + self.lead.monotonic,
        }
    }

    fn next_timer(&self) -> io::Result<Option<Timer>> {
        let mut timers = self.table.read_entries()?.timers;
        timers.retain(|timer| self.signalled.get(&timer.index) != Some(timer));
        let now = self.reading();
        let order = |timer: &Timer| (now.time_until(timer.deadline), timer.deadline.at);
        Ok(timers.into_iter().min_by_key(order))
    }

    /// The time until the next deadline, which is zero if one has passed.
    pub fn time_until_timer(&self) -> io::Result<Option<Duration>> {
        Ok(self.next_timer()?.map(|timer| self.reading().time_until(timer.deadline)))
    }

    /// Ends the earliest wait whose deadline has passed. Returns false if there is none. Only threads for
    /// which `is_known` holds, or that have mapped the file, get a signal.
    pub fn fire_timer(&mut self, is_known: impl Fn(u32) -> bool) -> io::Result<bool> {
        let now = self.reading();
        let Some(timer) = self.next_timer()?.filter(|timer| now.time_until(timer.deadline).is_zero()) else {
            return Ok(false);
        };
        self.signalled.insert(timer.index, timer);
        let mut signal = Signal::from_named_raw(WAKE_SIGNAL);
        if timer.is_alarm {
            self.table.write_deadline(timer, timer.next_expiration(now.monotonic))?;
            signal = Some(Signal::ALARM);
        }
        if (is_known(timer.owner) || self.is_mapped_by(timer.owner))
            && let Some((thread, signal)) = Pid::from_raw(timer.owner.cast_signed().max(0)).zip(signal)
        {
            // It may have ended.
            let _ = kill_process(thread, signal);
        }
        Ok(true)
    }

    fn is_mapped_by(&self, thread: u32) -> bool {
        let maps = fs::read(threads::proc_path(thread, "maps")).unwrap_or_default();
        contains(&maps, self.path.as_os_str().as_encoded_bytes())
    }

    /// Whether one of these processes reads the real clocks although the library was requested.
    pub fn is_ignored_by(&mut self, processes: impl IntoIterator<Item = u32>) -> io::Result<bool> {
        let handshakes = self.table.read_entries()?.handshakes;
        Ok(processes.into_iter().any(|process| {
            // A process that has ended has no executable.
            let Ok(executable) = fs::metadata(threads::proc_path(process, "exe")) else { return false };
            let executable_inode = executable.ino();
            !handshakes.contains(&Handshake { process, executable_inode })
                || *self.go_executables.entry(executable_inode).or_insert_with(|| is_go(process))
        }))
    }
}

/// Whether the process runs a Go executable. Go reads the clocks without the C library, even if it loads it.
fn is_go(process: u32) -> bool {
    /// The type and the name of the ELF note with Go's build id, which the linker puts near the start.
    const GO_NOTE: &[u8] = b"\x04\0\0\0Go\0\0";
    const SEARCHED_BYTES: u64 = 8 << 10;
    let mut start = Vec::new();
    let executable = File::open(threads::proc_path(process, "exe"));
    let read = executable.and_then(|file| file.take(SEARCHED_BYTES).read_to_end(&mut start));
    read.is_ok() && contains(&start, GO_NOTE)
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}
