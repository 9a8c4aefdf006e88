//! The reader for all text files that users supply: UTF-8 or UTF-16, with or without a byte order mark or
//! gzip.
//!
//! The format is detected from the content, not from the file name.

#[cfg(test)]
mod tests;
mod utf16;

use flate2::Compression;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Cursor, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use utf16::{ByteOrder, Utf16Reader};

const MIB: u64 = 1 << 20;

/// The largest file that is read into memory, measured both before and after decoding.
const MAX_FILE_BYTES: u64 = 512 * MIB;

/// The number of leading bytes that identify a format.
const SIGNATURE_BYTES: u64 = 4;

const GZIP_SIGNATURE: [u8; 2] = [0x1f, 0x8b];

/// The compression and encoding of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextFormat {
    is_gzip: bool,
    /// The byte order of UTF-16, or `None` for UTF-8.
    utf16: Option<ByteOrder>,
}

impl TextFormat {
    /// Encodes `text` so that it can be appended to a file of this format.
    pub fn encode(self, text: &str) -> Vec<u8> {
        let bytes = self.utf16.map_or_else(|| text.into(), |order| order.encode(text));
        if !self.is_gzip {
            return bytes;
        }
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(&bytes).and_then(|()| encoder.finish()).expect("writing to memory cannot fail")
    }
}

/// Wraps `input` in a reader that yields UTF-8 without a byte order mark. UTF-8 input is not validated.
///
/// # Errors
/// Fails if the first bytes are unreadable or identify an unsupported format.
pub fn decode<'a>(input: impl Read + 'a) -> io::Result<(Box<dyn Read + 'a>, TextFormat)> {
    let mut input: Box<dyn Read + 'a> = Box::new(input);
    let mut signature = read_signature(&mut input)?;
    let is_gzip = signature.starts_with(&GZIP_SIGNATURE);
    if is_gzip {
        input =
            Box::new(GzipReader(Some(GzDecoder::new(BufReader::new(Cursor::new(signature).chain(input))))));
        signature = read_signature(&mut input)?;
    }
    let unsupported = |format| {
        invalid_data(format!("{format} is not supported; use UTF-8 or UTF-16 text, plain or with gzip"))
    };
    let (bom_length, utf16) = match signature[..] {
        [0xff, 0xfe, 0, 0] | [0, 0, 0xfe, 0xff] => return Err(unsupported("UTF-32")),
        [b'P', b'K', 3, 4] => return Err(unsupported("zip")),
        [0x28, 0xb5, 0x2f, 0xfd] => return Err(unsupported("zstd")),
        [0xfd, b'7', b'z', b'X'] => return Err(unsupported("xz")),
        [b'B', b'Z', b'h', b'1'..=b'9'] => return Err(unsupported("bzip2")),
        // The byte order marks (BOM) of UTF-8 and UTF-16.
        [0xef, 0xbb, 0xbf, ..] => (3, None),
        [0xff, 0xfe, ..] => (2, Some(ByteOrder::Little)),
        [0xfe, 0xff, ..] => (2, Some(ByteOrder::Big)),
        // UTF-16 without a mark. JSON and TOML start with an ASCII character and never contain NUL. A log
        // can start with one NUL, but two ASCII characters then follow it.
        [1..=0x7f, 0, ..] => (0, Some(ByteOrder::Little)),
        [0, 1..=0x7f, 0x20..=0x7e, 1..=0x7e] => (0, None),
        [0, 1..=0x7f, ..] => (0, Some(ByteOrder::Big)),
        _ => (0, None),
    };
    // Put back the bytes that were read after the mark.
    input = Box::new(Cursor::new(signature.split_off(bom_length)).chain(input));
    if let Some(order) = utf16 {
        input = Box::new(Utf16Reader::new(input, order));
    }
    Ok((input, TextFormat { is_gzip, utf16 }))
}

fn read_signature(input: impl Read) -> io::Result<Vec<u8>> {
    let mut signature = Vec::new();
    input.take(SIGNATURE_BYTES).read_to_end(&mut signature)?;
    Ok(signature)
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

/// Reads all of `input` through [`decode`].
///
/// # Errors
/// Fails if the input cannot be decoded or exceeds the size limit.
pub fn decode_all(input: impl Read) -> io::Result<(Vec<u8>, TextFormat)> {
    let (input, format) = decode(input)?;
    Ok((read_at_most(input, MAX_FILE_BYTES)?, format))
}

fn read_at_most(input: impl Read, limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(limit + 1).read_to_end(&mut bytes)?;
    check_size(bytes.len() as u64, limit)?;
    Ok(bytes)
}

fn check_size(bytes: u64, limit: u64) -> io::Result<()> {
    if bytes > limit {
        return Err(invalid_data(format!("the file size exceeds the limit of {} MiB", limit / MIB)));
    }
    Ok(())
}

/// Opens a file that is to be read into memory.
///
/// # Errors
/// Fails if the file is unreadable, too large, or a pipe or device, which could block forever.
pub fn open(path: &Path) -> io::Result<File> {
    let file = open_stream(path)?;
    check_size(file.metadata()?.len(), MAX_FILE_BYTES)?;
    Ok(file)
}

/// Like [`open`], for a file of any size that is read piece by piece.
///
/// # Errors
/// Fails if the file is unreadable, or a pipe or device.
pub fn open_stream(path: &Path) -> io::Result<File> {
    let metadata = fs::metadata(path)?;
    if metadata.is_dir() {
        return Err(ErrorKind::IsADirectory.into());
    }
    if !metadata.is_file() {
        return Err(io::Error::other("not a regular file; save the content to a file first"));
    }
    File::open(path)
}

/// Reads a text file.
///
/// # Errors
/// Fails if [`open`] or [`decode_all`] does, or if the content is not Unicode text.
pub fn read_text(path: &Path) -> io::Result<String> {
    let (bytes, _) = decode_all(open(path)?)?;
    String::from_utf8(bytes).map_err(|error| {
        let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = valid.split(|byte| *byte == b'\n').count();
        invalid_data(format!("line {line} is not valid UTF-8; save the file as UTF-8 or UTF-16"))
    })
}

/// Whether `path` has this extension in any letter case, optionally followed by `.gz`.
pub fn has_extension(path: &Path, extension: &str) -> bool {
    without_gz(path).extension().is_some_and(|actual| actual.eq_ignore_ascii_case(extension))
}

/// `path` without a final `.gz`.
pub fn without_gz(path: &Path) -> PathBuf {
    match path.extension() {
        Some(extension) if extension.eq_ignore_ascii_case("gz") => path.with_extension(""),
        _ => path.to_owned(),
    }
}

/// Finds a file with a fixed name, such as `summary.json`, that may have gained `.gz` or an upper-case
/// extension. Returns `path` if no such file exists.
pub fn locate(path: &Path) -> PathBuf {
    let upper_case = path.with_extension(path.extension().unwrap_or_default().to_ascii_uppercase());
    let mut candidates = [path, &upper_case]
        .into_iter()
        .flat_map(|path| ["", "gz", "GZ"].map(|suffix| path.with_added_extension(suffix)));
    candidates.find(|candidate| candidate.exists()).unwrap_or_else(|| path.to_owned())
}

fn invalid_data(message: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, message.into())
}
