//! A server's log of its verdicts, in logfmt with the fields that `groundhog judge` reads.

use super::{Result, Setup};
use groundhog_engine::host::Host;
use std::fmt::Arguments;
use std::fs::File;
use std::io::Write;
use std::sync::Arc;

#[derive(Clone)]
pub struct VerdictLog {
    host: Host,
    file: Arc<File>,
}

impl VerdictLog {
    /// Appends to `verdicts.log`, beginning with a line that marks this start of the process.
    pub fn open(setup: &Setup) -> Result<Self> {
        let file = File::options().create(true).append(true).open(setup.directory.join("verdicts.log"))?;
        let log = Self { host: setup.host.clone(), file: Arc::new(file) };
        log.write(format_args!("do=restart"));
        Ok(log)
    }

    /// Appends one line: the current time, then `fields`. A write error is printed and does not stop the
    /// node.
    pub fn write(&self, fields: Arguments<'_>) {
        let line = format!("at_ms={} {fields}\n", self.host.wall_now().0);
        if let Err(error) = (&*self.file).write_all(line.as_bytes()) {
            eprintln!("cannot log a verdict: {error}");
        }
    }
}

/// Formats an id or digest for a field of the log.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
