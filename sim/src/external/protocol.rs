//! Version 1 of the JSON-lines protocol, which `docs/exec.md` specifies.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub const VERSION: u32 = 1;

pub const MAX_ANSWER_BYTES: usize = 16_384;

/// JavaScript represents every integer below this exactly.
pub const NUMBER_LIMIT: u64 = 1 << 53;

#[derive(Serialize)]
#[serde(tag = "do", rename_all = "lowercase")]
pub enum Request<'a> {
    Open {
        protocol: u32,
        node: u16,
        boot: u32,
        at_ms: u64,
        seed: u64,
        parameter: u64,
    },
    Send {
        at_ms: u64,
        to: u16,
    },
    Packet {
        at_ms: u64,
        #[serde(flatten)]
        header: &'a Header,
    },
}

impl Request<'_> {
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a request consists of numbers and strings")
    }
}

/// The fields that a packet carries on the wire, which a replay repeats.
#[derive(Serialize, Deserialize)]
pub struct Header {
    pub from: u16,
    pub to: u16,
    pub number: u64,
    pub id: String,
    pub stamp_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<u64>,
}

/// The answer to one kind of request.
pub trait Answer: DeserializeOwned {
    /// The expected form, for error messages.
    const EXPECTED: &'static str;

    fn parse(line: &[u8]) -> Result<Self, String> {
        // A struct would also accept an array, so require an object first.
        let object = serde_json::from_slice(line).map(serde_json::Value::Object);
        object.and_then(serde_json::from_value).map_err(|error| {
            let answer = excerpt(line);
            let error = error.to_string();
            format!(
                "malformed answer {answer} ({error:.200}); expected {}, and logs on stderr",
                Self::EXPECTED
            )
        })
    }
}

#[derive(Debug, PartialEq, Deserialize)]
pub struct Opened {
    pub ready: bool,
    /// Whether the program numbers its own packets.
    #[serde(default)]
    pub sends: bool,
}

impl Answer for Opened {
    const EXPECTED: &'static str = r#"{"ready":true}"#;
}

#[derive(Debug, PartialEq, Deserialize)]
pub struct Numbered {
    pub number: Number,
}

impl Answer for Numbered {
    const EXPECTED: &'static str = r#"{"number":N}"#;
}

#[derive(Debug, PartialEq, Deserialize)]
#[serde(tag = "verdict", rename_all = "lowercase")]
pub enum Verdict {
    Accept,
    Refuse { reason: Option<String> },
    Challenge { token: Number },
}

impl Answer for Verdict {
    const EXPECTED: &'static str = r#"{"verdict":"accept"} or {"verdict":"refuse"}"#;
}

/// An integer below [`NUMBER_LIMIT`].
#[derive(Debug, PartialEq, Deserialize)]
#[serde(try_from = "u64")]
pub struct Number(pub u64);

impl TryFrom<u64> for Number {
    type Error = &'static str;

    fn try_from(number: u64) -> Result<Self, Self::Error> {
        if number < NUMBER_LIMIT { Ok(Self(number)) } else { Err("numbers must be below 2^53") }
    }
}

pub fn extra_output(output: &[u8]) -> String {
    format!("the program wrote more than one line for a request: {}", excerpt(output))
}

/// The start of some output, quoted for an error message.
pub fn excerpt(output: &[u8]) -> String {
    format!("`{:.80}`", String::from_utf8_lossy(output).trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_may_have_unknown_fields_and_windows_line_endings() {
        assert_eq!(Verdict::parse(b"{\"took\": 3, \"verdict\": \"accept\"}\r"), Ok(Verdict::Accept));
        assert_eq!(
            Verdict::parse(br#"{"verdict":"refuse","reason":null}"#),
            Ok(Verdict::Refuse { reason: None })
        );
        assert_eq!(Opened::parse(br#"{"ready":true,"v":2}"#), Ok(Opened { ready: true, sends: false }));
    }

    #[test]
    fn other_answers_are_malformed() {
        for line in
            ["", "[1]", "{}", r#"{"number":-1}"#, r#"{"number":1.5}"#, r#"{"number":9007199254740992}"#]
        {
            assert!(Numbered::parse(line.as_bytes()).unwrap_err().starts_with("malformed answer"), "{line}");
        }
        assert!(Verdict::parse(br#"{"verdict":"Accept"}"#).unwrap_err().contains("unknown variant"));
    }
}
