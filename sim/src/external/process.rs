//! One boot of a program or a server: real processes that Groundhog drives and observes.

use super::clock::{self, Reading, SharedClock, Steps};
use super::command::Role;
use super::directory::Directory;
use super::launch::{Launch, Launched};
use super::pipe::{self, Deadline, Lines, Pipe};
use super::protocol::{MAX_ANSWER_BYTES, Request, excerpt, extra_output};
use super::stderr::StderrExcerpt;
use super::threads::Threads;
use super::trace::{Batch, Recorder};
use super::workspace::{self, ProcessGroup};
use std::io::{self, PipeWriter, Write};
use std::process::ExitStatus;
use std::time::Duration;

/// How long the trace may lag behind a change to the real directory.
const TRACE_LAG: Duration = Duration::from_secs(2);

/// The range of the silence after which Groundhog checks whether the program is asleep. It doubles while the program is busy.
const SHORTEST_SILENCE: Duration = Duration::from_micros(200);
const LONGEST_SILENCE: Duration = Duration::from_millis(10);

/// If one thread sleeps while another stays busy for this long, the sleep is what the program waits for.
const BUSY_LIMIT: Duration = Duration::from_secs(2);

pub const NO_ANSWER_ADVICE: &str = "end each answer with a newline and flush it, or raise --answer-timeout";

/// Why a program stopped making progress.
pub enum Progress {
    Answered(Vec<u8>),
    Exited(ExitStatus),
    /// All of its threads are blocked.
    Asleep,
    /// It has used up the real time for one answer.
    TimedOut,
}

/// What the program did until it stopped making progress.
pub struct Turn {
    pub batch: Batch,
    pub end: Progress,
}

pub struct Process {
    // Declared first, so that the program is killed before it can see the end of its input and shut down cleanly.
    group: ProcessGroup,
    stdin: PipeWriter,
    stdout: Pipe,
    stderr: Pipe,
    stderr_excerpt: StderrExcerpt,
    trace: Pipe,
    /// strace opens this descriptor through `/proc`.
    _trace_writer: PipeWriter,
    /// `None` if tracing is off.
    recorder: Option<Recorder>,
    /// `None` if the program sees the real clocks.
    clock: Option<SharedClock>,
    threads: Threads,
    /// Standard output. With tracing it comes from the trace, which orders it among the file operations.
    answers: Lines,
    pub timeout: Duration,
    /// What remains of the timeout. It runs only while Groundhog waits for this program.
    time_left: Duration,
}

impl Process {
    /// Starts the program on `contents`. Without tracing, it finds the files of its previous boot instead.
    pub fn start(launch: &Launch<'_>, contents: &Directory) -> io::Result<Self> {
        let (stdin_reader, stdin) = io::pipe()?;
        // A program that answers without reading must not block the simulation once the pipe is full.
        rustix::io::ioctl_fionbio(&stdin, true)?;
        let (stdout, stdout_writer) = Pipe::new()?;
        let (stderr, stderr_writer) = Pipe::new()?;
        let (trace, trace_writer) = Pipe::new()?;
        let Launched { mut command, recorder, clock } =
            launch.prepare(contents, &trace_writer, &stdout_writer)?;
        // A server's standard output is its log.
        let stdout_writer =
            if launch.role == Role::Server { stderr_writer.try_clone()? } else { stdout_writer };
        command.stdin(stdin_reader).stdout(stdout_writer).stderr(stderr_writer);
        let group = ProcessGroup::spawn(command)?;
        Ok(Self {
            threads: Threads::new(group.0.id(), recorder.is_some()),
            group,
            stdin,
            stdout,
            stderr,
            stderr_excerpt: StderrExcerpt::default(),
            trace,
            _trace_writer: trace_writer,
            recorder,
            clock,
            answers: Lines::default(),
            timeout: launch.program.answer_timeout,
            time_left: launch.program.answer_timeout,
        })
    }

    pub fn set_clock(&mut self, now: Reading) -> Result<(), String> {
        self.clock.as_mut().map_or(Ok(()), |clock| clock.set(now)).map_err(clock_error)
    }

    /// Whether one of its processes reads the real clocks although it was given simulated ones.
    pub fn ignores_clock(&self) -> bool {
        self.clock.is_some() && self.threads.processes().into_iter().any(clock::is_ignored_by)
    }

    /// Whether a thread is in a sleep that only the simulated clock ends.
    pub fn has_sleeper(&self) -> bool {
        self.clock.as_ref().is_some_and(SharedClock::wake_sleepers)
    }

    pub fn interrupt_event_loops(&self) {
        self.threads.interrupt_event_loops();
    }

    pub const fn restart_timeout(&mut self) {
        self.time_left = self.timeout;
    }

    /// Writes a request, and starts the time for its answer.
    pub fn send(&mut self, request: &Request<'_>) -> Result<(), String> {
        self.check_no_extra_output()?;
        self.restart_timeout();
        match self.stdin.write_all(format!("{}\n", request.to_json()).as_bytes()) {
            // A broken pipe means that the program has exited, which the next wait reports.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(format!("the program does not read its standard input: {error}"))
            }
            _ => Ok(()),
        }
    }

    /// Waits until the program answers or exits. If it waits for a timer, its clocks run ahead in real time.
    pub fn wait_for_answer(&mut self) -> Result<Turn, String> {
        self.wait_while(|_| true)
    }

    /// Like [`wait_for_answer`](Self::wait_for_answer), but also ends once the program is asleep and listens on its port.
    pub fn wait_until_listening(&mut self) -> Result<Turn, String> {
        self.wait_while(|process| {
            process.recorder.as_ref().is_none_or(|recorder| !recorder.sockets.is_listening)
        })
    }

    fn wait_while(&mut self, is_waiting: impl Fn(&Self) -> bool) -> Result<Turn, String> {
        let mut steps = Steps::default();
        loop {
            let step = match self.advance(BUSY_LIMIT)? {
                Some(Progress::Asleep) if is_waiting(self) => {
                    let step = steps.take();
                    self.pause(step);
                    step
                }
                Some(end) => return self.end_turn(end),
                None if self.has_sleeper() => BUSY_LIMIT,
                None => continue,
            };
            self.clock.as_mut().map_or(Ok(()), |clock| clock.run_ahead(step)).map_err(clock_error)?;
        }
    }

    /// Waits until the program is asleep, even if it answers before that. Its clocks stand still.
    pub fn take_turn(&mut self) -> Result<Turn, String> {
        let end = self.advance_fully()?;
        let turn = self.end_turn(end)?;
        if let Progress::Answered(_) = turn.end {
            match self.advance_fully()? {
                Progress::Answered(extra) => return Err(extra_output(&extra)),
                Progress::TimedOut => return Err("the program stays busy after its answer".to_owned()),
                Progress::Exited(_) | Progress::Asleep => {}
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
        self.recorder.as_mut().map_or(0, |recorder| std::mem::take(&mut recorder.sockets.attempts))
    }

    fn end_turn(&mut self, end: Progress) -> Result<Turn, String> {
        if let Progress::Exited(_) = end {
            // The trace does not show every such failure: a full disk can also end a program with SIGBUS.
            workspace::check_free_space()?;
        }
        let batch = self.recorder.as_mut().map_or(Ok(Batch::default()), Recorder::take_operations)?;
        Ok(Turn { batch, end })
    }

    fn advance_fully(&mut self) -> Result<Progress, String> {
        Ok(self.advance(self.time_left)?.unwrap_or(Progress::TimedOut))
    }

    /// Follows the program for at most `limit`. Returns `None` if it is still busy then.
    fn advance(&mut self, limit: Duration) -> Result<Option<Progress>, String> {
        let limit = limit.min(self.time_left);
        let mut deadline = Deadline::after(limit);
        let progress = self.follow(&mut deadline)?;
        self.time_left -= limit - deadline.time_left();
        Ok(if progress.is_none() && self.time_left.is_zero() { Some(Progress::TimedOut) } else { progress })
    }

    fn follow(&mut self, deadline: &mut Deadline) -> Result<Option<Progress>, String> {
        let mut silence = SHORTEST_SILENCE;
        loop {
            if self.answers.pending().len() > MAX_ANSWER_BYTES {
                let start = excerpt(self.answers.pending());
                return Err(format!("the program's answer is longer than {MAX_ANSWER_BYTES} bytes: {start}"));
            }
            if let Some(line) = self.answers.next_line() {
                return Ok(Some(Progress::Answered(line.to_vec())));
            }
            if self.consume()? {
                continue;
            }
            if deadline.has_passed() {
                return Ok(None);
            }
            if self.read(deadline, silence)? {
                silence = SHORTEST_SILENCE;
                continue;
            }
            silence = LONGEST_SILENCE.min(silence * 2);
            // It may have written something just before it stopped.
            if let Some(progress) = self.stopped()?
                && !self.read(deadline, Duration::ZERO)?
            {
                return Ok(Some(progress));
            }
        }
    }

    fn stopped(&mut self) -> Result<Option<Progress>, String> {
        let exit =
            self.group.0.try_wait().map_err(|error| format!("cannot wait for the program: {error}"))?;
        Ok(exit.map(Progress::Exited).or_else(|| self.threads.are_asleep().then_some(Progress::Asleep)))
    }

    /// Processes the next piece of buffered input. Returns false if there is none.
    fn consume(&mut self) -> Result<bool, String> {
        let output = match &mut self.recorder {
            Some(recorder) => {
                let line = self.trace.lines.next_line();
                let output = line.map(|line| recorder.record(&String::from_utf8_lossy(line))).transpose()?;
                self.threads.extend(recorder.take_new_threads());
                output
            }
            None if self.stdout.lines.pending().is_empty() => None,
            None => Some(self.stdout.lines.pending().to_vec()),
        };
        self.stdout.lines.keep_last(0);
        let Some(output) = output else { return Ok(false) };
        self.answers.extend(&output);
        Ok(true)
    }

    fn read(&mut self, deadline: &mut Deadline, wait: Duration) -> Result<bool, String> {
        let read = pipe::read_ready([&mut self.trace, &mut self.stdout, &mut self.stderr], deadline, wait);
        self.stderr_excerpt.take_from(&mut self.stderr.lines);
        read.map_err(|error| format!("cannot read from the program: {error}"))
    }

    /// An extra line would be taken for the answer to the next request.
    fn check_no_extra_output(&self) -> Result<(), String> {
        match self.answers.pending() {
            [] => Ok(()),
            extra => Err(extra_output(extra)),
        }
    }

    /// Checks that the trace explains everything in the real directory.
    pub fn verify(&mut self) -> Result<(), String> {
        let mut deadline = Deadline::after(TRACE_LAG);
        self.read(&mut deadline, Duration::ZERO)?;
        loop {
            while self.consume()? {}
            self.check_no_extra_output()?;
            let Some(recorder) = &mut self.recorder else { return Ok(()) };
            let Some(path) = recorder.unexplained_change()? else { return Ok(()) };
            if deadline.has_passed() {
                return Err(format!("{path} changed in a way that the trace does not show"));
            }
            self.read(&mut deadline, LONGEST_SILENCE)?;
        }
    }

    /// The first and the last lines of standard error.
    pub fn stderr(&mut self) -> Vec<String> {
        // Whatever has been read is still worth reporting if this fails.
        let _ = self.read(&mut Deadline::after(Duration::ZERO), Duration::ZERO);
        self.stderr_excerpt.lines()
    }

    /// The reason for ending a run in which the program has timed out.
    pub fn no_answer(&self, request: &Request<'_>) -> String {
        format!("the program did not answer {} within {:?}", request.to_json(), self.timeout)
    }
}

fn clock_error(error: io::Error) -> String {
    format!("cannot set the program's clock: {error}")
}
