//! Decides how much time passes before a blocked process runs again.
//!
//! Time normally jumps to the process's next deadline. Every turn costs real time, so the shortest jump grows
//! with the length of the wait, and a frequent timer then fires late.

use std::time::Duration;

const SHORTEST_STEP: Duration = Duration::from_millis(1);

/// After a wait for an answer has lasted this long, time stops jumping and the real timeout runs. It exceeds
/// the longest stall of the server.
pub const LONGEST_JUMPING_WAIT: Duration = Duration::from_secs(360);

/// After this long without a request, the jumps of a service can skip several of its deadlines and its server's.
pub const COARSE_AFTER: Duration = Duration::from_secs(256);

/// The shortest jump for a program that has been waiting for `waited`. It stays at a second for some minutes,
/// so that a program that counts seconds keeps time.
pub fn shortest_jump(waited: Duration) -> Duration {
    let limit = Duration::from_secs(1).max(waited / 256);
    (waited / 32).clamp(SHORTEST_STEP, limit)
}

/// The shortest jump for a program that has been starting for `waited`. It grows slowly, because each of a
/// series of short sleeps would otherwise end later than the last, and the start would seem to hang.
pub fn shortest_starting_jump(waited: Duration) -> Duration {
    SHORTEST_STEP.max(waited / 1_024)
}

/// The shortest jump for a server that has had no call for `waited`. It can be coarse, because the timers
/// that are due run before the next call.
pub fn shortest_idle_jump(waited: Duration) -> Duration {
    SHORTEST_STEP.max(waited / 2)
}

/// The shortest jump for a service that has had no request for `waited`, and of which no effect is awaited. After
/// the minutes in which it keeps time, it is as coarse as that of a server.
pub fn shortest_resting_jump(waited: Duration) -> Duration {
    if waited < COARSE_AFTER { shortest_jump(waited) } else { shortest_idle_jump(waited) }
}

/// The shortest jump for a service that has had no request for `waited`, and whose queue may still redeliver a job.
/// Some queues look for such jobs only at every tenth tick of a timer.
pub fn shortest_watching_jump(waited: Duration) -> Duration {
    SHORTEST_STEP.max(waited / 32)
}

/// The shortest jump for a service that has had no request for `waited`, while a sender may retry for days. It
/// starts at a second, because each retry ends the wait.
pub fn shortest_overdue_jump(waited: Duration) -> Duration {
    shortest_idle_jump(waited).max(Duration::from_secs(1))
}

/// The step for a wait whose end is unknown, such as a wait in real time.
pub fn step(waited: Duration) -> Duration {
    SHORTEST_STEP.max(waited / 8)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of turns in which a timer that is always due gets through `length`.
    fn turns(length: Duration, jump: fn(Duration) -> Duration) -> usize {
        let times = std::iter::successors(Some(Duration::ZERO), |waited| Some(*waited + jump(*waited)));
        times.take_while(|waited| *waited < length).count()
    }

    #[test]
    fn a_start_can_take_thousands_of_short_sleeps_and_the_first_thousand_are_exact() {
        assert_eq!(turns(Duration::from_secs(1), shortest_starting_jump), 1_000);
        assert!((5_000..10_000).contains(&turns(LONGEST_JUMPING_WAIT, shortest_starting_jump)));
    }

    #[test]
    fn a_day_of_frequent_timers_takes_few_turns() {
        let day = Duration::from_secs(86_400);
        assert!(turns(day, shortest_jump) < 2_500);
        assert!(turns(day, shortest_idle_jump) < 50);
        assert!(turns(3 * day, shortest_resting_jump) < 550);
        assert_eq!(shortest_jump(Duration::from_secs(250)), Duration::from_secs(1));
    }
}
