//! What a run leaves behind. One binary for all of these tests, since each costs seconds to link.

mod compare;
mod folder;
mod samples;
mod schema;
mod sizing;
mod terminal;
mod totals;
