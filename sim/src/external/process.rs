//! One boot of a program or a server: real processes that Groundhog drives and observes.
//!
//! The program runs in *turns*. Groundhog gives it some input, and reads its output and its trace. The turn
//! ends when the program answers, exits, times out or is *asleep*, which means that all of its threads are
//! blocked. A [`Turn`] holds the file operations up to that point.
//!
//! There are two ways to run a turn. `wait_for_answer` keeps waiting while the program is asleep, and
//! advances its clocks so that its timers fire. `take_turn` returns as soon as it is asleep. That is needed
//! if programs share a server, because a program and the server may each be waiting for the other.
//!
//! The methods of [`Process`] block in real time, during which no simulated time passes.

use super::clock::{self, ClockReading, SharedClock, WaitSteps};
use super::command::Role;
use super::directory::Directory;
use super::launch::{Launch, PreparedCommand};
use super::pipe::{Deadline, Pipe};
use super::process_output::ProcessOutput;
use super::protocol::{Request, extra_output};
use super::threads::Threads;
use super::trace::Batch;
use super::workspace::{self, ProcessGroup};
use std::io::{self, PipeWriter, Write};
use std::process::ExitStatus;
use std::time::Duration;

/// After the pipes have been silent for some time, Groundhog checks whether the program is asleep. That time
/// doubles within this range while the program is busy.
const SHORTEST_SILENCE: Duration = Duration::from_micros(200);
const LONGEST_SILENCE: Duration = Duration::from_millis(10);

/// A program that stays busy for this long while one of its threads is in a timed sleep is assumed to be
/// waiting for that thread. Its clocks are then advanced, so that the sleep can end.
const BUSY_LIMIT: Duration = Duration::from_secs(2);

pub const NO_ANSWER_ADVICE: &str = "end each answer with a newline and flush it, or raise --answer-timeout";

/// Why a turn ended.
pub enum TurnEnd {
    /// The program wrote this line.
    Answered(Vec<u8>),
    Exited(ExitStatus),
    /// All of its threads are blocked.
    Asleep,
    /// It has used up the real time for one answer.
    TimedOut,
}

/// What the program did in one turn, and why the turn ended.
pub struct Turn {
    pub batch: Batch,
    pub end: TurnEnd,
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
        let (trace, trace_writer) = Pipe::new()?;
        let PreparedCommand { mut command, recorder, clock } =
            launch.prepare(contents, &trace_writer, &stdout_writer)?;
        // A server's standard output is its log.
        let stdout_writer =
            if launch.role == Role::Server { stderr_writer.try_clone()? } else { stdout_writer };
        command.stdin(stdin_reader).stdout(stdout_writer).stderr(stderr_writer);
        let group = ProcessGroup::spawn(command)?;
        let is_traced = recorder.is_some();
        Ok(Self {
            threads: Threads::new(group.leader.id(), is_traced),
            group,
            stdin,
            output: ProcessOutput::new(stdout, stderr, trace, trace_writer, recorder),
            clock,
            timeout: launch.program.answer_timeout,
            time_left: launch.program.answer_timeout,
        })
    }

    pub fn set_clock(&mut self, now: ClockReading) -> Result<(), String> {
        self.clock.as_mut().map_or(Ok(()), |clock| clock.set(now)).map_err(clock_error)
    }

    /// Whether one of its processes reads the real clocks although it was given simulated ones.
    pub fn ignores_clock(&self) -> bool {
        self.clock.is_some() && self.threads.processes().into_iter().any(clock::is_ignored_by)
    }

    /// Whether a thread is in a sleep that only the simulated clock ends. As a side effect, each sleeping
    /// thread checks the clock again.
    pub fn has_sleeper(&self) -> bool {
        self.clock.as_ref().is_some_and(SharedClock::wake_sleepers)
    }

    /// Wakes the event loop of each process, so that it runs the timers that are due.
    pub fn interrupt_event_loops(&self) {
        self.threads.interrupt_event_loops();
    }

    pub const fn restart_timeout(&mut self) {
        self.time_left = self.timeout;
    }

    /// Writes a request, and starts the time for its answer.
    pub fn send(&mut self, request: &Request<'_>) -> Result<(), String> {
        self.output.check_no_extra_output()?;
        self.restart_timeout();
        match self.stdin.write_all(format!("{}\n", request.to_json()).as_bytes()) {
            // A broken pipe means that the program has exited, which the next wait reports.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(format!("the program does not read its standard input: {error}"))
            }
            _ => Ok(()),
        }
    }

    /// Waits until the program answers or exits. While it waits for a timer, its clocks advance with real
    /// time, ahead of the simulation.
    pub fn wait_for_answer(&mut self) -> Result<Turn, String> {
        self.wait_while(|_| true)
    }

    /// Like [`wait_for_answer`](Self::wait_for_answer), but also ends once the program is asleep and listens
    /// on its port.
    pub fn wait_until_listening(&mut self) -> Result<Turn, String> {
        self.wait_while(|process| !process.output.is_listening())
    }

    /// Runs one turn. While the program is asleep and `should_wait` returns true, the turn continues and its
    /// clocks run ahead in growing steps.
    fn wait_while(&mut self, should_wait: impl Fn(&Self) -> bool) -> Result<Turn, String> {
        let mut steps = WaitSteps::default();
        loop {
            let step = match self.await_turn_end_within(BUSY_LIMIT)? {
                Some(TurnEnd::Asleep) if should_wait(self) => {
                    let step = steps.next_step();
                    self.pause(step);
                    step
                }
                Some(end) => return self.end_turn(end),
                // The program is still busy after `BUSY_LIMIT`.
                None if self.has_sleeper() => BUSY_LIMIT,
                None => continue,
            };
            self.clock.as_mut().map_or(Ok(()), |clock| clock.run_ahead(step)).map_err(clock_error)?;
        }
    }

    /// Runs one turn without moving the clocks. After an answer, it also waits until the program is asleep,
    /// so that only one process runs at a time.
    pub fn take_turn(&mut self) -> Result<Turn, String> {
        let end = self.await_turn_end()?;
        let turn = self.end_turn(end)?;
        if let TurnEnd::Answered(_) = turn.end {
            match self.await_turn_end()? {
                TurnEnd::Answered(extra) => return Err(extra_output(&extra)),
                TurnEnd::TimedOut => return Err("the program stays busy after its answer".to_owned()),
                TurnEnd::Exited(_) | TurnEnd::Asleep => {}
            }
        }
        Ok(turn)
    }

    /// Lets real time pass, which counts towards the timeout.
    pub fn pause(&mut self, length: Duration) {
        let length = length.min(self.time_left);
        std::thread::sleep(length);
        self.time_left -= length;
    }

    /// The number of attempts to connect to `{port}` since the previous call.
    pub fn take_connection_attempts(&mut self) -> u64 {
        self.output.take_connection_attempts()
    }

    /// Collects the file operations of a turn that has ended.
    fn end_turn(&mut self, end: TurnEnd) -> Result<Turn, String> {
        if let TurnEnd::Exited(_) = end {
            // Report a full real disk instead of blaming the program for the exit. The trace may show no
            // error, because a full disk can also end a program with SIGBUS.
            workspace::check_free_space()?;
        }
        let batch = self.output.take_operations()?;
        Ok(Turn { batch, end })
    }

    /// Waits for the end of a turn, for as long as the timeout permits.
    fn await_turn_end(&mut self) -> Result<TurnEnd, String> {
        Ok(self.await_turn_end_within(self.time_left)?.unwrap_or(TurnEnd::TimedOut))
    }

    /// Waits at most `limit` for the end of a turn, and counts the wait towards the timeout. Returns `None`
    /// if the program is still busy then.
    fn await_turn_end_within(&mut self, limit: Duration) -> Result<Option<TurnEnd>, String> {
        let limit = limit.min(self.time_left);
        let mut deadline = Deadline::after(limit);
        let end = self.read_until_turn_end(&mut deadline)?;
        self.time_left -= limit - deadline.time_left();
        if end.is_none() && self.time_left.is_zero() {
            return Ok(Some(TurnEnd::TimedOut));
        }
        Ok(end)
    }

    /// Reads the pipes until the program answers, exits or is asleep. Returns `None` at the deadline.
    fn read_until_turn_end(&mut self, deadline: &mut Deadline) -> Result<Option<TurnEnd>, String> {
        let mut silence = SHORTEST_SILENCE;
        loop {
            if let Some(answer) = self.output.next_answer()? {
                return Ok(Some(TurnEnd::Answered(answer)));
            }
            if self.output.process_buffered(&mut self.threads)? {
                continue;
            }
            if deadline.has_passed() {
                return Ok(None);
            }
            if self.output.read_pipes(deadline, silence)? {
                silence = SHORTEST_SILENCE;
                continue;
            }
            silence = LONGEST_SILENCE.min(silence * 2);
            // The program may have written something just before it stopped, so the turn ends only if the
            // pipes are still empty after the check.
            if let Some(end) = self.check_exited_or_asleep()?
                && !self.output.read_pipes(deadline, Duration::ZERO)?
            {
                return Ok(Some(end));
            }
        }
    }

    fn check_exited_or_asleep(&mut self) -> Result<Option<TurnEnd>, String> {
        let exit =
            self.group.leader.try_wait().map_err(|error| format!("cannot wait for the program: {error}"))?;
        Ok(match exit {
            Some(status) => Some(TurnEnd::Exited(status)),
            None if self.threads.are_asleep() => Some(TurnEnd::Asleep),
            None => None,
        })
    }

    /// Checks that the trace explains everything in the real directory.
    pub fn verify(&mut self) -> Result<(), String> {
        self.output.verify(&mut self.threads)
    }

    /// The first and the last lines of standard error.
    pub fn stderr(&mut self) -> Vec<String> {
        self.output.stderr_lines()
    }

    /// The reason for ending a run in which the program has timed out.
    pub fn timeout_message(&self, request: &Request<'_>) -> String {
        format!("the program did not answer {} within {:?}", request.to_json(), self.timeout)
    }
}

fn clock_error(error: io::Error) -> String {
    format!("cannot set the program's clock: {error}")
}
