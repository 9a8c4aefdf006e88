//! Tests of format detection, decoding errors and the size limit.

use super::*;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

const GZIP: TextFormat = TextFormat { is_gzip: true, utf16: None };

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn text_survives_any_format_an_append_and_a_split_read(
        // An optional byte order mark, then `{"` as in JSON, then any printable text.
        first in "\u{feff}?\\{\"\\PC*",
        appended in "\\PC*",
        is_gzip: bool,
        utf16 in prop::sample::select(vec![None, Some(ByteOrder::Little), Some(ByteOrder::Big)]),
        split: prop::sample::Index,
    ) {
        let format = TextFormat { is_gzip, utf16 };
        let bytes = [format.encode(&first), format.encode(&appended)].concat();
        let (head, tail) = bytes.split_at(split.index(bytes.len()));
        let expected = first.trim_start_matches('\u{feff}').to_owned() + &appended;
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
        // Latin-1.
        (b"a\ncaf\xe9", "line 2 is not valid UTF-8"),
    ] {
        fs::write(&file, bytes).unwrap();
        let error = read_text(file.path()).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
    // A file above the size limit is rejected too.
    file.as_file().set_len(MAX_FILE_BYTES + 1).unwrap();
    assert!(read_text(file.path()).unwrap_err().to_string().contains("512 MiB"));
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
    assert_eq!(read_at_most(io::repeat(1).take(100), 100).unwrap().len(), 100);
    assert!(read_at_most(io::repeat(1), 100).is_err());
}

#[test]
fn one_leading_nul_is_no_sign_of_utf_16() {
    assert_eq!(decode_all(&b"\0do=config"[..]).unwrap().0, b"\0do=config");
}
