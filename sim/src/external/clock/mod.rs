//! Shows a node's simulated clocks to its real processes, through the library in `preload.c`.

use super::threads;
use super::workspace::NodeDirectory;
use groundhog_engine::host::Host;
use rustix::fs::{Mode, OFlags};
use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Empty on a platform that the library does not support.
const LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/clock.so"));

const LIBRARY_NAME: &str = "groundhog-clock.so";

/// The library tells the clock of a deadline from its value, so the monotonic clock starts years away from 1970 and from today.
const MONOTONIC_START: Duration = Duration::from_secs(100_000_000);

pub const IS_SUPPORTED: bool = !LIBRARY.is_empty();

/// Writes the library into the directory that holds those of the nodes.
pub fn install_library(root: &Path) -> io::Result<()> {
    let path = root.join(LIBRARY_NAME);
    fs::write(&path, LIBRARY)?;
    make_readable(&path)
}

/// The program may run as another user.
fn make_readable(path: &Path) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(0o644))
}

/// Both clocks of a node at one instant.
#[derive(Clone, Copy, Default)]
pub struct Reading {
    wall: Duration,
    monotonic: Duration,
}

impl Reading {
    pub fn of(host: &Host) -> Self {
        Self {
            wall: Duration::from_millis(host.wall_now().0),
            monotonic: MONOTONIC_START + Duration::from_nanos(host.monotonic_now().0),
        }
    }

    fn later(self, by: Duration) -> Self {
        Self { wall: self.wall + by, monotonic: self.monotonic + by }
    }
}

/// The clocks that the processes of one boot see.
pub struct SharedClock {
    file: File,
    file_path: PathBuf,
    fifo_path: PathBuf,
    library_path: PathBuf,
    shown: Reading,
}

impl SharedClock {
    pub fn new(home: &NodeDirectory, now: Reading) -> io::Result<Self> {
        let directory = home.join("clock");
        let file_path = directory.join("time");
        let fifo_path = directory.join("changed");
        home.replace("clock", |directory| {
            fs::create_dir(directory)?;
            fs::set_permissions(directory, Permissions::from_mode(0o755))?;
            #[cfg(target_os = "linux")]
            rustix::fs::mkfifoat(rustix::fs::CWD, &fifo_path, Mode::RUSR | Mode::WUSR)?;
            File::create(&file_path).map(drop)
        })?;
        make_readable(&file_path)?;
        make_readable(&fifo_path)?;
        let file = File::options().write(true).open(&file_path)?;
        let library_path = home.sibling(LIBRARY_NAME);
        let mut clock = Self { file, file_path, fifo_path, library_path, shown: Reading::default() };
        clock.show(now)?;
        Ok(clock)
    }

    /// The variables that make a process use these clocks.
    pub fn environment(&self) -> [(&'static str, OsString); 4] {
        let before_existing = |name: &'static str, mut value: OsString| {
            if let Some(existing) = std::env::var_os(name) {
                value.push(":");
                value.push(existing);
            }
            (name, value)
        };
        [
            before_existing("LD_PRELOAD", self.library_path.clone().into()),
            // AddressSanitizer otherwise refuses to start after a preloaded library.
            before_existing("ASAN_OPTIONS", "verify_asan_link_order=0".into()),
            ("GROUNDHOG_CLOCK", self.file_path.clone().into()),
            ("GROUNDHOG_CLOCK_CHANGED", self.fifo_path.clone().into()),
        ]
    }

    /// Shows the node's clocks. If they have [run ahead](Self::run_ahead), they stand still until the node has caught up.
    pub fn set(&mut self, now: Reading) -> io::Result<()> {
        self.show(now.later(self.shown.monotonic.saturating_sub(now.monotonic)))
    }

    /// Advances the clocks without the simulation, for a program that waits for a timer before it answers.
    pub fn run_ahead(&mut self, by: Duration) -> io::Result<()> {
        self.show(self.shown.later(by))
    }

    fn show(&mut self, reading: Reading) -> io::Result<()> {
        self.shown = reading;
        let encode = |time: Duration| i64::try_from(time.as_nanos()).unwrap_or(i64::MAX).to_ne_bytes();
        let copy = [encode(reading.wall), encode(reading.monotonic)];
        self.file.write_all_at([copy, copy].as_flattened().as_flattened(), 0)?;
        self.wake_sleepers();
        Ok(())
    }

    /// Makes every sleeping thread read the clock again. Returns whether there was one.
    pub fn wake_sleepers(&self) -> bool {
        let flags = OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
        rustix::fs::open(&self.fifo_path, flags, Mode::empty()).is_ok()
    }
}

/// Whether a running process reads the real clocks although the library was requested.
pub fn is_ignored_by(process: u32) -> bool {
    // A process that has ended has no mappings.
    let maps = fs::read(threads::proc_path(process, "maps")).unwrap_or_default();
    !maps.is_empty() && (!contains(&maps, LIBRARY_NAME.as_bytes()) || is_go(process))
}

/// Go reads the clocks without the C library, even if it loads it.
fn is_go(process: u32) -> bool {
    /// The type and the name of the ELF note with Go's build id, which the linker puts near the start.
    const GO_NOTE: &[u8] = b"\x04\0\0\0Go\0\0";
    const SEARCHED_BYTES: u64 = 8 << 10;
    let mut start = Vec::new();
    let executable = File::open(threads::proc_path(process, "exe"));
    executable.and_then(|file| file.take(SEARCHED_BYTES).read_to_end(&mut start)).is_ok()
        && contains(&start, GO_NOTE)
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

/// The lengths of the steps by which time passes for a program that waits. They grow, so that a long wait needs few of them.
#[derive(Default)]
pub struct Steps {
    pub total: Duration,
}

impl Steps {
    const SHORTEST: Duration = Duration::from_millis(1);
    /// A wait ends late by at most this fraction of its length.
    const PRECISION: u32 = 8;

    pub fn take(&mut self) -> Duration {
        let step = Self::SHORTEST.max(self.total / Self::PRECISION);
        self.total += step;
        step
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_wait_takes_few_steps_and_overshoots_little() {
        let mut steps = Steps::default();
        let mut count = 0;
        while steps.total < Duration::from_secs(8) {
            steps.take();
            count += 1;
        }
        assert!(count < 80 && steps.total <= Duration::from_secs(9), "{count} steps for {:?}", steps.total);
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
    fn a_process_without_the_library_ignores_the_clock() {
        assert!(is_ignored_by(std::process::id()));
        assert!(!is_go(std::process::id()));
    }
}
