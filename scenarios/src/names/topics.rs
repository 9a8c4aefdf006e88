//! Builds the terms of each topic of `groundhog list` from the catalogue and from what the protections
//! declare.

use super::coverage::{coverage_details, scenario_coverage};
use super::{Kind, Term};
use crate::input::catalogue::{CATALOGUE, Entry, SEEDS, other_exec_scenarios, plans, questions, scenario_of};
use crate::input::{keys, scenario_file};
use crate::names::behaviours;
use crate::process::invocation::command;
use crate::process::registration::REGISTERED;
use groundhog_core::protections::detected_by;
use groundhog_core::world::nondeterminism::Nondeterminism;
use groundhog_engine::bugs::Bug;
use groundhog_sim::invariants::{About, Deviation, InvariantKind};
use groundhog_sim::protections;

/// All names of one topic, in declaration order.
pub fn all(kind: Kind) -> Vec<Term> {
    let category = kind.singular_noun();
    let new_term =
        |name, about: &str, details| Term { category, name, about: about.trim().to_owned(), details };
    match kind {
        Kind::Scenarios => {
            let scenario =
                |entry: &Entry| new_term(entry.name, &entry.about(), scenario_coverage(entry.name));
            // The built-in plans, such as `group-commit`, are listed after the scenarios.
            CATALOGUE.iter().chain(plans()).chain(other_exec_scenarios()).map(scenario).collect()
        }
        Kind::Questions => {
            let answered_by = |entry: &Entry| vec![("answered by", command(["size", entry.name]))];
            questions().iter().map(|entry| new_term(entry.name, &entry.about(), answered_by(entry))).collect()
        }
        Kind::Invariants => {
            let invariants = groundhog_core::protections::invariants();
            let term =
                |invariant: &About| new_term(invariant.id, invariant.states, invariant_details(invariant));
            invariants.iter().map(term).collect()
        }
        Kind::Bugs => groundhog_core::protections::bugs()
            .iter()
            .map(|bug| new_term(bug.id(), bug.summary, bug_details(*bug)))
            .collect(),
        Kind::Behaviours => behaviours::all()
            .iter()
            .map(|behaviour| new_term(&behaviour.name, &behaviour.about, behaviour.details()))
            .collect(),
        Kind::Coverage => {
            let coverage = groundhog_core::protections::coverage();
            coverage.iter().map(|point| new_term(point.id, point.says, coverage_details(point))).collect()
        }
        Kind::Deviations => groundhog_core::protections::deviations().iter().map(deviation_term).collect(),
        Kind::Faults => fault_terms(),
        Kind::Keys => key_terms(),
        Kind::Plants => {
            let planted = |plant: &Nondeterminism| {
                let run = command(["run", "crash-mid-batch", "--plant", plant.id(), "--check"]);
                new_term(plant.id(), plant.description(), vec![("planted by", run)])
            };
            Nondeterminism::ALL.iter().map(planted).collect()
        }
    }
}

pub(super) fn deviation_term(deviation: &Deviation) -> Term {
    Term {
        category: Kind::Deviations.singular_noun(),
        name: deviation.id,
        about: deviation.means.trim().to_owned(),
        details: vec![("affects", deviation.invariants.join(", "))],
    }
}

/// The kinds of fault that `--swarm` varies. Protections can share a kind, with the same key or with
/// different ones, so each term lists all of its keys.
fn fault_terms() -> Vec<Term> {
    let mut terms: Vec<Term> = Vec::new();
    for key in protections::all().iter().flat_map(|protection| protection.vocabulary().keys()) {
        let Some(kind) = key.kind.as_ref() else { continue };
        let key_detail = ("key", key.path.to_owned());
        match terms.iter_mut().find(|term| term.name == kind.id) {
            Some(term) if term.details.contains(&key_detail) => {}
            // Insert at the front, so that all keys precede the "heavy" line.
            Some(term) => term.details.insert(0, key_detail),
            None => terms.push(Term {
                category: Kind::Faults.singular_noun(),
                name: kind.id,
                about: kind.about.trim().to_owned(),
                details: vec![key_detail, ("heavy", format!("{} times the scenario's amount", kind.heavy))],
            }),
        }
    }
    terms
}

/// The top-level keys and those of every protection. All definitions of one path share an entry.
fn key_terms() -> Vec<Term> {
    let category = Kind::Keys.singular_noun();
    let top_level_term = |(name, about, values): (_, &str, _)| Term {
        category,
        name,
        about: about.to_owned(),
        details: vec![("values", values)],
    };
    let mut terms: Vec<Term> = scenario_file::top_level_keys().into_iter().map(top_level_term).collect();
    for keys::SharedKey { key, protections } in keys::all() {
        let values = format!("{}, default {}", keys::describe_range(key), key.describe_default());
        let mut details = vec![("for", protections.join(", ")), ("values", values)];
        // If protections define one path differently, append each further definition to the first.
        match terms.iter_mut().find(|term| term.name == key.path) {
            Some(term) => {
                if term.about != key.about {
                    details.insert(1, ("meaning", key.about.to_owned()));
                }
                term.details.extend(details);
            }
            None => terms.push(Term { category, name: key.path, about: key.about.to_owned(), details }),
        }
    }
    terms
}

/// Which invariants and which scenario detect an injected bug, and a command that shows the bug.
fn bug_details(bug: Bug) -> Vec<(&'static str, String)> {
    let (outcome, mechanism) = detected_by(bug);
    let mut details = vec![("invariant", outcome.to_owned())];
    if let Some(mechanism) = mechanism {
        details.push(("and invariant", mechanism.to_owned()));
    }
    match scenario_of(bug) {
        Ok(scenario) => {
            let shown = command(["run", scenario, "--bug", bug.id(), "--seeds", &SEEDS.to_string()]);
            details.extend([("scenario", scenario.to_owned()), ("shown by", shown)]);
        }
        Err(error) => details.push(("scenario", error)),
    }
    // A third-party command has no manual.
    if !bug.entry.is_empty() && REGISTERED.get().is_none() {
        details.push(("see", bug.entry.to_owned()));
    }
    details
}

/// The events that an invariant reads, and the injected bugs that it must detect.
pub(super) fn invariant_details(invariant: &About) -> Vec<(&'static str, String)> {
    let reads = match invariant.kind {
        InvariantKind::Outcome => "only events that the simulator observes",
        InvariantKind::Mechanism => "also events that the engine reports",
    };
    let is_detected = |bug: &&Bug| {
        let (outcome, mechanism) = detected_by(**bug);
        outcome == invariant.id || mechanism == Some(invariant.id)
    };
    let bugs: Vec<&str> =
        groundhog_core::protections::bugs().iter().filter(is_detected).map(|bug| bug.id()).collect();
    let mut details = vec![("reads", reads.to_owned())];
    if !bugs.is_empty() {
        details.push(("detects", bugs.join(", ")));
    }
    details
}
