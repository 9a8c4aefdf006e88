//! Gives the extra engine just enough work to exceed each default limit. The reference model checks that
//! each limit is enforced, and not early.
//!
//! Every message arrives on a connection that proves its sender, and its [`Script`] selects what its handler
//! does.

use super::{Binding, Caller, Script};
use groundhog_engine::receipts::Kind;
use std::time::Duration;

/// One more than the 256 sends that can wait for a receipt.
const SENDS: usize = 257;
/// One more than the 1,024 attempts that the seen table holds.
const ATTEMPTS: usize = 1_025;
/// More than the 64 messages that can be deferred.
const DEFERRALS: usize = 80;
/// One more than the burst of 32 introductions.
const INTRODUCTIONS: usize = 33;

/// The time in which the default rate allows one more introduction.
const REFILL: Duration = Duration::from_millis(125);

impl Caller {
    pub(super) async fn flood(&mut self) {
        // Overfill the wait table with sends that are never answered.
        for _ in 0..SENDS {
            let attempt = self.fresh_attempt(Kind::Reply);
            self.send(attempt.peer, attempt.message, None);
        }
        self.wait_until_idle().await;

        // Overfill the seen table, which evicts the first attempt. Then replay the second, which is the
        // oldest that the table still has, and the first, which is new again. The slow handlers all run at
        // once.
        let attempts: Vec<_> = (0..ATTEMPTS).map(|_| self.fresh_attempt(Kind::Ordinary)).collect();
        for &attempt in attempts.iter().chain([&attempts[1], &attempts[0]]) {
            self.deliver_message(attempt, Binding::Proven, Script::Slow);
        }
        self.wait_until_idle().await;

        // Overfill the deferred queue.
        self.deliver_new(DEFERRALS, Kind::Ordinary, Script::DeferAlways);
        self.wait_until_idle().await;

        // Exhaust the burst of introductions. Then offer two more just before the first refill, at that
        // refill, and at the next. Each refill admits only one.
        self.deliver_new(INTRODUCTIONS, Kind::Reply, Script::Succeed);
        let margin = Duration::from_millis(1);
        for pause in [REFILL - margin, margin, REFILL] {
            self.sleep(pause).await;
            self.deliver_new(2, Kind::Opening, Script::Succeed);
        }
        self.wait_until_idle().await;
    }

    /// Delivers `count` new messages whose handlers follow `script`.
    fn deliver_new(&mut self, count: usize, kind: Kind, script: Script) {
        for _ in 0..count {
            let attempt = self.fresh_attempt(kind);
            self.deliver_message(attempt, Binding::Proven, script);
        }
    }
}
