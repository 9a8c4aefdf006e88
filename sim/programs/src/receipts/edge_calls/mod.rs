//! Starts the calls that `probes` and `probe_floods` ask for.
//!
//! The reference model checks the random and the fixed calls. Those rarely meet the exact limits of the backlog
//! and of invitations, so `backlog` and `introduction` run cases that bring their own expected results.

mod backlog;
mod introduction;

use super::faults::Faults;
use super::random_calls::ENGINE;
use crate::calls::arguments::ARG;
use crate::calls::call::Verb::{Receive, Repeat, Send};
use crate::calls::extra;
use crate::calls::extra::FixedCalls;
use groundhog_core::program::Peer;

/// The engine's actual result in one scripted case, and the result that the case expects.
/// `receipts/matches-model` reports a violation if they differ.
pub(super) struct CheckedCase {
    pub case: &'static str,
    pub actual: &'static str,
    pub expected: &'static str,
}

/// Overfills the wait table until its sends time out. Then come receipts that are almost right, and resends. The
/// window is short, so that even the shortest minimal case has time for them.
const SENDS: FixedCalls = FixedCalls {
    settings: &[("waits", 3), ("attempts", 1), ("ordinary_window_ms", 5)],
    calls: &[
        (0, Send, "", &[(ARG.more, 3), (ARG.delay_ms, 6)]),
        (10, Send, "", &[(ARG.later_attempts, 1)]),
        (11, Send, "", &[(ARG.at_window_end, 1)]),
        (12, Send, "", &[(ARG.at_window_end, 2)]),
        (20, Send, "", &[(ARG.resends, 1)]),
        (21, Send, "", &[(ARG.resends, 2)]),
    ],
};

/// Exceeds each default limit by the least amount. All work ends within the 100 s after each part.
const FLOOD: FixedCalls = FixedCalls {
    settings: &[("handlers", 0), ("max_backlog", 4_096)],
    calls: &[
        // The wait table, with sends whose receipts come too late.
        (0, Send, "", &[(ARG.more, 256), (ARG.reply, 1), (ARG.delay_ms, 90_000)]),
        // The seen table evicts only its oldest attempt.
        (100_000, Receive, "oldest", &[]),
        (100_001, Receive, "second", &[(ARG.sequence, 1)]),
        (100_002, Receive, "", &[(ARG.sequence, 2), (ARG.more, 1_022), (ARG.handler_ms, 15_000)]),
        (100_003, Repeat, "second", &[]),
        (100_004, Repeat, "oldest", &[]),
        // The deferred queue, and the time for which it holds a message.
        (200_000, Receive, "", &[(ARG.account, 1), (ARG.more, 64), (ARG.deferrals, 127)]),
        // The burst of introductions. Two more come just before the first refill, at that refill, and at the next.
        (300_000, Receive, "", &[(ARG.reply, 1), (ARG.more, 32)]),
        (300_124, Receive, "", &[(ARG.opening, 1), (ARG.more, 1)]),
        (300_125, Receive, "", &[(ARG.opening, 1), (ARG.more, 1)]),
        (300_250, Receive, "", &[(ARG.opening, 1), (ARG.more, 1)]),
    ],
};

pub(super) async fn run(peer: Peer, faults: Faults) {
    let fixed: &[_] = if faults.probe_floods == 1 { &[&SENDS, &FLOOD] } else { &[&SENDS] };
    extra::start(&peer, &ENGINE, fixed, faults.probes);
    introduction::check_replies(&peer);
    introduction::check_invitation_limit(&peer);
    backlog::check_limit(&peer).await;
}
