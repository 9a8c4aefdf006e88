//! Reads whole files into memory, within the size limit of their kind.

use super::{TextFormat, decode, invalid_data, open_stream};
use std::io::{self, ErrorKind, Read};
use std::path::Path;

const MIB: u64 = 1 << 20;

/// What a file holds. Parsing multiplies its size in memory, so each kind has its own limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// A file that people write or review. Parsed TOML takes up to 200 times the memory of its text, and a
    /// script of 5,000 faults has under 1 MiB.
    Configuration,
    /// A result of a run. The summary of a nightly run of the whole catalogue has about 4 MiB.
    Report,
    /// A year of nightly runs of the whole catalogue has about 12 MiB.
    History,
    /// A plan, or a file that holds plans. With a traffic log of 10,000,000 messages it has about 250 MiB.
    Plan,
}

impl FileKind {
    /// The limit, which applies both before and after decoding.
    pub const fn max_bytes(self) -> u64 {
        match self {
            Self::Configuration => 4 * MIB,
            Self::Report => 64 * MIB,
            Self::History => 128 * MIB,
            Self::Plan => 512 * MIB,
        }
    }

    /// # Errors
    /// If `bytes` exceeds the limit.
    pub fn check_size(self, bytes: u64) -> io::Result<()> {
        if bytes <= self.max_bytes() {
            return Ok(());
        }
        let files = match self {
            Self::Configuration => "a scenario, profile, request file or baseline",
            Self::Report => "a summary, a seed list or another report",
            Self::History => "a history; move its oldest lines to another file",
            Self::Plan => "a plan or the state of a nightly run",
        };
        let message = format!("the content exceeds {} MiB, the limit for {files}", self.max_bytes() / MIB);
        Err(io::Error::new(ErrorKind::FileTooLarge, message))
    }

    /// Reads all of `input` as it is.
    ///
    /// # Errors
    /// Fails if the input is unreadable or exceeds the limit.
    pub fn read_all(self, input: impl Read) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        input.take(self.max_bytes() + 1).read_to_end(&mut bytes)?;
        self.check_size(bytes.len() as u64)?;
        Ok(bytes)
    }

    /// Reads all of `input` through [`decode()`].
    ///
    /// # Errors
    /// Fails if the input cannot be decoded or exceeds the limit.
    pub fn decode_all(self, input: impl Read) -> io::Result<(Vec<u8>, TextFormat)> {
        let (input, format) = decode(input)?;
        Ok((self.read_all(input)?, format))
    }

    /// Reads a text file.
    ///
    /// # Errors
    /// Fails if [`open_stream`] or [`Self::decode_all`] does, or if the content is not Unicode text.
    pub fn read_text(self, path: &Path) -> io::Result<String> {
        let file = open_stream(path)?;
        self.check_size(file.metadata()?.len())?;
        let (bytes, _) = self.decode_all(file)?;
        let text = String::from_utf8(bytes).map_err(|error| {
            let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
            let line = valid.split(|byte| *byte == b'\n').count();
            invalid_data(format!("line {line} is not valid UTF-8; save the file as UTF-8 or UTF-16"))
        })?;
        // The TOML parser keeps CRLF in a multi-line string, so the editor would decide on the body of a request.
        Ok(if self == Self::Configuration { text.replace("\r\n", "\n") } else { text })
    }
}
