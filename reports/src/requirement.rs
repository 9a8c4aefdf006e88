//! The results of requirements, which every output lists, and the HTML report draws in its charts.

use crate::failure::Exit;
use serde::{Deserialize, Serialize, Serializer};

/// What runs have shown about a requirement, from best to worst. Shards store these names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Standing {
    /// It holds.
    Met,
    /// The last good night would have missed it too.
    Known,
    /// The runs cannot show whether it holds.
    NotJudged,
    /// It does not hold.
    Missed,
    /// The run has no such metric, or not in that unit.
    Invalid,
}

impl Standing {
    /// Its part in the verdict of a command.
    pub const fn exit(self) -> Exit {
        match self {
            Self::Met | Self::Known => Exit::Passed,
            Self::NotJudged => Exit::Incomplete,
            Self::Missed => Exit::Slow,
            Self::Invalid => Exit::Wrong,
        }
    }

    fn serialize_word<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(match self {
            Self::Met => "met",
            Self::Known => "known",
            Self::NotJudged | Self::Invalid => "not-judged",
            Self::Missed => "missed",
        })
    }
}

/// What a chart must show for a requirement to be drawn in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Charted {
    /// A latency, in nanoseconds.
    Latency,
    /// Messages per second.
    MessageRate,
    /// A number of waiting messages.
    Backlog,
}

/// One requirement in one scenario.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct RequirementResult {
    /// The scenario's name.
    pub scenario: String,
    /// The expression, such as `p99<100ms`.
    #[serde(rename = "requirement")]
    pub text: String,
    /// The measured value, as a clause.
    pub observed: String,
    /// Whether it was met.
    #[serde(rename = "result", serialize_with = "Standing::serialize_word")]
    pub standing: Standing,
    /// Its threshold, if a chart shows its metric.
    #[serde(skip)]
    pub line: Option<(Charted, f64)>,
}

impl RequirementResult {
    /// Creates a result that no chart shows.
    pub fn new(scenario: &str, text: &str, observed: &str, standing: Standing) -> Self {
        let [scenario, text, observed] = [scenario, text, observed].map(str::to_owned);
        Self { scenario, text, observed, standing, line: None }
    }
}
