//! The engine's answer to one record of a node's log. `groundhog judge` prints it as a line of JSON.

use super::Answering;
use crate::input::logs::{keywords, spellings};
use futures_util::future::ready;
use serde::Serialize;
use serde_json::{Map, Value};

/// The verdicts that agree with an observed `accept`. So does any answer with the detail `"dispatch": true`.
const ACCEPTING: [&str; 8] =
    ["accept", "acknowledged", Answer::DONE, "issued", "recorded", "reserved", "sent", "taken"];

/// A verdict and its details.
#[derive(Clone, Debug, Serialize)]
pub struct Answer {
    /// The record's line in the log, or its number if the log is an array or has indented objects. Absent
    /// from the answers in `also`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u64>,
    /// The engine's decision in kebab case, such as `accept` or `already-received`.
    pub verdict: &'static str,
    /// Further JSON fields, such as `reason`.
    #[serde(flatten)]
    pub details: Map<String, Value>,
    /// Retries and timeouts that became due since the previous record.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<Answer>,
}

impl Answer {
    /// The verdict for a record that needs no decision.
    pub const DONE: &'static str = "done";

    /// The verdict if the node crashed, or the log ended, before the engine answered.
    pub const UNANSWERED: &'static str = "unanswered";

    pub fn new(verdict: &'static str) -> Self {
        Self { line: None, verdict, details: Map::new(), also: Vec::new() }
    }

    pub fn done() -> Self {
        Self::new(Self::DONE)
    }

    pub fn refused(reason: &'static str) -> Self {
        Self::new("refused").with("reason", reason)
    }

    pub fn malformed(cause: &str) -> Self {
        Self::new("malformed").with("error", cause)
    }

    /// Wraps this answer in a future that is ready immediately.
    pub fn into_ready(self) -> Answering {
        Box::pin(ready(self))
    }

    /// Adds a detail.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.details.insert(name.to_owned(), value.into());
        self
    }

    pub fn reason(&self) -> Option<&str> {
        self.details.get("reason")?.as_str()
    }

    pub fn accepts(&self) -> bool {
        let dispatches = self.details.get("dispatch").and_then(Value::as_bool) == Some(true);
        dispatches || ACCEPTING.contains(&self.verdict)
    }

    /// Whether the real node's verdict, `observed`, is this verdict, its reason, or a word for its outcome.
    pub fn agrees_with(&self, observed: &str) -> bool {
        let mut words = std::iter::once(self.verdict).chain(self.reason());
        words.any(|word| keywords::is_same(observed, word))
            || spellings::outcome(observed) == Some(self.accepts())
    }
}
