//! The definitions of the words in the output, and suggestions for misspelt names.

pub mod glossary;
pub mod spelling;
