//! The results of `--require`, which the HTML report lists first and draws in its charts.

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
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RequirementResult {
    /// The scenario's name.
    pub scenario: String,
    /// The expression, such as `p99<100ms`.
    pub text: String,
    /// The measured value, as a clause.
    pub observed: String,
    /// Whether it was met.
    pub is_met: bool,
    /// Its threshold, if a chart shows its metric.
    pub line: Option<(Charted, f64)>,
}

impl RequirementResult {
    /// Creates a result that no chart shows.
    pub fn new(scenario: &str, text: &str, observed: &str, is_met: bool) -> Self {
        let [scenario, text, observed] = [scenario, text, observed].map(str::to_owned);
        Self { scenario, text, observed, is_met, line: None }
    }
}
