//! The file of `--http`, which describes the request for a packet and how to tell that the service has acted.

mod acted;
mod checks;
mod fields;
mod first_format;
pub(crate) mod placeholders;
mod render;
mod sections;
mod signature;
#[cfg(test)]
mod tests;
mod values;

pub(crate) use acted::Acted;

use crate::protocol::Header;
use fields::{Body, HeaderName, HeaderNames, HeaderValue, Period, Reasons, RequestLine, Statuses};
use first_format::is_request_file_of_0_1_4;
use groundhog_core::program::attacks::respelling::Spelling;
use groundhog_core::sorted::SharedSort;
use placeholders::{FROM, ID, NUMBER, STAMPS, UNSIGNED, UUID, uuid_for, words_around_ids, words_for};
use serde::{Deserialize, Deserializer};
use signature::Signature;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;
use toml::de::DeTable;

/// The refusal reason of a request whose connection the service closes without a response.
pub const NO_RESPONSE: &str = "no-response";

/// No common provider waits longer for a response.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RequestFile {
    request: RequestLine,
    #[serde(default)]
    headers: BTreeMap<HeaderName, HeaderValue>,
    #[serde(default)]
    body: Body,
    signature: Option<Signature>,
    pub(crate) acted: Acted,
    /// The statuses after which a provider stops retrying.
    #[serde(default, deserialize_with = "some_statuses")]
    pub(crate) acknowledged: Option<Vec<u16>>,
    timeout: Option<Period>,
    retries_for: Option<Period>,
    #[serde(default)]
    repeated_headers: HeaderNames,
    #[serde(default)]
    expected_refusals: Reasons,
    #[serde(skip)]
    pub(super) warnings: Vec<String>,
    #[serde(skip)]
    pub(crate) sharing: Sharing,
}

/// Which words of a request recur in other events.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Sharing {
    /// A word depends only on `{number}`, so that several senders use it.
    pub has_keys: bool,
    /// A word depends only on `{from}`, so that several events are about it.
    pub has_objects: bool,
}

fn some_statuses<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<u16>>, D::Error> {
    Statuses::deserialize(deserializer).map(|statuses| Some(statuses.0))
}

impl RequestFile {
    /// Parses `text`. `path` names it in errors and warnings.
    pub(crate) fn read(path: &Path, text: &str) -> Result<Self, String> {
        let in_file = |problem: String| format!("{}: {problem}", path.display());
        let mut file = Self::parse(text).map_err(in_file)?;
        file.warnings = file.warnings.into_iter().map(in_file).collect();
        Ok(file)
    }

    fn parse(text: &str) -> Result<Self, String> {
        let at = |offset: usize, problem: &str| {
            let line = text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1;
            format!("line {line}: {problem}")
        };
        // The whole error would quote its line, which may hold the key of the signature.
        let describe =
            |error: toml::de::Error| at(error.span().map_or(0, |span| span.start), error.message());
        let table = DeTable::parse(text).map_err(describe)?;
        if let Some((offset, problem)) = sections::misplaced_key(text, table.get_ref()) {
            return Err(at(offset, &problem));
        }
        let mut file: Self = toml::from_str(text).map_err(describe)?;
        file.check()?;
        if let Some(problem) = file.unreplaced_elsewhere() {
            return Err(problem);
        }
        for problem in file.unreplaced_in_request() {
            if !is_request_file_of_0_1_4(text) {
                return Err(problem);
            }
            file.warnings.push(format!("{problem}, so it is sent as text"));
        }
        file.warnings.extend(file.json_defect());
        file.warnings.extend(sections::sent_timeout(table.get_ref()));
        file.sharing = file.find_sharing();
        Ok(file)
    }

    /// The name and the template of each part of the request.
    fn parts(&self) -> impl Iterator<Item = (String, &str)> {
        let path = ("the path".to_owned(), self.request.path.as_str());
        let headers =
            self.headers.iter().map(|(name, value)| (format!("the header {}", name.0), value.0.as_str()));
        let body = ("the body".to_owned(), self.body.0.as_str());
        [path].into_iter().chain(headers).chain([body])
    }

    fn has_any(&self, placeholders: &[&str]) -> bool {
        self.parts()
            .any(|(_, template)| placeholders.iter().any(|placeholder| template.contains(placeholder)))
    }

    /// Whether there is more to know about a request than the status of its response.
    pub(crate) const fn has_effects(&self) -> bool {
        !matches!(self.acted, Acted::Status(_))
    }

    /// How long a sender waits for a response. Without `acknowledged`, it waits for ever.
    pub(crate) fn timeout(&self) -> Option<Duration> {
        self.acknowledged.as_ref().map(|_| self.timeout.map_or(DEFAULT_TIMEOUT, |timeout| timeout.0))
    }

    pub(crate) fn retries_for(&self) -> Option<Duration> {
        self.retries_for.map(|period| period.0)
    }

    /// Whether a sender repeats an event that is not acknowledged.
    pub(crate) fn is_retried(&self) -> bool {
        self.acknowledged.is_some() && self.retries_for() != Some(Duration::ZERO)
    }

    /// Whether this attempt has the lines of `repeated_headers` twice. Only every second one does, so that a
    /// service may refuse such a request.
    pub(crate) fn repeats_headers(&self, attempt: u32) -> bool {
        attempt % 2 == 1 && self.repeated_headers.iter().next().is_some()
    }

    /// What different events have in common.
    fn find_sharing(&self) -> Sharing {
        // These values are unlikely to be in the text of a template.
        let words = |from, number| words_for(self.parts().map(|(_, template)| template), from, number);
        let event = words(60_001, 900_001);
        let of_other_sender = words(60_002, 900_001);
        let of_other_number = words(60_001, 900_002);
        let is_only_in = |some: &BTreeSet<String>, other: &BTreeSet<String>| {
            event.intersection(some).any(|word| !other.contains(word))
        };
        Sharing {
            has_keys: is_only_in(&of_other_sender, &of_other_number) && !self.needs_shared_numbers(),
            has_objects: is_only_in(&of_other_number, &of_other_sender),
        }
    }

    /// The part of the request that can be the same for the events of different senders.
    pub(crate) fn shared_key_field(&self) -> Option<String> {
        if !self.sharing.has_keys {
            return None;
        }
        let parts = self.parts().filter(|(_, template)| template.contains(NUMBER));
        parts.min_by_key(|(_, template)| template.contains(FROM)).map(|(name, _)| name)
    }

    pub(crate) const fn is_signed(&self) -> bool {
        self.signature.is_some()
    }

    /// The other valid spellings of its signature, if it has one.
    pub(crate) fn other_spellings(&self) -> &'static [Spelling] {
        self.signature.as_ref().map_or(&[], Signature::other_spellings)
    }

    /// Whether a request shows the clock of its sender.
    pub(crate) fn has_stamp(&self) -> bool {
        self.has_any(&STAMPS)
    }

    pub(crate) fn has_unsigned(&self) -> bool {
        self.has_any(&[UNSIGNED])
    }

    /// The part of the request that an altered replay changes, such as "the header Event-Id".
    pub(crate) fn unsigned_field(&self) -> Option<String> {
        let parts = self.parts().filter(|(_, template)| template.contains(UNSIGNED));
        parts.map(|(name, _)| name).reduce(|names, name| format!("{names} and {name}"))
    }

    /// Whether only `{number}` tells events apart, so that no two senders may use the same number.
    pub(crate) fn needs_shared_numbers(&self) -> bool {
        self.has_any(&[NUMBER]) && !self.has_any(&[ID, UUID, FROM])
    }

    /// The distinct words, in lower case, by which a line of `acted.command` may name this packet's event.
    pub(crate) fn names_of(&self, packet: &Header) -> Vec<String> {
        let uuid = uuid_for(&packet.id);
        let mut names = vec![packet.id.to_lowercase(), uuid.replace('-', ""), uuid];
        for (_, template) in self.parts() {
            names.extend(words_around_ids(template, packet).map(|word| word.to_lowercase()));
        }
        names.order();
        names.dedup();
        names
    }

    /// Advice for a message that was accepted twice, if a cached answer would look the same.
    pub(crate) const fn cached_answer_advice(&self) -> Option<&'static str> {
        match self.acted {
            Acted::Status(_) => Some(
                "a status cannot tell an act from a cached answer; if the service repeats its answers, use \
                 `acted = { log = \"...\" }`",
            ),
            Acted::Log(_) | Acted::Command(_) => None,
        }
    }

    pub(crate) fn expected_refusals(&self) -> Vec<String> {
        self.expected_refusals.0.clone()
    }
}
