//! Other valid spellings of a signature. A receiver that accepts one must not take the request for a new one.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Spelling {
    /// Of hexadecimal digits.
    UpperCase,
    /// Of base64, as are the others.
    Unpadded,
    UrlSafe,
    /// The last digit has a bit set that decoders ignore.
    SpareBit,
}

impl Spelling {
    /// Continues "with each signature".
    pub(in crate::program) const fn description(self) -> &'static str {
        match self {
            Self::UpperCase => "in upper case",
            Self::Unpadded => "without its padding",
            Self::UrlSafe => "in the URL-safe alphabet",
            Self::SpareBit => "changed in a bit that decoders ignore",
        }
    }

    /// Spells an encoded signature in this way.
    pub fn apply(self, signature: &str) -> String {
        let digits = signature.trim_end_matches('=');
        match self {
            Self::UpperCase => signature.to_ascii_uppercase(),
            Self::Unpadded => digits.to_owned(),
            Self::UrlSafe => signature.replace('+', "-").replace('/', "_"),
            Self::SpareBit => {
                let mut bytes = signature.as_bytes().to_vec();
                // Before padding, the value of a digit is a multiple of 4, so the next letter or numeral is one more.
                if digits.len() < signature.len() {
                    bytes[digits.len() - 1] += 1;
                }
                bytes.into_iter().map(char::from).collect()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine;
    use base64::alphabet::{STANDARD, URL_SAFE};
    use base64::engine::DecodePaddingMode::Indifferent;
    use base64::engine::general_purpose::{GeneralPurpose, PAD};

    #[test]
    fn a_lenient_decoder_reads_every_spelling_as_the_same_bytes() {
        let lenient = PAD.with_decode_allow_trailing_bits(true).with_decode_padding_mode(Indifferent);
        let spellings =
            [(Spelling::Unpadded, STANDARD), (Spelling::UrlSafe, URL_SAFE), (Spelling::SpareBit, STANDARD)];
        for length in [20, 32, 64] {
            for last in 0..=u8::MAX {
                let bytes = [vec![0xfb; length - 1], vec![last]].concat();
                let signature = GeneralPurpose::new(&STANDARD, PAD).encode(&bytes);
                for (spelling, alphabet) in &spellings {
                    let respelled = spelling.apply(&signature);
                    assert_ne!(respelled, signature);
                    assert_eq!(GeneralPurpose::new(alphabet, lenient).decode(respelled).unwrap(), bytes);
                }
            }
        }
    }
}
