//! Integration tests of the reports. They share one binary, because each binary takes seconds to link.

mod compare;
mod folder;
mod samples;
mod schema;
mod sizing;
mod terminal;
mod totals;
