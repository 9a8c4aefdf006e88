//! One boot of a program or a server: real processes that Groundhog drives and observes.
//!
//! The program runs in *turns*. Groundhog gives it some input, and reads its output and its trace. The turn
//! ends when the program exits, times out or is *asleep*: all of its threads are blocked, and none of their
//! deadlines has passed.
//!
//! The methods of [`Process`] block in real time, during which no simulated time passes. However long
//! the program works, real time can only end a turn with a timeout.

pub(super) mod launch;
mod log;
mod output;
mod outsider;
pub(super) mod pace;
pub(super) mod stderr;

use crate::command::{ExternalProgram, Role};
use crate::files::directory::Directory;
use crate::files::losses::Loss;
use crate::files::trace::Batch;
use crate::preload::clock::{ClockReading, SharedClock};
use crate::system::pipe::{Deadline, Pipe};
use crate::system::threads::Threads;
use crate::system::workspace;
use crate::system::workspace::ProcessGroup;
use groundhog_core::sorted::SortedSet;
use launch::{Launch, PreparedCommand};
use output::ProcessOutput;
use rustix::process::{Pid, Signal, kill_process};
use std::io::{self, PipeWriter, Write};
use std::process::ExitStatus;
use std::time::Duration;

/// After the pipes have been silent for some time, Groundhog checks whether the program is asleep. That time
/// doubles within this range while the program is busy.
const SHORTEST_SILENCE: Duration = Duration::from_micros(200);
const LONGEST_SILENCE: Duration = Duration::from_millis(10);

/// strace writes twice for each system call, and waking up for every write costs more than the call. While
/// output keeps coming, Groundhog therefore reads it only at this interval.
const READ_INTERVAL: Duration = SHORTEST_SILENCE;

/// Why a turn ended.
#[derive(Clone, Copy)]
pub enum TurnEnd {
    Exited(ExitStatus),
    Asleep,
    /// It has used up the real time for one answer.
    TimedOut,
}

/// A line of standard output.
pub struct OutputLine {
    /// The number of the turn's file operations that preceded it.
    pub position: usize,
    pub bytes: Vec<u8>,
}

/// What the program did in one turn, and why the turn ended.
pub struct Turn {
    pub batch: Batch,
    pub lines: Vec<OutputLine>,
    pub end: TurnEnd,
}

/// What stopped a wait for the program.
enum Progress {
    Line(Vec<u8>),
    Ended(TurnEnd),
}

/// A running program with its descendants. Dropping it kills them.
pub struct Process {
    // Declared first, so that the program is killed before it can see the end of its input and shut down
    // cleanly.
    group: ProcessGroup,
    stdin: PipeWriter,
    output: ProcessOutput,
    /// `None` if the program sees the real clocks.
    clock: Option<SharedClock>,
    threads: Threads,
    /// The real time allowed for one answer.
    pub timeout: Duration,
    /// What remains of the timeout. It runs only while Groundhog waits for this program.
    time_left: Duration,
    /// The number of requests on standard input that it has not answered.
    unanswered: usize,
    /// Whether it uses sockets that Groundhog reads, which is possible only while it is asleep.
    needs_sleep: bool,
    /// Whether its turns end as soon as it owes no answer, without waiting until it is asleep. That is so only
    /// if it reads the real clocks.
    skips_sleep_checks: bool,
    /// Whether it has yet to give its first answer, or to listen.
    is_starting: bool,
}

impl Process {
    /// Starts the program with the files `contents` in its working directory. A program that is not traced
    /// gets them only at its first boot, and later finds the files of its previous boot.
    pub fn start(launch: &Launch<'_>, contents: &Directory) -> io::Result<Self> {
        let (stdin_reader, stdin) = io::pipe()?;
        // Make the pipe non-blocking. A program that answers without reading must not block the simulation
        // once the pipe is full.
        rustix::io::ioctl_fionbio(&stdin, true)?;
        let (stdout, stdout_writer) = Pipe::new()?;
        let (stderr, stderr_writer) = Pipe::new()?;
        let trace = Pipe::named(&launch.home.join(launch::TRACE))?;
        let PreparedCommand { mut command, recorder, clock } = launch.prepare(contents, &stdout_writer)?;
        let is_service = launch.role == Role::Program && ExternalProgram::http().is_some();
        let (stdout_writer, stderr_writer) = match launch.role {
            // The launcher of several servers reports their exits on standard output.
            Role::Server if launch.ports.servers.len() > 1 => (stdout_writer, stderr_writer),
            // A server's standard output is its log.
            Role::Server => (stderr_writer.try_clone()?, stderr_writer),
            // A service may report an act on either stream, and only standard output is in the trace.
            Role::Program if is_service => (stdout_writer.try_clone()?, stdout_writer),
            Role::Program => (stdout_writer, stderr_writer),
        };
        if is_service {
            command.envs(launch::service_environment()?);
        }
        command.stdin(stdin_reader).stdout(stdout_writer).stderr(stderr_writer);
        let group = ProcessGroup::spawn(command, vec![launch.home.path.clone()])?;
        let is_traced = recorder.is_some();
        let needs_sleep = is_service || launch.program.has_server();
        let mut output = ProcessOutput::new(stdout, stderr, trace, recorder);
        if is_service {
            output.treat_as_log();
        }
        Ok(Self {
            unanswered: 0,
            is_starting: true,
            needs_sleep,
            skips_sleep_checks: clock.is_none() && !needs_sleep,
            threads: Threads::new(group.leader.id(), is_traced),
            group,
            stdin,
            output,
            clock,
            timeout: launch.program.answer_timeout,
            time_left: launch.program.answer_timeout,
        })
    }

    pub fn set_clock(&mut self, now: ClockReading) -> Result<(), String> {
        self.clock.as_mut().map_or(Ok(()), |clock| clock.set(now)).map_err(clock_error)
    }

    /// Advances its clocks while the simulation stands still.
    pub fn run_ahead(&mut self, duration: Duration) -> Result<(), String> {
        self.clock.as_mut().map_or(Ok(()), |clock| clock.run_ahead(duration)).map_err(clock_error)
    }

    /// The time until its next deadline, which is zero if one has passed.
    pub fn time_until_timer(&self) -> Result<Option<Duration>, String> {
        self.clock.as_ref().map_or(Ok(None), SharedClock::time_until_timer).map_err(clock_error)
    }

    /// Calls `action` with the file of its preloaded library. Without one, the result is the default.
    pub fn with_library<T: Default>(
        &self,
        action: impl FnOnce(&SharedClock) -> io::Result<T>,
    ) -> Result<T, String> {
        let result = self.clock.as_ref().map_or_else(|| Ok(T::default()), action);
        result.map_err(|error| format!("cannot reach the program's preloaded library: {error}"))
    }

    fn fire_timer(&mut self) -> Result<bool, String> {
        let Some(clock) = &mut self.clock else { return Ok(false) };
        clock.fire_timer(|thread| self.threads.contains(thread)).map_err(clock_error)
    }

    /// Whether one of its processes reads the real clocks although it was given simulated ones.
    pub fn ignores_clock(&mut self) -> Result<bool, String> {
        let Some(clock) = &mut self.clock else { return Ok(false) };
        clock.is_ignored_by(self.threads.processes()).map_err(clock_error)
    }

    /// Notes that it is ready. A file that it has created outside its directory must be gone by now.
    pub fn finish_starting(&mut self) -> Result<(), String> {
        self.is_starting = false;
        self.output.check_outside_use_ended()
    }

    /// Stops waiting until it is asleep after an answer, if only its deadlines required that.
    pub const fn skip_sleep_checks(&mut self) {
        self.skips_sleep_checks = !self.needs_sleep;
    }

    /// Whether some of its waits end by the real clocks.
    pub fn needs_real_time(&mut self) -> Result<bool, String> {
        Ok(self.clock.is_none() || self.output.uses_outside_server || self.ignores_clock()?)
    }

    pub const fn restart_timeout(&mut self) {
        self.time_left = self.timeout;
    }

    /// Lets it answer several requests after one read.
    pub fn allow_concurrent_answers(&mut self) {
        self.output.allow_any_output();
    }

    /// Writes requests to standard input. They are written together, so that it reads them at once.
    pub fn send(&mut self, requests: &[String]) -> Result<(), String> {
        if self.unanswered == 0 {
            self.output.check_no_extra_output()?;
        }
        self.unanswered += requests.len();
        match self.stdin.write_all((requests.join("\n") + "\n").as_bytes()) {
            // A broken pipe means that the program has exited, which the next turn reports.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(format!("the program does not read its standard input: {error}"))
            }
            _ => Ok(()),
        }
    }

    /// Calls `action` while the program cannot get past a traced system call. It then finds everything that
    /// `action` has sent to it at once, whatever the real timing.
    pub fn while_held<T>(&self, action: impl FnOnce() -> T) -> T {
        let leader = Pid::from_child(&self.group.leader);
        // It may have exited, which the next turn reports.
        let _ = kill_process(leader, Signal::STOP);
        let result = action();
        let _ = kill_process(leader, Signal::CONT);
        result
    }

    /// Runs turns until it listens on `port` or prints a line. Its clocks run ahead meanwhile.
    pub fn wait_until_listening(&mut self, port: u16) -> Result<Turn, String> {
        let mut waited = Duration::ZERO;
        let mut batch = Batch::default();
        loop {
            let turn = self.take_turn()?;
            batch.append(turn.batch);
            if self.output.is_listening(port)
                || !turn.lines.is_empty()
                || !matches!(turn.end, TurnEnd::Asleep)
            {
                return Ok(Turn { batch, ..turn });
            }
            let step = match self.time_until_timer()? {
                Some(until_timer) if waited < pace::LONGEST_JUMPING_WAIT && !self.needs_real_time()? => {
                    until_timer.max(pace::shortest_starting_jump(waited))
                }
                _ => {
                    self.pause(pace::step(waited));
                    pace::step(waited)
                }
            };
            self.run_ahead(step)?;
            waited += step;
        }
    }

    /// Runs one turn. The timers that are due fire one at a time, so that their order does not depend on real
    /// time.
    pub fn take_turn(&mut self) -> Result<Turn, String> {
        let mut batch = Batch::default();
        let mut lines = Vec::new();
        let mut kept_bytes = 0;
        let end = loop {
            let owes_nothing = self.unanswered == 0 || !lines.is_empty();
            if self.skips_sleep_checks && owes_nothing && self.exit_status()?.is_none() {
                while self.fire_timer()? {}
                break TurnEnd::Asleep;
            }
            match self.await_progress()? {
                Progress::Line(bytes) => {
                    kept_bytes += size_of::<OutputLine>() + bytes.len();
                    self.output.check_kept_bytes(kept_bytes)?;
                    self.unanswered = self.unanswered.saturating_sub(1);
                    batch.append(self.output.take_operations()?);
                    let is_malformed = !self.output.is_log() && !bytes.trim_ascii_start().starts_with(b"{");
                    lines.push(OutputLine { position: batch.operations.len(), bytes });
                    // The report must quote this line, and not call the real answer after it a second one.
                    if is_malformed {
                        break TurnEnd::Asleep;
                    }
                }
                Progress::Ended(TurnEnd::Asleep) if self.fire_timer()? => {}
                Progress::Ended(end) => break end,
            }
        };
        if let TurnEnd::Exited(_) = end {
            // Report a full real disk instead of blaming the program for the exit. The trace may show no
            // error, because a full disk can also end a program with SIGBUS.
            workspace::check_free_space()?;
        }
        if !self.is_starting || !matches!(end, TurnEnd::Asleep) {
            self.output.check_outside_use_ended()?;
        }
        // What a program does after its answer reaches the disk in its next turn, so a crash can lose it.
        let defers_rest = !lines.is_empty() && !self.output.is_log() && matches!(end, TurnEnd::Asleep);
        if !defers_rest {
            batch.append(self.output.take_operations()?);
        }
        Ok(Turn { batch, lines, end })
    }

    /// What a crash would lose because the program did it after its latest answer.
    pub fn unsaved_change(&self) -> Option<Loss> {
        let operation = self.output.recorder.as_ref()?.pending_change()?;
        Some(Loss {
            description: format!(
                "the program writes after its answer, and the crash came before `{operation}`"
            ),
            path: operation.changed_paths()[0].to_owned(),
            // It follows every operation of the simulated disk.
            operations: vec![u64::MAX],
            is_mapped: false,
            is_unavoidable: false,
        })
    }

    /// Lets real time pass, which counts towards the timeout.
    pub fn pause(&mut self, length: Duration) {
        let length = length.min(self.time_left);
        std::thread::sleep(length);
        self.time_left -= length;
    }

    /// The ports of servers that it has tried to connect to since the previous call.
    pub fn take_connection_attempts(&mut self) -> SortedSet<u16> {
        self.output.take_connection_attempts()
    }

    /// Counts the wait towards the timeout.
    fn await_progress(&mut self) -> Result<Progress, String> {
        let mut deadline = Deadline::after(self.time_left);
        let progress = self.read_until_progress(&mut deadline)?;
        self.time_left = deadline.time_left();
        Ok(progress)
    }

    fn read_until_progress(&mut self, deadline: &mut Deadline) -> Result<Progress, String> {
        let mut silence = SHORTEST_SILENCE;
        let mut has_just_read = false;
        loop {
            if let Some(line) = self.output.next_line()? {
                return Ok(Progress::Line(line));
            }
            if self.output.process_buffered(&mut self.threads)? {
                continue;
            }
            if deadline.has_passed() {
                return Ok(Progress::Ended(TurnEnd::TimedOut));
            }
            let pause = if has_just_read { READ_INTERVAL } else { Duration::ZERO };
            std::thread::sleep(pause);
            has_just_read = self.output.read_pipes(deadline, silence - pause)?;
            if has_just_read {
                silence = SHORTEST_SILENCE;
                continue;
            }
            silence = LONGEST_SILENCE.min(silence * 2);
            // The program may have written something just before it stopped, so the turn ends only if the
            // pipes are still empty after the check.
            if let Some(end) = self.check_exited_or_asleep()?
                && !self.output.read_pipes(deadline, Duration::ZERO)?
            {
                return Ok(Progress::Ended(end));
            }
        }
    }

    fn exit_status(&mut self) -> Result<Option<ExitStatus>, String> {
        self.group.leader.try_wait().map_err(|error| format!("cannot wait for the program: {error}"))
    }

    fn check_exited_or_asleep(&mut self) -> Result<Option<TurnEnd>, String> {
        Ok(match self.exit_status()? {
            Some(status) => Some(TurnEnd::Exited(status)),
            None if self.threads.are_asleep() => Some(TurnEnd::Asleep),
            None => None,
        })
    }

    /// Checks that the trace explains everything in the real directory.
    pub fn verify(&mut self) -> Result<(), String> {
        self.output.verify(&mut self.threads)?;
        if self.unanswered == 0 { self.output.check_no_extra_output() } else { Ok(()) }
    }

    /// Describes the first call that confinement has refused without ending the run.
    pub fn refusal(&self) -> Option<String> {
        self.output.recorder.as_ref()?.refusal.clone()
    }

    /// Its processes when it last fell asleep.
    pub const fn sleeping_processes(&self) -> &SortedSet<u32> {
        &self.threads.sleeping_processes
    }

    /// The first and the last lines of standard error.
    pub fn stderr(&mut self) -> Vec<String> {
        self.output.stderr_lines()
    }
}

fn clock_error(error: io::Error) -> String {
    format!("cannot set the program's clock: {error}")
}
