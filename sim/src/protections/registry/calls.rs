//! The inputs and results of `Registry::submit`, as its caller observes them.

use groundhog_engine::registry::{Certificate, Message, Rejection};

pub(super) type Verdict = Result<(), Rejection<()>>;

/// A step of one submission.
pub(super) struct Call {
    /// Identifies the node's registry by whether it releases rejected ids.
    pub releases: bool,
    pub message: Message,
    pub step: Step,
    /// The number of ids in the registry's memory after this step.
    pub stored_ids: usize,
}

pub(super) enum Step {
    /// The registry started the handler (`Ok`) or refused the message.
    Decided(Admission, Verdict),
    /// The submission ended after its handler had started. Both results are `None` if it was cancelled.
    Ended { handler: Option<Verdict>, returned: Option<Verdict> },
}

/// The inputs of a decision. Times are seconds on the node's wall clock.
#[derive(Clone, Copy)]
pub(super) struct Admission {
    pub submitted_s: u64,
    pub decided_s: u64,
    pub authentication: Authentication,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Authentication {
    NotRun,
    Failed,
    Passed(Certificate),
}
