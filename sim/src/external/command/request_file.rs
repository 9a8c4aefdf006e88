//! Reads the file of `--http`, and writes the request for a packet.
//!
//! The values of the placeholders consist of hexadecimal digits and hyphens, so they need no escaping
//! anywhere. All other text, including braces, is sent as it is written.

use crate::external::protocol::Header;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::path::Path;

/// The refusal reason of a request whose connection the service closes without a response.
pub const NO_RESPONSE: &str = "no-response";

const ID: &str = "{id}";
const NUMBER: &str = "{number}";
const UUID: &str = "{uuid}";
const UUID_LENGTH: usize = 36;

/// Groundhog frames the request itself.
const FRAMING_HEADERS: [&str; 3] = ["connection", "content-length", "transfer-encoding"];

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RequestFile {
    request: RequestLine,
    #[serde(default)]
    headers: BTreeMap<HeaderName, HeaderValue>,
    #[serde(default)]
    body: String,
    pub(in crate::external) acted: Acted,
    #[serde(default)]
    expected_refusals: Vec<Reason>,
}

/// What shows that the service has acted.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "ActedFields")]
pub(in crate::external) enum Acted {
    Status(Vec<u16>),
    Log(LogPattern),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "{ status = [200] } or { log = \"charged {id}\" }")]
struct ActedFields {
    status: Option<Vec<u16>>,
    log: Option<String>,
}

impl TryFrom<ActedFields> for Acted {
    type Error = &'static str;

    fn try_from(fields: ActedFields) -> Result<Self, Self::Error> {
        match (fields.status, fields.log) {
            (Some(statuses), None) if !statuses.is_empty() && statuses.iter().copied().all(is_status) => {
                Ok(Self::Status(statuses))
            }
            (Some(_), None) => Err("`status` must list statuses from 200 to 599"),
            (None, Some(text)) => LogPattern::new(&text).map(Self::Log),
            _ => Err("expected either `status` or `log`"),
        }
    }
}

fn is_status(status: u16) -> bool {
    (200..600).contains(&status)
}

/// The text around the id or the UUID in a line that reports an act.
#[derive(Clone, Debug)]
pub(in crate::external) struct LogPattern {
    before: String,
    has_uuid: bool,
    after: String,
}

impl LogPattern {
    fn new(text: &str) -> Result<Self, &'static str> {
        let has_one_id = text.matches(ID).chain(text.matches(UUID)).count() == 1;
        match text.split_once(ID).or(text.split_once(UUID)) {
            Some((before, after)) if has_one_id && !text.contains('\n') => {
                Ok(Self { before: before.to_owned(), has_uuid: text.contains(UUID), after: after.to_owned() })
            }
            _ => Err("`log` must be one line that contains either {id} or {uuid}, once"),
        }
    }

    /// The id by which a line refers to this packet.
    pub fn id_of(&self, packet: &Header) -> String {
        if self.has_uuid { uuid_for(&packet.id) } else { packet.id.clone() }
    }

    /// The ids that `line` has in this pattern. An id is whole, so `1-2` is not found in `1-23`.
    pub fn ids_in<'a>(&'a self, line: &'a str) -> impl Iterator<Item = &'a str> {
        let is_in_word = |character: char| character.is_alphanumeric() || character == '-';
        line.match_indices(&self.before).filter_map(move |(index, before)| {
            let rest = &line[index + before.len()..];
            let length = if self.has_uuid { UUID_LENGTH } else { leading_id_length(rest)? };
            let (id, after) = rest.split_at_checked(length)?;
            let starts_whole = !self.before.is_empty() || !line[..index].ends_with(is_in_word);
            let ends_whole = !self.after.is_empty() || !after.starts_with(is_in_word);
            (starts_whole && ends_whole && after.starts_with(&self.after)).then_some(id)
        })
    }
}

/// The length of the `{id}` at the start of `text`, if there is one.
fn leading_id_length(text: &str) -> Option<usize> {
    let (from, number) = text.split_once('-')?;
    let digits = number.bytes().take_while(u8::is_ascii_digit).count();
    let is_id = !from.is_empty() && from.bytes().all(|byte| byte.is_ascii_digit()) && digits > 0;
    is_id.then_some(from.len() + 1 + digits)
}

/// Declares a string that is checked while it is read, so that an error has the line of the value.
macro_rules! checked_text {
    ($name:ident, $is_valid:expr, $expected:literal) => {
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
        #[serde(try_from = "String")]
        struct $name(String);

        impl TryFrom<String> for $name {
            type Error = &'static str;

            fn try_from(text: String) -> Result<Self, Self::Error> {
                if $is_valid(&text) { Ok(Self(text)) } else { Err($expected) }
            }
        }
    };
}

checked_text!(
    RequestLine,
    is_request_line,
    "expected a method other than HEAD and a percent-encoded path, such as \"POST /webhook\""
);
checked_text!(
    HeaderName,
    is_header_name,
    "expected the name of a header other than Connection, Content-Length and Transfer-Encoding"
);
checked_text!(HeaderValue, is_header_value, "a header must not contain a line break or a control character");
checked_text!(Reason, is_reason, "expected a reason such as \"status-503\" or \"no-response\"");

fn is_token(text: &str) -> bool {
    !text.is_empty()
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte))
}

fn is_request_line(text: &str) -> bool {
    text.split_once(' ').is_some_and(|(method, path)| {
        let is_path = path.starts_with('/') && path.bytes().all(|byte| byte.is_ascii_graphic());
        is_token(method) && method != "HEAD" && is_path
    })
}

fn is_header_name(text: &str) -> bool {
    is_token(text) && !FRAMING_HEADERS.iter().any(|name| text.eq_ignore_ascii_case(name))
}

fn is_header_value(text: &str) -> bool {
    !text.contains(|character: char| character.is_control() && character != '\t')
}

fn is_reason(text: &str) -> bool {
    let status = text.strip_prefix("status-").and_then(|status| status.parse().ok());
    text == NO_RESPONSE || status.is_some_and(is_status)
}

/// A UUID that depends only on `id`. It has the form of version 4, which some services insist on.
fn uuid_for(id: &str) -> String {
    let hex = const_hex::encode(Sha256::digest(id));
    format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[12..15], &hex[15..18], &hex[18..30])
}

impl RequestFile {
    pub(in crate::external) fn read(path: &Path) -> Result<Self, String> {
        let in_file = |problem: String| format!("{}: {problem}", path.display());
        let text = std::fs::read_to_string(path).map_err(|error| in_file(error.to_string()))?;
        Self::parse(&text).map_err(in_file)
    }

    fn parse(text: &str) -> Result<Self, String> {
        let file: Self = toml::from_str(text).map_err(|error| {
            let start = error.span().map_or(0, |span| span.start);
            let line = text.bytes().take(start).filter(|byte| *byte == b'\n').count() + 1;
            format!("line {line}: {}", error.message())
        })?;
        let varies = |part: &String| [ID, NUMBER, UUID].iter().any(|placeholder| part.contains(placeholder));
        if !file.headers.values().map(|value| &value.0).chain([&file.request.0, &file.body]).any(varies) {
            return Err(
                "all requests would be the same; put {id} in the path, a header or the body".to_owned()
            );
        }
        Ok(file)
    }

    /// Advice for a message that was accepted twice, if a cached answer would look the same.
    pub(in crate::external) const fn cached_answer_advice(&self) -> Option<&'static str> {
        match self.acted {
            Acted::Status(_) => Some(
                "a status cannot tell an act from a cached answer; if the service repeats its answers, use \
                 `acted = { log = \"...\" }`",
            ),
            Acted::Log(_) => None,
        }
    }

    pub(in crate::external) fn expected_refusals(&self) -> Vec<String> {
        self.expected_refusals.iter().map(|reason| reason.0.clone()).collect()
    }

    /// The request for a packet, to a service on this port.
    pub(in crate::external) fn render(&self, packet: &Header, port: u16) -> String {
        let uuid = uuid_for(&packet.id);
        let fill = |text: &str| {
            text.replace(ID, &packet.id)
                .replace(UUID, &uuid)
                .replace(NUMBER, &packet.number.to_string())
                .replace("{from}", &packet.from.to_string())
                .replace("{stamp_ms}", &packet.stamp_ms.to_string())
        };
        let body = fill(&self.body);
        let mut headers: Vec<(&str, String)> =
            self.headers.iter().map(|(name, value)| (name.0.as_str(), fill(&value.0))).collect();
        let mut defaults = vec![
            ("Host", format!("127.0.0.1:{port}")),
            ("Connection", "close".to_owned()),
            ("Content-Length", body.len().to_string()),
        ];
        if serde_json::from_str::<serde::de::IgnoredAny>(&body).is_ok() {
            defaults.push(("Content-Type", "application/json".to_owned()));
        }
        defaults.retain(|(name, _)| !headers.iter().any(|(given, _)| given.eq_ignore_ascii_case(name)));
        headers.splice(..0, defaults);
        let lines: Vec<String> = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        format!("{} HTTP/1.1\r\n{}\r\n{body}", fill(&self.request.0), lines.concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(pattern: &str, line: &str) -> Vec<String> {
        LogPattern::new(pattern).unwrap().ids_in(line).map(str::to_owned).collect()
    }

    #[test]
    fn only_a_whole_id_in_its_pattern_matches() {
        assert_eq!(ids("charged {id}", "INFO charged 1-23, not charged twice"), ["1-23"]);
        assert_eq!(ids("evt_{id} done", "evt_1-2 begun, evt_1-3 done"), ["1-3"]);
        assert_eq!(ids("{id}", "2026-01-01 é 11-2 x1-2 1-2x"), ["11-2"]);
    }

    #[test]
    fn a_uuid_has_version_4_and_depends_on_the_id() {
        let uuid = uuid_for("1-17");
        assert_eq!(uuid.split('-').map(str::len).collect::<Vec<_>>(), [8, 4, 4, 4, 12]);
        assert_eq!((&uuid[14..15], &uuid[19..20]), ("4", "8"));
        assert_ne!(uuid, uuid_for("1-18"));
    }

    #[test]
    fn an_error_names_its_line() {
        for (line, problem) in [
            ("headers = { A = \"{id}\\r\\nB: 1\" }", "line break"),
            ("headers = { content-length = \"{id}\" }", "Content-Length"),
            ("expected_refusals = [\"503\"]", "status-503"),
            ("bdy = \"{id}\"", "unknown field"),
        ] {
            let text = format!("request = \"POST /{{id}}\"\n{line}\nacted = {{ status = [200] }}");
            let error = RequestFile::parse(&text).unwrap_err();
            assert!(error.starts_with("line 2: ") && error.contains(problem), "{error}");
        }
    }
}
