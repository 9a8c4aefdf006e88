//! The terms that `groundhog explain` knows besides the topics of `groundhog list`.

use super::topics::{self, invariant_details};
use super::{Kind, Term};
use crate::input::entries::{self, SharedKind};
use crate::process::invocation::{command, subcommands};
use crate::process::registration::{REGISTERED, documented_protections};
use crate::words::glossary;
use clap::ValueEnum;
use groundhog_core::latency::{LADDER, Percentile};
use groundhog_core::plan::script;
use groundhog_core::plan::script::Omitted;
use groundhog_core::words::count;
use groundhog_sim::invariants::About;

/// Everything that `groundhog explain` knows.
pub fn all_terms() -> Vec<Term> {
    let listed = Kind::value_variants().iter().copied().flat_map(topics::all);
    let reported_percentiles = LADDER.iter();
    listed
        .chain(unlisted_invariants())
        .chain(unlisted_deviations())
        .chain(glossary_terms())
        .chain(entry_terms())
        .chain(third_party_protections())
        .chain(reported_percentiles.map(percentile_term))
        .chain(command_terms())
        .collect()
}

fn glossary_terms() -> impl Iterator<Item = Term> {
    glossary::categories().flat_map(|(category, words)| {
        words.iter().map(move |(name, about)| Term {
            category,
            name,
            about: about.clone(),
            details: Vec::new(),
        })
    })
}

/// A term for each kind of script entry, and one that lists them.
fn entry_terms() -> Vec<Term> {
    let kinds = entries::all();
    let term = |SharedKind { kind, protections }: &SharedKind| {
        let mut details =
            vec![("for", protections.join(", ")), ("in a plan", entries::describe_plan_form(kind))];
        for field in &kind.fields {
            let label = if field.omitted == Omitted::Required { "" } else { "default: " };
            let text =
                format!("{} [{label}{}]", entries::describe_meaning(field), entries::describe_default(field));
            details.push((field.name.as_str(), text.trim_start().to_owned()));
        }
        Term { category: "script entry", name: &kind.name, about: kind.about.clone(), details }
    };
    let list = |group: &[SharedKind]| {
        let names = Vec::from_iter(group.iter().map(|shared| shared.kind.name.as_str()));
        [("for", group[0].protections.join(", ")), (script::KIND_FIELD, names.join(", "))]
    };
    let overview = Term {
        category: "section of a scenario file",
        name: script::SECTION,
        about: "Each [[script]] is one action or fault at given nodes and a given time. A setting such as script.0.at_us \
                changes a field of the first entry. Explain a kind to see its fields.".to_owned(),
        details: kinds.chunk_by(|shared, next| shared.protections == next.protections).flat_map(list).collect(),
    };
    kinds.iter().map(term).chain([overview]).collect()
}

fn third_party_protections() -> impl Iterator<Item = Term> {
    REGISTERED.get().into_iter().flat_map(|registered| &registered.protections).map(|protection| {
        let ids: Vec<_> = protection.vocabulary().invariants.iter().map(|invariant| invariant.id).collect();
        let about = "A third-party protection that is registered with this command.".to_owned();
        let details = vec![("invariants", ids.join(", "))];
        Term { category: "replay protection", name: protection.id(), about, details }
    })
}

fn command_terms() -> impl Iterator<Item = Term> {
    subcommands().map(|subcommand| {
        let about = subcommand.get_about().expect("every command has a description").to_string();
        let details = vec![("options", command([subcommand.get_name(), "--help"]))];
        Term { category: "command", name: subcommand.get_name(), about, details }
    })
}

/// The documented invariants that no registered protection has. These are the invariants of `exec`, unless
/// this invocation has an external program.
fn unlisted_invariants() -> Vec<Term> {
    let listed = groundhog_core::protections::invariants();
    let documented =
        documented_protections().iter().flat_map(|protection| protection.vocabulary().all_invariants());
    let new_term = |about: About| Term {
        category: Kind::Invariants.singular_noun(),
        name: about.id,
        about: about.states.to_owned(),
        details: invariant_details(&about),
    };
    documented.filter(|about| !listed.contains(about)).map(new_term).collect()
}

/// Like [`unlisted_invariants`].
fn unlisted_deviations() -> Vec<Term> {
    let listed =
        Vec::from_iter(groundhog_core::protections::deviations().iter().map(|deviation| deviation.id));
    let documented =
        documented_protections().iter().flat_map(|protection| &protection.vocabulary().deviations);
    documented.filter(|deviation| !listed.contains(&deviation.id)).map(topics::deviation_term).collect()
}

/// Explains a percentile such as `p99` by its fraction without trailing zeros, such as 99 of 100.
fn percentile_term(percentile: &Percentile) -> Term {
    let mut numerator = percentile.per_100_000;
    let mut denominator = 100_000;
    while numerator.is_multiple_of(10) {
        numerator /= 10;
        denominator /= 10;
    }
    let about = format!(
        "The latency that {} of {} messages did not exceed. A requirement counts undelivered messages as infinitely late.",
        count(numerator.into()),
        count(denominator)
    );
    Term { category: "line of output", name: percentile.label, about, details: Vec::new() }
}
