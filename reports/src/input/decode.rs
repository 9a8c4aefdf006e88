//! Turns the bytes of a file into UTF-8, and text into bytes that can be appended to that file.

use super::{gzip, invalid_data};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use encoding_rs_io::DecodeReaderBytesBuilder;
use std::io::{self, BufReader, Cursor, Read};

/// The number of leading bytes that identify a format.
const SIGNATURE_BYTES: u64 = 4;

/// The compression and encoding of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextFormat {
    pub(super) is_gzip: bool,
    pub(super) encoding: &'static Encoding,
}

impl TextFormat {
    /// Encodes `text` so that it can be appended to a file of this format.
    pub fn encode(self, text: &str) -> Vec<u8> {
        // `encoding_rs` has no encoder for UTF-16.
        let bytes = if self.encoding == UTF_16LE {
            text.encode_utf16().flat_map(u16::to_le_bytes).collect()
        } else if self.encoding == UTF_16BE {
            text.encode_utf16().flat_map(u16::to_be_bytes).collect()
        } else {
            Vec::from(text)
        };
        if self.is_gzip { gzip::compress(&bytes) } else { bytes }
    }
}

/// Wraps `input` in a reader that yields UTF-8 without a byte order mark. UTF-8 input is not validated, so that
/// the caller can name the line of an invalid byte.
///
/// # Errors
/// Fails if the first bytes are unreadable or identify an unsupported format.
pub fn decode<'a>(input: impl Read + 'a) -> io::Result<(Box<dyn Read + 'a>, TextFormat)> {
    let (mut signature, mut input) = peek_signature(input)?;
    let is_gzip = signature.starts_with(&gzip::SIGNATURE);
    if is_gzip {
        (signature, input) = peek_signature(gzip::decompress(input))?;
    }
    if let Some(format) = unsupported_format(&signature) {
        return Err(invalid_data(format!("{format} is not supported; use UTF-8 text, plain or with gzip")));
    }
    let text = DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input);
    let encoding = Encoding::for_bom(&signature).map_or(UTF_8, |(encoding, _)| encoding);
    let format = TextFormat { is_gzip, encoding };
    if encoding == UTF_8 {
        return Ok((Box::new(text), format));
    }
    // Through a buffer, the last character arrives whole however few bytes the caller asks for.
    let text = BufReader::new(text);
    Ok((Box::new(RejectReplacements { text, last_bytes: [0; 3] }), format))
}

/// Returns the first bytes of `input`, and a reader that still yields all of it.
fn peek_signature<'a>(mut input: impl Read + 'a) -> io::Result<(Vec<u8>, Box<dyn Read + 'a>)> {
    let mut signature = Vec::new();
    input.by_ref().take(SIGNATURE_BYTES).read_to_end(&mut signature)?;
    Ok((signature.clone(), Box::new(Cursor::new(signature).chain(input))))
}

/// Names a format that would otherwise cause a puzzling syntax error.
fn unsupported_format(signature: &[u8]) -> Option<&'static str> {
    match signature {
        [0xff, 0xfe, 0, 0] | [0, 0, 0xfe, 0xff] => Some("UTF-32"),
        [1..=0x7f, 0, 1..=0x7f, 0] | [0, 1..=0x7f, 0, 1..=0x7f] => Some("UTF-16 without a byte order mark"),
        [b'P', b'K', 3, 4] => Some("zip"),
        [0x28, 0xb5, 0x2f, 0xfd] => Some("zstd"),
        [0xfd, b'7', b'z', b'X'] => Some("xz"),
        [b'B', b'Z', b'h', b'1'..=b'9'] => Some("bzip2"),
        _ => None,
    }
}

/// Fails at U+FFFD. The decoder silently puts it in place of invalid UTF-16, which could make two ids equal.
struct RejectReplacements<R> {
    text: R,
    /// A read can end in the middle of a character.
    last_bytes: [u8; 3],
}

impl<R: Read> Read for RejectReplacements<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.text.read(buffer)?;
        for byte in &buffer[..length] {
            self.last_bytes = [self.last_bytes[1], self.last_bytes[2], *byte];
            if self.last_bytes == "\u{fffd}".as_bytes() {
                return Err(invalid_data(
                    "the UTF-16 text has an unpaired surrogate or U+FFFD, or ends in the middle of a character",
                ));
            }
        }
        Ok(length)
    }
}
