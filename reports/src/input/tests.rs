//! Tests of format detection, decoding errors and the size limit.

use super::*;
use encoding_rs::{UTF_8, UTF_16BE, UTF_16LE};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::io::Read;

const GZIP: TextFormat = TextFormat { is_gzip: true, encoding: UTF_8 };

fn decode_all(input: impl Read) -> io::Result<(Vec<u8>, TextFormat)> {
    FileKind::Configuration.decode_all(input)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn text_survives_any_format_an_append_and_a_split_read(
        // `{"` as in JSON, then any printable text.
        first in "\\{\"[\\PC--\u{fffd}]*",
        appended in "[\\PC--\u{fffd}]*",
        is_gzip: bool,
        (encoding, mark) in prop::sample::select(
            vec![(UTF_8, ""), (UTF_8, "\u{feff}"), (UTF_16LE, "\u{feff}"), (UTF_16BE, "\u{feff}")]
        ),
        split: prop::sample::Index,
    ) {
        let format = TextFormat { is_gzip, encoding };
        let bytes = [format.encode(&format!("{mark}{first}")), format.encode(&appended)].concat();
        let (head, tail) = bytes.split_at(split.index(bytes.len()));
        let expected = first + &appended;
        prop_assert_eq!(decode_all(head.chain(tail))?, (expected.into_bytes(), format));
    }
}

#[test]
fn damaged_and_unsupported_files_are_rejected_with_the_cause() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let compressed = GZIP.encode("format = 1\n");
    for (bytes, cause) in [
        // Truncated gzip.
        (&compressed[..compressed.len() - 1], "gzip"),
        // UTF-16 with an odd number of bytes.
        (b"\xff\xfea\0b", "middle of a character"),
        // UTF-16 with an unpaired low surrogate.
        (b"\xff\xfea\0\0\xdc", "surrogate"),
        // The byte order mark of UTF-32.
        (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
        (b"a\0=\0", "UTF-16 without a byte order mark"),
        (b"\0a\0=", "UTF-16 without a byte order mark"),
        // Latin-1, with and without the byte order mark of UTF-8.
        (b"\xef\xbb\xbfa\ncaf\xe9", "line 2 is not valid UTF-8"),
        (b"a\ncaf\xe9", "line 2 is not valid UTF-8"),
    ] {
        fs::write(&file, bytes).unwrap();
        let error = read_text(file.path()).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
    // A file above the size limit is rejected too.
    file.as_file().set_len(FileKind::Configuration.max_bytes() + 1).unwrap();
    assert!(read_text(file.path()).unwrap_err().to_string().contains("4 MiB"));
}

#[test]
fn line_endings_do_not_change_a_multi_line_string() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, "body = '''a\r\nb'''\r\n").unwrap();
    assert_eq!(read_text(file.path()).unwrap(), "body = '''a\nb'''\n");
}

#[test]
fn zeros_after_a_gzip_member_are_ignored_but_other_bytes_are_not() {
    let member = GZIP.encode("ab");
    let padded = [&member[..], &[0; 10_000], &member, &[0]].concat();
    assert_eq!(decode_all(&padded[..]).unwrap().0, b"abab");
    assert!(decode_all(&[&padded[..], b"text that would be lost"].concat()[..]).is_err());
}

#[test]
fn reading_stops_at_the_size_limit() {
    let limit = FileKind::Configuration.max_bytes();
    assert_eq!(decode_all(io::repeat(1).take(limit)).unwrap().0.len() as u64, limit);
    assert!(decode_all(io::repeat(1)).is_err());
}

#[test]
fn one_leading_nul_is_no_sign_of_utf_16() {
    assert_eq!(decode_all(&b"\0do=config"[..]).unwrap().0, b"\0do=config");
}

#[test]
fn invalid_utf_16_is_rejected_whatever_the_size_of_the_reads() {
    for size in 1..8 {
        for damaged in [&b"\xff\xfea\0\0\xdcb\0"[..], b"\xff\xfea\0b"] {
            let (mut text, _) = decode(damaged).unwrap();
            let mut reads = std::iter::repeat_with(|| text.read(&mut vec![0; size]));
            assert!(reads.find(|read| !matches!(read, Ok(1..))).unwrap().is_err(), "{size} bytes");
        }
    }
}

#[test]
fn only_an_appended_line_counts_as_torn() {
    let first = GZIP.encode("a\n");
    let without_trailer = |text| {
        let member = GZIP.encode(text);
        member[..member.len() - 8].to_vec()
    };
    let torn_at = |parts: &[&[u8]]| torn_append(&parts.concat(), FileKind::History);
    assert_eq!(torn_at(&[&first, &without_trailer("\nb\n")]), Some(first.len()));
    assert_eq!(torn_at(&[&first, &without_trailer("b\nc\n")]), None);
    assert_eq!(torn_at(&[&without_trailer("a\n")]), None);
    assert_eq!(torn_at(&[&first, b"text"]), None);
    assert_eq!(torn_at(&[&first, &first]), None);
}
