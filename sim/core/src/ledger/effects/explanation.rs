//! Explains a violation by the effects of faults. Reports print the sentences as its `cause`.

/// The subject of a violation, and what faults did to it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explanation {
    /// What the violation is about, such as a record of a node. `None` if the invariant did not name anything.
    pub subject: Option<String>,
    /// One sentence for each effect on the subject, oldest first. Empty if no fault touched it.
    pub effects: Vec<String>,
    /// The sentence of `effects` that is about the node's clocks, if any.
    pub clocks: Option<String>,
}

impl Explanation {
    /// Creates an explanation.
    pub const fn new(subject: String, effects: Vec<String>) -> Self {
        Self { subject: Some(subject), effects, clocks: None }
    }
}
