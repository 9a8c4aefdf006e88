//! The state of this process: its arguments, clock and terminal, and the protections that it tests.

pub mod clock;
pub mod external;
pub mod invocation;
pub mod output_file;
pub mod print;
pub mod registration;
pub mod secrets;
