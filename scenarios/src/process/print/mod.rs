//! Output to terminals and CI logs.

pub mod escape;
pub mod github;
pub mod progress;
pub mod text;
