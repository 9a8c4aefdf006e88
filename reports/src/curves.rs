//! The input of the HTML report of a sizing experiment, which simulates several loads and compares each
//! result with the prediction of a formula.

/// The points of a curve, each as the load, the simulated value and the formula's prediction.
pub(crate) type CurvePoints = Vec<(u64, u64, u64)>;

/// The results of a sizing experiment.
#[derive(Clone, Debug)]
pub struct Sizing<'a> {
    /// The question.
    pub title: &'a str,
    /// The answer, in one sentence.
    pub answer: &'a str,
    /// The chart's title.
    pub plotted: &'a str,
    /// The name and the points of each curve.
    pub curves: Vec<(String, CurvePoints)>,
    /// The name and value of an upper limit to draw.
    pub limit: Option<(&'a str, u64)>,
    /// The column headings of the table.
    pub head: Vec<&'static str>,
    /// The rows of the table.
    pub rows: Vec<Vec<String>>,
}
