//! One boot of the program: a real process that answers requests.

use super::ExternalProgram;
use super::directory::Directory;
use super::pipe::{self, Deadline, Lines, Pipe};
use super::protocol::{MAX_ANSWER_BYTES, Request, excerpt, extra_output};
use super::stderr::StderrExcerpt;
use super::trace::{self, AllowedPaths, Batch, Recorder};
use super::workspace::{self, NodeDirectory, ProcessGroup};
use std::io::{self, PipeWriter, Write};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::process::{Command, ExitStatus};
use std::time::Duration;

/// The subdirectories that become the program's working directory and its `TMPDIR`.
const DISK: &str = "disk";
const SCRATCH: &str = "tmp";

/// How long the trace may lag behind a change to the real directory.
const TRACE_LAG: Duration = Duration::from_secs(2);

/// What the program did in response to a request.
pub struct Response {
    pub batch: Batch,
    /// The line that it wrote, or the status with which it exited instead.
    pub answer: Result<Vec<u8>, ExitStatus>,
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
    /// Standard output. With tracing it comes from the trace, which orders it among the file operations.
    answers: Lines,
    timeout: Duration,
}

impl Process {
    /// Starts the program on `contents`. Without tracing, it finds the files of its previous boot instead.
    pub fn start(program: &ExternalProgram, home: &NodeDirectory, contents: &Directory) -> io::Result<Self> {
        let disk = home.join(DISK);
        if program.is_traced || !disk.exists() {
            home.replace(DISK, |path| contents.write_to(path))?;
        }
        home.replace(SCRATCH, |path| std::fs::create_dir(path))?;
        let (stdin_reader, stdin) = io::pipe()?;
        // A program that answers without reading must not block the simulation once the pipe is full.
        rustix::io::ioctl_fionbio(&stdin, true)?;
        let (stdout, stdout_writer) = Pipe::new()?;
        let (stderr, stderr_writer) = Pipe::new()?;
        let (trace, trace_writer) = Pipe::new()?;
        let mut command = Command::new(&program.executable);
        let mut recorder = None;
        if program.is_traced {
            let descriptors = Path::new("/proc/self/fd").canonicalize()?;
            let path_of = |writer: &PipeWriter| descriptors.join(writer.as_raw_fd().to_string());
            command = trace::strace(&path_of(&trace_writer), workspace::is_in_memory(&disk));
            command.arg(&program.executable);
            let allowed = AllowedPaths(program.allowed.iter().cloned().chain([home.join(SCRATCH)]).collect());
            let stdout_name = path_of(&stdout_writer).read_link()?;
            recorder = Some(Recorder::new(disk.clone(), contents.clone(), stdout_name, allowed));
        }
        command
            .args(&program.arguments)
            .current_dir(&disk)
            .env("PWD", &disk)
            .env("TMPDIR", home.join(SCRATCH));
        command.stdin(stdin_reader).stdout(stdout_writer).stderr(stderr_writer);
        Ok(Self {
            group: ProcessGroup::spawn(command)?,
            stdin,
            stdout,
            stderr,
            stderr_excerpt: StderrExcerpt::default(),
            trace,
            _trace_writer: trace_writer,
            recorder,
            answers: Lines::default(),
            timeout: program.answer_timeout,
        })
    }

    /// Sends a request and waits until the program answers or exits.
    pub fn ask(&mut self, request: &Request<'_>) -> Result<Response, String> {
        self.check_no_extra_output()?;
        let line = request.to_json();
        // A broken pipe means that the program has exited, which the wait below reports.
        if let Err(error) = self.stdin.write_all(format!("{line}\n").as_bytes())
            && error.kind() != io::ErrorKind::BrokenPipe
        {
            return Err(format!("the program does not read its standard input: {error}"));
        }
        let answer = self.wait_for_answer(&line)?;
        if answer.is_err() {
            // The trace does not show every such failure: a full disk can also end a program with SIGBUS.
            workspace::check_free_space()?;
        }
        let batch = self.recorder.as_mut().map_or(Ok(Batch::default()), Recorder::take_operations)?;
        Ok(Response { batch, answer })
    }

    fn wait_for_answer(&mut self, request: &str) -> Result<Result<Vec<u8>, ExitStatus>, String> {
        let mut deadline = Deadline::after(self.timeout);
        let mut exit = None;
        loop {
            if self.answers.pending().len() > MAX_ANSWER_BYTES {
                let start = excerpt(self.answers.pending());
                return Err(format!("the program's answer is longer than {MAX_ANSWER_BYTES} bytes: {start}"));
            }
            if let Some(line) = self.answers.next_line() {
                return Ok(Ok(line.to_vec()));
            }
            if self.consume()? {
                continue;
            }
            if deadline.has_passed() {
                return Err(format!(
                    "the program did not answer {request} within {:?}; end each answer with a newline and flush it, \
                     or raise --answer-timeout",
                    self.timeout
                ));
            }
            if !self.read(&mut deadline)? {
                // The pipes were empty after the exit, so no answer is left in them.
                if let Some(status) = exit {
                    return Ok(Err(status));
                }
                exit = self
                    .group
                    .0
                    .try_wait()
                    .map_err(|error| format!("cannot wait for the program: {error}"))?;
            }
        }
    }

    /// Processes the next piece of buffered input. Returns false if there is none.
    fn consume(&mut self) -> Result<bool, String> {
        let output = match &mut self.recorder {
            Some(recorder) => self
                .trace
                .lines
                .next_line()
                .map(|line| recorder.record(&String::from_utf8_lossy(line)))
                .transpose()?,
            None if self.stdout.lines.pending().is_empty() => None,
            None => Some(self.stdout.lines.pending().to_vec()),
        };
        self.stdout.lines.keep_last(0);
        let Some(output) = output else { return Ok(false) };
        self.answers.extend(&output);
        Ok(true)
    }

    fn read(&mut self, deadline: &mut Deadline) -> Result<bool, String> {
        let read = pipe::read_ready([&mut self.trace, &mut self.stdout, &mut self.stderr], deadline);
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
        self.read(&mut Deadline::after(Duration::ZERO))?;
        let mut deadline = Deadline::after(TRACE_LAG);
        loop {
            while self.consume()? {}
            self.check_no_extra_output()?;
            let Some(recorder) = &mut self.recorder else { return Ok(()) };
            let Some(path) = recorder.unexplained_change()? else { return Ok(()) };
            if deadline.has_passed() {
                return Err(format!("{path} changed in a way that the trace does not show"));
            }
            self.read(&mut deadline)?;
        }
    }

    /// The first and the last lines of standard error.
    pub fn stderr(&mut self) -> Vec<String> {
        // Whatever has been read is still worth reporting if this fails.
        let _ = self.read(&mut Deadline::after(Duration::ZERO));
        self.stderr_excerpt.lines()
    }
}
