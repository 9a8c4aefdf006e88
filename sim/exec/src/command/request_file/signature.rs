//! The key `signature`: an HMAC of a template.
//!
//! No error quotes a value of this table, because the secret may have been typed into any of them.

use super::placeholders::{BODY, fill, found_in};
use crate::protocol::Header;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_PAD_INDIFFERENT};
use groundhog_core::program::attacks::forgeries::SignatureDefect;
use groundhog_core::program::attacks::respelling::Spelling;
use hmac::{EagerHash, Hmac, KeyInit, Mac};
use serde::Deserialize;
use sha1::Sha1;
use sha2::{Sha256, Sha512};
use std::fmt;
use toml::Value;

const EXPECTED: &str = "`signature` must be a table of texts in quotes: `hmac`, `key` or `key_base64`, `of` and \
    `encoding`";

/// A multiple of three, so that it is a prefix of the right signature in base64 too.
const TRUNCATED_BYTES: usize = 6;

/// Standard Webhooks writes this before a secret in base64.
const SECRET_PREFIX: &str = "whsec_";

#[derive(Clone, Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct Signature {
    hmac: fn(&[u8], &str) -> Vec<u8>,
    key: Vec<u8>,
    /// The forms in which a program may print the key.
    pub key_texts: Vec<String>,
    /// The template of the signed text.
    pub of: String,
    encoding: Encoding,
}

#[derive(Clone, Copy)]
enum Encoding {
    Hex,
    Base64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SignatureFields {
    hmac: String,
    key: Option<String>,
    key_base64: Option<String>,
    of: String,
    encoding: String,
}

impl TryFrom<Value> for Signature {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        let fields: SignatureFields = value.try_into().map_err(|_| EXPECTED)?;
        let hmac = match fields.hmac.to_ascii_lowercase().replace('-', "").as_str() {
            "sha1" => hmac::<Sha1>,
            "sha256" => hmac::<Sha256>,
            "sha512" => hmac::<Sha512>,
            _ => return Err("`hmac` must be \"sha1\", \"sha256\" or \"sha512\""),
        };
        let encoding = match fields.encoding.to_ascii_lowercase().as_str() {
            "hex" => Encoding::Hex,
            "base64" => Encoding::Base64,
            _ => return Err("`encoding` must be \"hex\" or \"base64\""),
        };
        let mut key_texts = Vec::from_iter(fields.key.iter().chain(&fields.key_base64).cloned());
        key_texts.extend(
            fields.key_base64.iter().filter_map(|key| key.strip_prefix(SECRET_PREFIX)).map(str::to_owned),
        );
        let key = match (fields.key, fields.key_base64) {
            (Some(key), None) if found_in(&key).next().is_some() => {
                return Err("placeholders are not replaced in `key`");
            }
            (Some(key), None) => key.into_bytes(),
            (None, Some(key)) => {
                STANDARD_PAD_INDIFFERENT.decode(key.strip_prefix(SECRET_PREFIX).unwrap_or(&key)).map_err(
                    |_| "`key_base64` is not base64; for a key that is used as it is written, use `key`",
                )?
            }
            _ => return Err("`signature` needs either `key` or `key_base64`"),
        };
        key_texts.extend(String::from_utf8(key.clone()));
        Ok(Self { hmac, key, key_texts, of: fields.of, encoding })
    }
}

fn hmac<Hash: EagerHash>(key: &[u8], text: &str) -> Vec<u8> {
    let mac = Hmac::<Hash>::new_from_slice(key).expect("HMAC takes a key of any length");
    mac.chain_update(text).finalize().into_bytes().to_vec()
}

impl Signature {
    /// The value of `{signature}`.
    pub fn for_packet(&self, packet: &Header, body: &str) -> String {
        let text = fill(&self.of, packet).replace(BODY, body);
        let mut bytes = (self.hmac)(&self.key, &text);
        match packet.http.signature_defect {
            None => {}
            Some(SignatureDefect::Wrong) => bytes.iter_mut().for_each(|byte| *byte = !*byte),
            Some(SignatureDefect::Truncated) => bytes.truncate(TRUNCATED_BYTES),
            Some(SignatureDefect::Empty | SignatureDefect::Absent) => bytes.clear(),
        }
        let signature = match self.encoding {
            Encoding::Hex => const_hex::encode(bytes),
            Encoding::Base64 => STANDARD.encode(bytes),
        };
        packet.http.spelling.map(|spelling| spelling.apply(&signature)).unwrap_or(signature)
    }

    pub const fn other_spellings(&self) -> &'static [Spelling] {
        match self.encoding {
            Encoding::Hex => &[Spelling::UpperCase],
            Encoding::Base64 => &[Spelling::Unpadded, Spelling::UrlSafe, Spelling::SpareBit],
        }
    }
}

impl fmt::Debug for Signature {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Signature").finish_non_exhaustive()
    }
}
