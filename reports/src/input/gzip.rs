//! Reads and extends gzip files. Each append adds a *member*, which is compressed on its own.

use super::FileKind;
use flate2::Compression;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};

pub(super) const SIGNATURE: [u8; 2] = [0x1f, 0x8b];

/// How each member that [`compress`] returns starts: the signature, the method and no flags.
const APPEND_START: [u8; 4] = [0x1f, 0x8b, 8, 0];

pub(super) fn compress(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(bytes).and_then(|()| encoder.finish()).expect("writing to memory cannot fail")
}

pub(super) fn decompress(input: impl Read) -> impl Read {
    GzipReader(Some(GzDecoder::new(BufReader::new(input))))
}

/// The offset of the last member of a gzip `file`, if a crash has torn it while it appended one line. For any other
/// damage this is `None`, because the caller discards all that follows the offset.
pub fn torn_append(file: &[u8], kind: FileKind) -> Option<usize> {
    let mut rest = file;
    let mut remaining_bytes = kind.max_bytes();
    while skip_zeros(&mut rest).ok()? && remaining_bytes > 0 {
        let offset = file.len() - rest.len();
        match io::copy(&mut GzDecoder::new(&mut rest).take(remaining_bytes), &mut io::sink()) {
            Ok(length) => remaining_bytes -= length,
            // The first member is never an append, because a new file is not compressed.
            Err(_) if offset == 0 => return None,
            Err(_) => return is_torn_line(&file[offset..], remaining_bytes).then_some(offset),
        }
    }
    None
}

/// Whether `tail` is the start of a single member that holds at most one line.
fn is_torn_line(mut tail: &[u8], max_bytes: u64) -> bool {
    // After a power failure, the unwritten end of a file can read as zeros.
    while let [written @ .., 0] = tail {
        tail = written;
    }
    let starts_like_append = tail.iter().zip(APPEND_START).all(|(byte, expected)| *byte == expected);
    // A damaged member can swallow the ones after it, and then ends early as a torn one does.
    let has_later_member = tail.windows(APPEND_START.len()).skip(1).any(|bytes| bytes == APPEND_START);
    let mut text = Vec::new();
    let result = GzDecoder::new(tail).take(max_bytes).read_to_end(&mut text);
    let ends_early = result.is_err_and(|error| error.kind() == ErrorKind::UnexpectedEof);
    // In UTF-16, a line break comes with a zero.
    let lines = text.split(|byte| *byte == b'\n').filter(|line| line.iter().any(|byte| *byte != 0));
    starts_like_append && !has_later_member && ends_early && lines.count() <= 1
}

/// Reads the members of a gzip file, and ignores the zeros with which tapes and preallocation pad them. It holds
/// `None` after the last.
struct GzipReader<R>(Option<GzDecoder<R>>);

impl<R: BufRead> GzipReader<R> {
    fn read_members(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = &mut self.0 {
            let length = member.read(buffer)?;
            if length > 0 || buffer.is_empty() {
                return Ok(length);
            }
            let has_more = skip_zeros(member.get_mut())?;
            let finished = self.0.take();
            if has_more {
                self.0 = finished.map(|member| GzDecoder::new(member.into_inner()));
            }
        }
        Ok(0)
    }
}

impl<R: BufRead> Read for GzipReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // The decoder's errors are as vague as "unexpected end of file".
        self.read_members(buffer).map_err(|error| io::Error::new(error.kind(), format!("gzip: {error}")))
    }
}

/// Returns whether anything follows the zeros.
fn skip_zeros(input: &mut impl BufRead) -> io::Result<bool> {
    loop {
        let bytes = input.fill_buf()?;
        match bytes.iter().take_while(|byte| **byte == 0).count() {
            0 => return Ok(!bytes.is_empty()),
            zeros => input.consume(zeros),
        }
    }
}
