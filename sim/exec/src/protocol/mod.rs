//! Version 1 of the JSON-lines protocol, which `docs/reference/protocol.md` specifies.
//!
//! Groundhog writes one [`Request`] per line, and parses the line that the program returns as the matching
//! [`Answer`].

pub(super) mod numbering;
pub(super) mod wire;

use groundhog_core::program::attacks::forgeries::SignatureDefect;
use groundhog_core::program::attacks::respelling::Spelling;
use groundhog_core::secrets::{masked, masked_text, quotation};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub const VERSION: u32 = 1;

pub const MAX_ANSWER_BYTES: usize = 16_384;

/// The width of numbers. Programs that parse JSON numbers as doubles, as JavaScript does, hold them exactly.
pub const NUMBER_BITS: u32 = 53;

/// All numbers in the protocol are below this.
pub const NUMBER_LIMIT: u64 = 1 << NUMBER_BITS;

/// The reason of a refusal that gives none.
pub const UNSPECIFIED_REASON: &str = "unspecified";

#[derive(Serialize)]
#[serde(tag = "do", rename_all = "lowercase")]
pub enum Request<'a> {
    /// The first request of each boot. `parameter` is the value of the scenario key `exec.parameter`.
    Open { protocol: u32, node: u16, boot: u32, at_ms: u64, seed: u64, parameter: u64 },
    /// Asks a program that numbers its own packets for the next number.
    Send {
        at_ms: u64,
        to: u16,
        #[serde(skip_serializing_if = "Option::is_none")]
        message: Option<String>,
        /// In a retry: what the receiver replied to an earlier packet of the message.
        #[serde(skip_serializing_if = "Option::is_none")]
        reply: Option<Value>,
        /// The program must raise its counter to this number if it is lower.
        #[serde(skip_serializing_if = "Option::is_none")]
        skip_to: Option<u64>,
    },
    /// Asks for the verdict on an arriving packet.
    Packet {
        at_ms: u64,
        #[serde(flatten)]
        header: &'a Header,
    },
}

impl Request<'_> {
    /// `number` is given to a concurrent program, which echoes it in its answer.
    pub fn to_json(&self, number: Option<u64>) -> String {
        #[derive(Serialize)]
        struct Line<'a> {
            #[serde(flatten)]
            fields: &'a Request<'a>,
            #[serde(skip_serializing_if = "Option::is_none")]
            request: Option<u64>,
        }
        let line = Line { fields: self, request: number };
        serde_json::to_string(&line).expect("a request consists of numbers and strings")
    }
}

/// The field that every answer of a concurrent program has.
#[derive(Deserialize)]
pub struct Echo {
    pub request: u64,
}

impl Answer for Echo {
    const EXPECTED: &'static str = r#"the "request" of the request that it answers"#;
}

/// The fields of a packet. A replay repeats them, except that it may change `unsigned`.
#[derive(Serialize)]
pub struct Header {
    pub from: u16,
    pub to: u16,
    pub number: u64,
    pub id: String,
    pub stamp_ms: u64,
    /// The token of the receiver's challenge, if this packet is a retry that answers one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<u64>,
    /// A field that no signature covers. It is 0 in the original, and some replays change it.
    pub unsigned: u64,
    /// False in a forgery. Present only if the receiver has declared `authenticates`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authentic: Option<bool>,
    /// An id that is the same in every retry of a message. Present only if the sender has declared `retries`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    #[serde(skip)]
    pub http: HttpFields,
}

/// The fields of a packet that only an HTTP service gets.
#[derive(Clone, Copy, Default)]
pub struct HttpFields {
    /// The number of earlier attempts of its sender.
    pub attempt: u32,
    /// The stamp of the first attempt.
    pub created_ms: u64,
    /// `None` unless it is forged.
    pub signature_defect: Option<SignatureDefect>,
    /// `None` unless an attacker has spelled the signature in another way.
    pub spelling: Option<Spelling>,
}

/// The answer to one kind of request.
pub trait Answer: DeserializeOwned {
    /// The expected form, for error messages.
    const EXPECTED: &'static str;

    fn parse(line: &[u8]) -> Result<Self, String> {
        // Serde would also read a struct from a JSON array, so parse the line as an object first.
        let object = serde_json::from_slice(line).map(serde_json::Value::Object);
        object.and_then(serde_json::from_value).map_err(|error| {
            // The error can quote a value of the answer.
            let error = masked_text(&error.to_string());
            let answer = quotation(&format!("{} ({error:.200})", start_of(line)));
            format!("malformed answer{answer}; expected {}, and logs on stderr", Self::EXPECTED)
        })
    }
}

/// The answer to `open`, with everything that the program declares.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Opened {
    pub ready: bool,
    /// Whether the program numbers its own packets.
    #[serde(default)]
    pub sends: bool,
    /// Whether the program refuses forged packets. If so, each packet has the field `authentic`.
    #[serde(default)]
    pub authenticates: bool,
    /// Whether the program accepts a retried message only once. If so, each packet has the field `message`.
    #[serde(default)]
    pub retries: bool,
    /// Whether its sender can retry without any `reply`.
    #[serde(default)]
    pub lossy_replies: bool,
    /// Whether the program takes further requests before it has answered. If so, each has the field `request`.
    #[serde(default)]
    pub concurrent: bool,
    pub number_bits: Option<NumberBits>,
    /// Whether 0 follows the highest number.
    #[serde(default)]
    pub numbers_wrap: bool,
    /// The reasons for which refusing a new packet is only counted, and is no violation.
    pub expected_refusals: Option<Vec<String>>,
}

impl Opened {
    /// The highest packet number that the program supports.
    pub fn max_number(&self) -> u64 {
        let limit = self.number_bits.map_or(NUMBER_LIMIT, |NumberBits(bits)| 1 << bits);
        limit - 1
    }

    /// Whether the protocol can carry the highest number of the declared width.
    pub fn can_reach_wrap(&self) -> bool {
        self.max_number() < NUMBER_LIMIT - 1
    }
}

impl Answer for Opened {
    const EXPECTED: &'static str = r#"{"ready":true}"#;
}

/// The declared width of packet numbers, limited to the [`NUMBER_BITS`] that the protocol can carry.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(try_from = "u32")]
pub struct NumberBits(pub u32);

impl TryFrom<u32> for NumberBits {
    type Error = &'static str;

    fn try_from(bits: u32) -> Result<Self, Self::Error> {
        match bits {
            1..=u64::BITS => Ok(Self(bits.min(NUMBER_BITS))),
            _ => Err("number_bits must be from 1 to 64"),
        }
    }
}

/// The answer to `send`.
#[derive(Debug, PartialEq, Deserialize)]
#[serde(try_from = "NumberedFields")]
pub enum Numbered {
    Number(u64),
    /// The program declines to send the packet.
    Withheld,
}

/// The JSON form of [`Numbered`], before the check that exactly one field is set.
#[derive(Deserialize)]
struct NumberedFields {
    number: Option<Number>,
    #[serde(default)]
    withhold: bool,
}

impl TryFrom<NumberedFields> for Numbered {
    type Error = &'static str;

    fn try_from(fields: NumberedFields) -> Result<Self, Self::Error> {
        match (fields.number, fields.withhold) {
            (Some(number), false) => Ok(Self::Number(number.0)),
            (None, true) => Ok(Self::Withheld),
            (None, false) => Err("missing field `number`"),
            (Some(_), true) => Err("a withheld packet has no number"),
        }
    }
}

impl Answer for Numbered {
    const EXPECTED: &'static str = r#"{"number":N} or {"withhold":true}"#;
}

/// The answer to `packet`.
#[derive(Debug, PartialEq, Deserialize)]
pub struct Decision {
    #[serde(flatten)]
    pub verdict: Verdict,
    /// Any value. It is passed to the sender when it retries the message.
    pub reply: Option<Value>,
}

#[derive(Debug, PartialEq, Deserialize)]
#[serde(tag = "verdict", rename_all = "lowercase")]
pub enum Verdict {
    Accept,
    Refuse { reason: Option<String> },
    // The sender must retry with a new number and this token.
    Challenge { token: Number },
}

impl Answer for Decision {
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

/// The error message for output that answers no request.
pub fn extra_output(output: &[u8]) -> String {
    format!("the program wrote more than one line for a request{}", excerpt(output))
}

/// The start of some output, as a [`quotation`] for an error message.
pub fn excerpt(output: &[u8]) -> String {
    quotation(&start_of(output))
}

fn start_of(output: &[u8]) -> String {
    format!("`{:.80}`", String::from_utf8_lossy(&masked(output)).trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_may_have_unknown_fields_and_windows_line_endings() {
        let verdict = |line: &[u8]| Decision::parse(line).map(|decision| decision.verdict);
        assert_eq!(verdict(b"{\"took\": 3, \"verdict\": \"accept\"}\r"), Ok(Verdict::Accept));
        assert_eq!(verdict(br#"{"verdict":"refuse","reason":null}"#), Ok(Verdict::Refuse { reason: None }));
        assert_eq!(
            Opened::parse(br#"{"ready":true,"v":2}"#),
            Ok(Opened { ready: true, ..Opened::default() })
        );
    }

    #[test]
    fn numbers_stay_within_the_declared_width_and_the_protocol() {
        let max = |bits: i32| {
            let line = format!(r#"{{"ready":true,"number_bits":{bits}}}"#);
            Opened::parse(line.as_bytes()).ok().map(|opened| opened.max_number())
        };
        assert_eq!(max(8), Some(255));
        assert_eq!(max(64), Some(NUMBER_LIMIT - 1));
        for invalid_bits in [0, 65, -1] {
            assert_eq!(max(invalid_bits), None);
        }
    }

    #[test]
    fn other_answers_are_malformed() {
        for line in
            ["", "[1]", "{}", r#"{"number":-1}"#, r#"{"number":1.5}"#, r#"{"number":9007199254740992}"#]
        {
            assert!(Numbered::parse(line.as_bytes()).unwrap_err().starts_with("malformed answer"), "{line}");
        }
        assert!(Numbered::parse(br#"{"number":1,"withhold":true}"#).unwrap_err().contains("has no number"));
        assert!(Decision::parse(br#"{"verdict":"Accept"}"#).unwrap_err().contains("unknown variant"));
    }
}
