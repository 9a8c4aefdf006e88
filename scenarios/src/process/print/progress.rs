//! Shows a progress bar on a terminal, or else logs a line after two seconds and then one per minute.

use groundhog_core::words::count;
use groundhog_reports::format::duration;
use indicatif::{ProgressBar, ProgressState, ProgressStyle};
use std::io::Write;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// The interval between log lines.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// A command that ends within this time logs nothing, even if it has news.
const QUIET_TIME: Duration = Duration::from_millis(1_500);

/// When the process first had progress to show, and when its next log line is due. The phases of a command share them.
static LOG_TIMES: LazyLock<(Instant, Mutex<Instant>)> =
    LazyLock::new(|| (Instant::now(), Mutex::new(Instant::now() + QUIET_TIME)));

/// How often the bar is redrawn while no step completes.
const TICK_INTERVAL: Duration = Duration::from_millis(200);

/// With less of the work done, the time for setting it up would distort a prediction.
const MIN_SHARE_TO_PREDICT: f64 = 0.01;

/// The progress of a series of steps, on standard error.
pub struct Progress {
    bar: ProgressBar,
    log: Arc<Log>,
    /// Nothing is ever sent. Dropping it ends the thread that writes the log.
    _is_alive: mpsc::Sender<()>,
}

/// Describes the work that is done, in place of the number of steps.
type Position = Box<dyn FnMut() -> String + Send>;

/// What a log line says.
#[derive(Default)]
struct Log {
    /// What is counted, in the plural, such as `runs`.
    unit: &'static str,
    failed: AtomicU64,
    /// The latest message of [`Progress::describe`].
    activity: Mutex<Option<String>>,
    /// While runs play a log, it is shown instead of the number of steps.
    playback: Mutex<Option<Playback>>,
    of_single_run: Mutex<Option<Position>>,
}

impl Log {
    fn position(&self) -> Option<String> {
        let of_playback =
            locked(&self.playback).as_ref().map(|playback| playback.describe(playback.began.elapsed()));
        of_playback.or_else(|| locked(&self.of_single_run).as_mut().map(|describe| describe()))
    }

    fn write_if_due(&self, bar: &ProgressBar) {
        let (began, next_log) = &*LOG_TIMES;
        if bar.is_finished() || !is_due(&mut locked(next_log)) {
            return;
        }
        let elapsed = began.elapsed();
        let mut line = match self.position() {
            Some(position) => format!("{}, {position}", log_prefix(elapsed)),
            None => log_line(
                elapsed,
                bar.position(),
                bar.length(),
                self.unit,
                self.failed.load(Ordering::Relaxed),
            ),
        };
        if let Some(activity) = &*locked(&self.activity) {
            line += &format!(", {activity}");
        }
        let _ = writeln!(std::io::stderr(), "{line}");
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("the lock's holders do not panic")
}

/// Whether it is time for the next log line. If so, starts a new interval.
fn is_due(next_log: &mut Instant) -> bool {
    let now = Instant::now();
    let is_due = now >= *next_log;
    if is_due {
        *next_log = now + LOG_INTERVAL;
    }
    is_due
}

/// How far some runs have played a traffic log. One run can take minutes, so their number says little.
pub struct Playback {
    reached_us: Arc<AtomicU64>,
    log_us: Range<u64>,
    runs: usize,
    jobs: usize,
    finished_runs: usize,
    began: Instant,
}

impl Playback {
    /// The runs update `reached_us`. `log_us` is the simulated time in which they play the log.
    pub fn new(reached_us: Arc<AtomicU64>, log_us: Range<u64>, runs: usize, jobs: usize) -> Self {
        Self { reached_us, log_us, runs, jobs, finished_runs: 0, began: Instant::now() }
    }

    fn describe(&self, elapsed: Duration) -> String {
        let Range { start, end } = self.log_us;
        let played = (self.reached_us.load(Ordering::Relaxed).clamp(start, end) - start) as f64;
        let share = played / (end - start) as f64;
        let mut text = format!("{:.0}% of the log", (100.0 * share).floor());
        // Parallel runs advance together.
        let rounds = self.runs.div_ceil(self.jobs);
        let finished_rounds = self.finished_runs / self.jobs;
        if rounds > 1 {
            text += &format!(" in round {} of {rounds}", rounds.min(finished_rounds + 1));
        }
        let done = (finished_rounds as f64 + share) / rounds as f64;
        if done >= MIN_SHARE_TO_PREDICT {
            let left_s = (elapsed.as_secs_f64() * (1.0 - done) / done).ceil() as u64;
            let left =
                if left_s < 100 { format!("{left_s} s") } else { format!("{} min", left_s.div_ceil(60)) };
            text += &format!(", about {left} left");
        }
        text
    }
}

impl Progress {
    /// A bar for `length` steps, or only a counter if their number is unknown.
    pub fn new(length: Option<u64>, unit: &'static str) -> Self {
        let bar = length.map_or_else(ProgressBar::no_length, ProgressBar::new);
        let template = if length.is_some() {
            format!("{{elapsed_precise}} {{wide_bar}} {{pos}}/{{len}} {unit}, {{per_sec}} {{msg}}")
        } else {
            "{elapsed_precise} {done} {msg}".to_owned()
        };
        let log = Arc::new(Log { unit, ..Log::default() });
        let shown = Arc::clone(&log);
        let done = move |state: &ProgressState, text: &mut dyn std::fmt::Write| {
            let steps = || format!("{} {unit}, {:.1}/s", state.pos(), state.per_sec());
            let _ = text.write_str(&shown.position().unwrap_or_else(steps));
        };
        let style = ProgressStyle::with_template(&template).unwrap_or_else(|_| ProgressStyle::default_bar());
        let bar = bar.with_style(style.with_key("done", done));
        LazyLock::force(&LOG_TIMES);
        let (is_alive, has_ended) = mpsc::channel();
        let (ticked, written) = (bar.downgrade(), Arc::clone(&log));
        // Without a thread, the work goes on with less news.
        let _ = std::thread::Builder::new().spawn(move || {
            while has_ended.recv_timeout(TICK_INTERVAL) == Err(RecvTimeoutError::Timeout)
                && let Some(bar) = ticked.upgrade()
            {
                // The bar is hidden if standard error is not a terminal.
                if bar.is_hidden() {
                    written.write_if_due(&bar);
                } else if !bar.is_finished() {
                    bar.tick();
                }
            }
        });
        Self { bar, log, _is_alive: is_alive }
    }

    /// Shows how far the next runs have played a log, or with `None` the number of steps again.
    pub fn follow(&self, playback: Option<Playback>) {
        *locked(&self.log.playback) = playback;
    }

    /// Shows how much simulated time a single run has covered, out of `end_us`. The run updates `reached_us`.
    pub fn for_single_run(reached_us: Arc<AtomicU64>, end_us: u64) -> Self {
        let mut clock = RunClock { end_us, last_us: 0, repeats: 0 };
        let progress = Self::new(None, "runs");
        let describe = move || clock.describe(reached_us.load(Ordering::Relaxed));
        *locked(&progress.log.of_single_run) = Some(Box::new(describe));
        progress
    }

    /// Counts one completed step. `failed` returns the number of failures so far.
    pub fn step(&self, failed: impl FnOnce() -> u64) {
        if let Some(playback) = &mut *locked(&self.log.playback) {
            playback.finished_runs += 1;
        }
        self.log.failed.store(failed(), Ordering::Relaxed);
        self.bar.inc(1);
    }

    /// Names a step that takes long, or with `None` stops doing so.
    pub fn name_long_step(&self, step: Option<String>) {
        self.bar.set_message(step.clone().unwrap_or_default());
        *locked(&self.log.activity) = step;
    }

    /// Logs the next line without waiting for its interval, because there is news.
    pub fn log_soon(&self) {
        let (began, next_log) = &*LOG_TIMES;
        *locked(next_log) = *began + QUIET_TIME;
    }

    /// Sets the number of completed steps, and the message beside the bar.
    pub fn set_position(&self, done: u64, message: &str) {
        self.bar.set_position(done);
        self.describe(message.to_owned());
    }

    /// Shows what is being worked on.
    pub fn describe(&self, message: String) {
        self.name_long_step(Some(message));
    }

    /// Hides the bar while `print` runs, and redraws it below the output.
    pub fn suspend(&self, print: impl FnOnce()) {
        self.bar.suspend(print);
    }

    /// Removes the bar.
    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }
}

fn log_prefix(elapsed: Duration) -> String {
    match elapsed.as_secs() {
        seconds @ ..60 => format!("progress     {seconds} s"),
        seconds => format!("progress     {} min", seconds / 60),
    }
}

fn log_line(elapsed: Duration, done: u64, total: Option<u64>, unit: &str, failed: u64) -> String {
    let of_total = total.map_or_else(String::new, |total| format!(" of {}", count(total)));
    let failed = match failed {
        0 => String::new(),
        failed => format!(", {} failed", count(failed)),
    };
    format!("{}, {}{of_total} {unit}{failed}", log_prefix(elapsed), count(done))
}

/// The simulated time of a single run, and of the repeats that follow it.
struct RunClock {
    end_us: u64,
    last_us: u64,
    repeats: u64,
}

impl RunClock {
    fn describe(&mut self, reached_us: u64) -> String {
        if reached_us < self.last_us {
            self.repeats += 1;
        }
        self.last_us = reached_us;
        let [reached, end] = [reached_us, self.end_us].map(|us| duration(us.saturating_mul(1_000)));
        match self.repeats {
            0 => format!("{reached} of {end} simulated"),
            repeats => format!("repeat {repeats}, to time recoveries and find causes: {reached} simulated"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_run_says_when_it_is_repeated() {
        let mut clock = RunClock { end_us: 9_000_000, last_us: 0, repeats: 0 };
        assert_eq!(clock.describe(8_000_000), "8.00 s of 9.00 s simulated");
        assert!(clock.describe(1_000_000).starts_with("repeat 1, "));
        assert!(clock.describe(600_000_000).starts_with("repeat 1, "));
    }

    #[test]
    fn a_log_line_shows_progress_and_failures() {
        let hour = Duration::from_secs(3_600 + 59);
        assert_eq!(
            log_line(hour, 4_512, Some(22_100), "runs", 0),
            "progress     60 min, 4,512 of 22,100 runs"
        );
        assert_eq!(log_line(LOG_INTERVAL, 12, None, "runs", 1), "progress     1 min, 12 runs, 1 failed");
    }

    #[test]
    fn a_playback_shows_the_share_of_the_log_and_the_time_left() {
        let reached_us = Arc::new(AtomicU64::new(0));
        let playback = |runs| Playback::new(Arc::clone(&reached_us), 100..500, runs, /* jobs */ 2);
        assert_eq!(playback(1).describe(LOG_INTERVAL), "0% of the log");
        reached_us.store(200, Ordering::Relaxed);
        assert_eq!(playback(2).describe(LOG_INTERVAL), "25% of the log, about 3 min left");
        let second_round = Playback { finished_runs: 2, ..playback(3) };
        assert_eq!(second_round.describe(LOG_INTERVAL), "25% of the log in round 2 of 2, about 36 s left");
    }

    #[test]
    fn a_log_line_is_due_once_per_minute() {
        let mut next_log = Instant::now();
        assert!(is_due(&mut next_log));
        assert!(!is_due(&mut next_log));
        // Pretend that a whole interval has passed.
        next_log -= LOG_INTERVAL;
        assert!(is_due(&mut next_log));
    }
}
