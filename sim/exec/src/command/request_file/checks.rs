//! Rejects keys and placeholders that do not fit together.

use super::placeholders::{BODY, ID, NUMBER, OF_PACKET, PORTS, SIGNATURE, UNSIGNED, UUID, found_in};
use super::signature::Signature;
use super::{Acted, RequestFile};
use std::time::Duration;

/// Simulated time stops jumping in a longer wait for an answer.
const MAX_TIMEOUT: Duration = Duration::from_secs(300);

const MAX_RETRIES_FOR: Duration = Duration::from_secs(30 * 86_400);

impl RequestFile {
    pub(super) fn check(&self) -> Result<(), &'static str> {
        if !self.has_any(&[ID, NUMBER, UUID]) {
            return Err("all requests would be the same; put {id} in the path, a header or the body");
        }
        if matches!(self.acted, Acted::Command(_)) && !self.has_any(&[ID, UUID]) {
            return Err(
                "`acted.command` lists events by their ids; put {id} or {uuid} in the path, a header or the body",
            );
        }
        if self.acknowledged.is_some() && matches!(self.acted, Acted::Status(_)) {
            return Err(
                "`acknowledged` cannot be used with `acted.status`, because a status cannot show that an event \
                 was lost; use `acted.command` or `acted.log`",
            );
        }
        self.check_sender()?;
        self.check_repeated_headers()?;
        if self.is_retried() && !self.expected_refusals.0.is_empty() {
            return Err("with `acknowledged`, every other answer is retried; remove `expected_refusals`");
        }
        self.signature.as_ref().map_or(Ok(()), |signature| self.check_signature(signature))
    }

    fn check_sender(&self) -> Result<(), &'static str> {
        if self.acknowledged.is_none() && (self.timeout.is_some() || self.retries_for.is_some()) {
            Err("`timeout` and `retries_for` describe a sender that waits for a status; add `acknowledged`")
        } else if self.timeout().is_some_and(|timeout| timeout.is_zero() || timeout > MAX_TIMEOUT) {
            Err("`timeout` must be from 1ms to 5m")
        } else if self.retries_for().is_some_and(|period| period > MAX_RETRIES_FOR) {
            Err("`retries_for` must be at most 30d")
        } else {
            Ok(())
        }
    }

    fn check_repeated_headers(&self) -> Result<(), &'static str> {
        for name in self.repeated_headers.iter() {
            if !self.headers.keys().any(|header| header.0.eq_ignore_ascii_case(name)) {
                return Err("each name in `repeated_headers` must be in `headers`");
            }
            if !self.is_retried() {
                return Err(
                    "`repeated_headers` changes retries, so it needs `acknowledged` and a sender that retries",
                );
            }
        }
        Ok(())
    }

    fn check_signature(&self, signature: &Signature) -> Result<(), &'static str> {
        let signed_body = if signature.of.contains(BODY) { self.body.0.as_str() } else { "" };
        let is_signed = |placeholder| signature.of.contains(placeholder) || signed_body.contains(placeholder);
        if is_signed(UNSIGNED) {
            Err("{unsigned} stands for a field that is not signed, but `signature.of` covers it")
        } else if is_signed(SIGNATURE) {
            Err("{signature} cannot be part of the text that `signature.of` signs")
        } else if !self.has_any(&[SIGNATURE]) {
            Err("the signature would not be sent; put {signature} in a header")
        } else {
            Ok(())
        }
    }

    /// Describes each known placeholder that the request would contain as text.
    pub(super) fn unreplaced_in_request(&self) -> Vec<String> {
        let mut problems = Vec::new();
        for (part, template) in self.parts() {
            for placeholder in found_in(template).filter(|placeholder| !self.replaces(placeholder)) {
                let hint = if placeholder == SIGNATURE { " without the key `signature`" } else { "" };
                problems.push(format!("{placeholder} is not replaced in {part}{hint}"));
            }
        }
        problems
    }

    fn replaces(&self, placeholder: &str) -> bool {
        OF_PACKET.contains(&placeholder) || (placeholder == SIGNATURE && self.is_signed())
    }

    /// Describes the first known placeholder that is not replaced in `acted` or `signature`.
    pub(super) fn unreplaced_elsewhere(&self) -> Option<String> {
        let in_acted = match &self.acted {
            Acted::Status(_) => None,
            Acted::Log(pattern) => {
                // A service can log text that it was sent.
                let is_sent_as_text = |found: &str| !self.replaces(found) && self.has_any(&[found]);
                unreplaced("`acted.log`", pattern.literal_parts(), is_sent_as_text)
            }
            Acted::Command(words) => {
                unreplaced("`acted.command`", words.iter().map(String::as_str), |found| {
                    PORTS.contains(&found)
                })
            }
        };
        let of = self.signature.iter().map(|signature| signature.of.as_str());
        in_acted.or(unreplaced("`signature.of`", of, |found| found == BODY || OF_PACKET.contains(&found)))
    }
}

fn unreplaced<'a>(
    key: &str,
    texts: impl IntoIterator<Item = &'a str>,
    is_allowed: impl Fn(&str) -> bool,
) -> Option<String> {
    let placeholder = texts.into_iter().flat_map(found_in).find(|found| !is_allowed(found))?;
    Some(format!("{placeholder} is not replaced in {key}"))
}
