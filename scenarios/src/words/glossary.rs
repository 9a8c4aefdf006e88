//! Reads `glossary.toml`.

use crate::process::registration::REGISTERED;
use groundhog_core::metrics::journey::Failure;
use groundhog_core::outcome::account::FailureKind;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// Definitions by category and term. A term may be in several categories.
static GLOSSARY: LazyLock<BTreeMap<String, BTreeMap<String, String>>> =
    LazyLock::new(|| toml::from_str(include_str!("glossary.toml")).expect("a test reads it"));

/// Glossary categories that apply only to the built-in protections.
const BUILT_IN_CATEGORIES: [&str; 8] = [
    "replay protection",
    "reason of a guard",
    "event of a registry",
    "column of a table",
    "limit",
    "mail",
    "refusal",
    "verdict",
];

/// The categories that apply to this command's protections, each with its definitions.
pub fn categories() -> impl Iterator<Item = (&'static str, &'static BTreeMap<String, String>)> {
    let applies = |category: &str| REGISTERED.get().is_none() || !BUILT_IN_CATEGORIES.contains(&category);
    GLOSSARY
        .iter()
        .map(|(category, words)| (category.as_str(), words))
        .filter(move |(category, _)| applies(category))
}

/// What the reason of a failure means in a protection. The refusals of a third party have no definitions.
pub fn meaning_of_failure(protection: &str, failure: &Failure) -> Option<&'static str> {
    let categories: &[&str] = match protection {
        _ if failure.kind != FailureKind::Refused => &["cause of loss", "mail", "refusal"],
        "streams" => &["verdict", "refusal", "mail", "cause of loss"],
        "guard" => &["reason of a guard", "metric"],
        "registry" | "receipts" => &["answer of judge", "refusal", "metric"],
        _ => &[],
    };
    categories.iter().find_map(|category| GLOSSARY[*category].get(failure.reason)).map(String::as_str)
}

/// Whether the reason of a failed message is one that the world gives, and not a protection.
pub fn is_cause_of_loss(reason: &str) -> bool {
    GLOSSARY["cause of loss"].contains_key(reason)
}
