//! Lets a process serve a client that is not part of the simulation.

use super::Process;
use crate::system::pipe::Deadline;
use std::time::Duration;

/// The longest time for which the end of the client goes unnoticed.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

impl Process {
    /// Lets it run until the client `has_ended` and it is asleep again, or for one timeout. Its clocks stand
    /// still, and what it does to its files becomes part of its next turn.
    pub fn serve_outsider(&mut self, mut has_ended: impl FnMut() -> bool) -> Result<(), String> {
        let mut deadline = Deadline::after(self.timeout);
        while !deadline.has_passed() {
            while self.output.process_buffered(&mut self.threads)? {}
            let is_over = !self.output.read_pipes(&mut deadline, POLL_INTERVAL)?
                && has_ended()
                && self.check_exited_or_asleep()?.is_some()
                && !self.output.read_pipes(&mut deadline, Duration::ZERO)?;
            if is_over {
                break;
            }
        }
        Ok(())
    }
}
