//! Streaming conversion from UTF-16 to UTF-8. Invalid input is an error, because replacing it could make two
//! ids equal.

use super::invalid_data;
use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read};
use std::ops::Range;

const HIGH_SURROGATES: Range<u16> = 0xd800..0xdc00;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ByteOrder {
    Little,
    Big,
}

impl ByteOrder {
    /// Converts `text` to UTF-16, so that it can be appended to a file in that encoding.
    pub(super) fn encode(self, text: &str) -> Vec<u8> {
        let to_bytes = match self {
            Self::Little => u16::to_le_bytes,
            Self::Big => u16::to_be_bytes,
        };
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    fn code_unit(self, bytes: [u8; 2]) -> u16 {
        match self {
            Self::Little => u16::from_le_bytes(bytes),
            Self::Big => u16::from_be_bytes(bytes),
        }
    }
}

/// Reads UTF-16 from `R` and yields UTF-8.
pub(super) struct Utf16Reader<R> {
    input: BufReader<R>,
    order: ByteOrder,
    /// The bytes of a character whose remainder has not been read yet.
    partial: Vec<u8>,
    /// UTF-8 that has not been returned yet.
    decoded: VecDeque<u8>,
}

impl<R: Read> Utf16Reader<R> {
    pub(super) fn new(input: R, order: ByteOrder) -> Self {
        Self { input: BufReader::new(input), order, partial: Vec::new(), decoded: VecDeque::new() }
    }

    /// Converts all complete characters in the input buffer, and keeps the remaining bytes in `partial`.
    fn decode_buffered(&mut self) -> io::Result<()> {
        self.partial.extend(self.input.buffer());
        self.input.consume(self.input.buffer().len());
        let (pairs, _) = self.partial.as_chunks();
        let mut units: Vec<u16> = pairs.iter().map(|pair| self.order.code_unit(*pair)).collect();
        // A trailing high surrogate must wait for the second half of its pair.
        units.pop_if(|last| HIGH_SURROGATES.contains(last));
        let text = String::from_utf16(&units).map_err(|error| invalid_data(error.to_string()))?;
        self.partial.drain(..2 * units.len());
        self.decoded = text.into_bytes().into();
        Ok(())
    }
}

impl<R: Read> Read for Utf16Reader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.decoded.is_empty() && !self.input.fill_buf()?.is_empty() {
            self.decode_buffered()?;
        }
        if self.decoded.is_empty() && !self.partial.is_empty() {
            return Err(invalid_data("the UTF-16 text ends in the middle of a character"));
        }
        self.decoded.read(buffer)
    }
}
