//! Generates just enough work to exceed each default limit.

use super::{Prober, Script};
use groundhog_engine::receipts::Kind;
use std::time::Duration;

const SENDS: usize = 257;
const ATTEMPTS: usize = 1_025;
const DEFERRALS: usize = 80;
const INTRODUCTIONS: usize = 33;

/// The time in which the default rate allows one more introduction.
const REFILL: Duration = Duration::from_millis(125);

impl Prober {
    pub(super) async fn flood(&mut self) {
        for _ in 0..SENDS {
            let attempt = self.fresh_attempt(Kind::Reply);
            self.send(attempt.peer, attempt.message, None);
        }
        self.settle().await;

        // The handlers all run at once. The second attempt is the oldest that the table still has.
        let attempts: Vec<_> = (0..ATTEMPTS).map(|_| self.fresh_attempt(Kind::Ordinary)).collect();
        for &attempt in attempts.iter().chain([&attempts[1], &attempts[0]]) {
            self.deliver(attempt, true, Script::Slow);
        }
        self.settle().await;

        self.deliver_new(DEFERRALS, Kind::Ordinary, Script::DeferAlways);
        self.settle().await;

        self.deliver_new(INTRODUCTIONS, Kind::Reply, Script::Succeed);
        let margin = Duration::from_millis(1);
        for pause in [REFILL - margin, margin, REFILL] {
            self.sleep(pause).await;
            self.deliver_new(2, Kind::Opening, Script::Succeed);
        }
        self.settle().await;
    }

    fn deliver_new(&mut self, count: usize, kind: Kind, script: Script) {
        for _ in 0..count {
            let attempt = self.fresh_attempt(kind);
            self.deliver(attempt, true, script);
        }
    }
}
