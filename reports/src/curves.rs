//! The results of a sizing experiment that is compared with a formula.

/// Points of a curve: load, simulated, by the formula.
pub type CurvePoints = Vec<(u64, u64, u64)>;

/// What a question about sizes was answered with.
#[derive(Clone, Debug)]
pub struct Sizing<'a> {
    /// The question.
    pub title: &'a str,
    /// The answer, in one sentence.
    pub answer: &'a str,
    /// What the plot shows over what.
    pub plotted: &'a str,
    /// The name and the points of each curve.
    pub curves: Vec<(String, CurvePoints)>,
    /// What is never passed.
    pub limit: Option<(&'a str, u64)>,
    /// The head of the table.
    pub head: Vec<&'static str>,
    /// Its rows.
    pub rows: Vec<Vec<String>>,
}
