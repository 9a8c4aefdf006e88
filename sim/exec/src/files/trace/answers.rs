//! Collects what a program writes to standard output, where it answers each request with one line.
//!
//! Bytes count as output as soon as their write begins. If the write then fails or is short, the program
//! writes the rest again, and those bytes must not count twice.

use super::parse::Call;
use crate::protocol::extra_output;

/// The standard output of one boot.
pub struct Answers {
    /// What the current line of the trace wrote.
    output: Vec<u8>,
    /// The number of bytes that were counted as output, but that their write failed to transfer.
    unwritten_bytes: usize,
    /// False from the end of an answer until the program next reads something. Output in between answers no
    /// request.
    may_answer: bool,
    /// Whether every line needs a read of its own.
    pub is_strict: bool,
}

impl Answers {
    pub const fn new() -> Self {
        Self { output: Vec::new(), unwritten_bytes: 0, may_answer: true, is_strict: true }
    }

    /// Permits another answer, because the program may have read a request.
    pub const fn expect_answer(&mut self) {
        self.may_answer = true;
    }

    /// The output since the previous call.
    pub fn take_output(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.output)
    }

    /// Records the start of a write to standard output, its end, or both.
    pub fn record_write(&mut self, call: &Call<'_>) -> Result<(), String> {
        let bytes = call.argument(1).bytes()?;
        let written = match call.result {
            // Until its end is reported, a write is assumed to transfer everything.
            None => bytes.len(),
            Some(result) => bytes.len().min(result.number().unwrap_or(0) as usize),
        };
        if call.begins {
            return self.append(&bytes[..written]);
        }
        // This line ends a write whose bytes were all counted when it began.
        self.unwritten_bytes += bytes.len() - written;
        Ok(())
    }

    /// Appends to the output, without the bytes that were already counted. Fails if no request awaits an
    /// answer.
    pub fn append(&mut self, bytes: &[u8]) -> Result<(), String> {
        let repeated = self.unwritten_bytes.min(bytes.len());
        self.unwritten_bytes -= repeated;
        let new_bytes = &bytes[repeated..];
        if self.is_strict && !self.may_answer && !new_bytes.is_empty() {
            return Err(extra_output(new_bytes));
        }
        let ends_answer = new_bytes.contains(&b'\n');
        if ends_answer {
            self.may_answer = false;
        }
        self.output.extend_from_slice(new_bytes);
        Ok(())
    }
}
