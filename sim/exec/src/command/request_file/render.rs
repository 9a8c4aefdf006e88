//! Writes the request for a packet.

use super::RequestFile;
use super::placeholders::{SIGNATURE, fill, sample_packet};
use crate::protocol::Header;
use groundhog_core::program::attacks::forgeries::SignatureDefect;

const JSON: &str = "application/json";
const FORM: &str = "application/x-www-form-urlencoded";

impl RequestFile {
    /// The request for a packet, to a service on this port. It depends on nothing else, so a replay repeats
    /// the bytes, and a retry with a new stamp is signed again.
    pub(crate) fn render(&self, packet: &Header, port: u16) -> String {
        let mut path = fill(&self.request.path, packet);
        let mut body = fill(&self.body.0, packet);
        let mut headers: Vec<(&str, String)> =
            self.headers.iter().map(|(name, value)| (name.0.as_str(), fill(&value.0, packet))).collect();
        let content_type = content_type_of(&body);
        if let Some(signature) = &self.signature {
            let signature = signature.for_packet(packet, &body);
            let in_url = signature.replace('+', "%2B").replace('/', "%2F").replace('=', "%3D");
            path = path.replace(SIGNATURE, &in_url);
            body = body.replace(SIGNATURE, if content_type == Some(FORM) { &in_url } else { &signature });
            if packet.http.signature_defect == Some(SignatureDefect::Absent) {
                headers.retain(|(_, value)| !value.contains(SIGNATURE));
            }
            for (_, value) in &mut headers {
                *value = value.replace(SIGNATURE, &signature);
            }
        }
        if self.repeats_headers(packet.http.attempt) {
            let repeated = headers.iter().filter(|(name, _)| self.repeated_headers.contains(name));
            headers.extend(Vec::from_iter(repeated.cloned()));
        }
        let mut defaults = vec![
            ("Host", format!("127.0.0.1:{port}")),
            ("Connection", "close".to_owned()),
            ("Content-Length", body.len().to_string()),
        ];
        if let Some(content_type) = content_type {
            defaults.push(("Content-Type", content_type.to_owned()));
        }
        defaults.retain(|(name, _)| !headers.iter().any(|(given, _)| given.eq_ignore_ascii_case(name)));
        headers.splice(..0, defaults);
        let lines: Vec<String> = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        format!("{} {path} HTTP/1.1\r\n{}\r\n{body}", self.request.method, lines.concat())
    }

    /// Describes the defect of a body that begins like a JSON object but is none, unless its type is given.
    pub(super) fn json_defect(&self) -> Option<String> {
        let has_type = self.headers.keys().any(|name| name.0.eq_ignore_ascii_case("content-type"));
        let body = fill(&self.body.0, &sample_packet()).replace(SIGNATURE, "0");
        if has_type || !body.trim_start().starts_with('{') {
            return None;
        }
        let error = serde_json::from_str::<serde::de::IgnoredAny>(&body).err()?;
        Some(format!("the body is not JSON ({error}), so it is sent without a Content-Type"))
    }
}

fn content_type_of(body: &str) -> Option<&'static str> {
    let is_name = |name: &str| {
        !name.is_empty()
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"%+-._[]".contains(&byte))
    };
    if serde_json::from_str::<serde::de::IgnoredAny>(body).is_ok() {
        Some(JSON)
    } else if body.split('&').all(|field| field.split_once('=').is_some_and(|(name, _)| is_name(name))) {
        Some(FORM)
    } else {
        None
    }
}
