//! What a person sees, apart from what is decided.

pub mod escape;
pub mod github;
pub mod progress;
pub mod text;
