//! The names that `groundhog list` and `groundhog explain` describe.
//!
//! Scenarios, invariants, bugs, keys and the rest are each converted to a [`Term`]: a name, a description and
//! labelled details. [`all`] returns the terms of one topic of `list`. [`all_terms`] adds the glossary, the
//! percentiles and the commands, which only `explain` knows.
//!
//! [`REGISTERED`] is set in a third-party command, which has its own protections instead of the built-in
//! ones. An invariant is declared by an [`About`], and a coverage point by a [`Point`].

use crate::support::catalogue::{CATALOGUE, Entry, SEEDS, plans, questions, scenario_of};
use crate::support::invocation::{command, subcommands};
use crate::support::registration::{REGISTERED, documented_protections};
use crate::support::{behaviours, keys, scenario_file};
use clap::ValueEnum;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{count, counted};
use groundhog_sim::invariants::{About, Deviation, InvariantKind, Point};
use groundhog_sim::latency::{LADDER, Percentile};
use groundhog_sim::protection::{self, detected_by};
use groundhog_sim::run::Nondeterminism;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// A topic of `groundhog list`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Kind {
    /// Built-in scenarios and plans.
    Scenarios,
    /// Sizing questions that `groundhog size` answers.
    Questions,
    /// Properties that every run checks.
    Invariants,
    /// Known bugs that `--bug` injects.
    Bugs,
    /// Accepted costs, and known defects that are not simulated.
    Behaviours,
    /// Rare states that a series of seeds must reach.
    Coverage,
    /// Tolerated exceptions to invariants.
    Deviations,
    /// Kinds of fault that `--swarm` disables or multiplies.
    Faults,
    /// Keys for scenario files and `--set`.
    Keys,
    /// Nondeterminism to inject, to test the determinism check.
    #[value(hide = true)]
    Plants,
}

impl Kind {
    /// The topics that are not hidden, in display order.
    pub fn visible() -> Vec<Kind> {
        Self::value_variants().iter().copied().filter(|kind| *kind != Kind::Plants).collect()
    }

    /// The singular noun for the topic.
    pub const fn singular_noun(self) -> &'static str {
        match self {
            Self::Scenarios => "scenario",
            Self::Questions => "sizing question",
            Self::Invariants => "invariant",
            Self::Bugs => "injected bug",
            Self::Behaviours => "recorded behaviour",
            Self::Coverage => "coverage point",
            Self::Deviations => "tolerated deviation",
            Self::Faults => "kind of fault",
            Self::Keys => "scenario key",
            Self::Plants => "plant",
        }
    }
}

/// A name and its description.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Term {
    /// The category, such as "invariant".
    pub category: &'static str,
    pub name: &'static str,
    /// The description.
    pub about: String,
    /// Further lines for `explain`, as label and text.
    pub details: Vec<(&'static str, String)>,
}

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

/// Everything that `groundhog explain` knows.
pub fn all_terms() -> Vec<Term> {
    let listed = Kind::value_variants().iter().copied().flat_map(all);
    let reported_percentiles = LADDER.iter();
    listed
        .chain(unlisted_invariants())
        .chain(glossary_terms())
        .chain(third_party_protections())
        .chain(reported_percentiles.map(percentile_term))
        .chain(command_terms())
        .collect()
}

fn glossary_terms() -> impl Iterator<Item = Term> {
    let applies = |category: &str| REGISTERED.get().is_none() || !BUILT_IN_CATEGORIES.contains(&category);
    GLOSSARY.iter().filter(move |(category, _)| applies(category)).flat_map(|(category, words)| {
        words.iter().map(|(name, about)| Term { category, name, about: about.clone(), details: Vec::new() })
    })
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
    let listed = protection::invariants();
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

/// Explains a percentile such as `p99` by its fraction without trailing zeros, such as 99 of 100.
fn percentile_term(percentile: &Percentile) -> Term {
    let mut numerator = percentile.per_100_000;
    let mut denominator = 100_000;
    while numerator.is_multiple_of(10) {
        numerator /= 10;
        denominator /= 10;
    }
    let about = format!(
        "The latency that {} of {} messages did not exceed.",
        count(numerator.into()),
        count(denominator)
    );
    Term { category: "line of output", name: percentile.label, about, details: Vec::new() }
}

/// All names of one topic, in declaration order.
pub fn all(kind: Kind) -> Vec<Term> {
    let category = kind.singular_noun();
    let new_term =
        |name, about: &str, details| Term { category, name, about: about.trim().to_owned(), details };
    match kind {
        Kind::Scenarios => {
            let scenario =
                |entry: &Entry| new_term(entry.name, &entry.about(), scenario_coverage(entry.name));
            CATALOGUE.iter().chain(plans()).map(scenario).collect()
        }
        Kind::Questions => {
            let answered_by = |entry: &Entry| vec![("answered by", command(["size", entry.name]))];
            questions().iter().map(|entry| new_term(entry.name, &entry.about(), answered_by(entry))).collect()
        }
        Kind::Invariants => {
            let invariants = protection::invariants();
            let term =
                |invariant: &About| new_term(invariant.id, invariant.states, invariant_details(invariant));
            invariants.iter().map(term).collect()
        }
        Kind::Bugs => {
            protection::bugs().iter().map(|bug| new_term(bug.id(), bug.summary, bug_details(*bug))).collect()
        }
        Kind::Behaviours => behaviours::all()
            .iter()
            .map(|behaviour| new_term(&behaviour.name, &behaviour.about, behaviour.details()))
            .collect(),
        Kind::Coverage => {
            let coverage = protection::coverage();
            coverage.iter().map(|point| new_term(point.id, point.says, coverage_details(point))).collect()
        }
        Kind::Deviations => {
            let affects = |deviation: &Deviation| vec![("affects", deviation.invariants.join(", "))];
            protection::deviations()
                .iter()
                .map(|deviation| new_term(deviation.id, deviation.means, affects(deviation)))
                .collect()
        }
        Kind::Faults => fault_terms(),
        Kind::Keys => key_terms(),
        // A *plant* is a source of nondeterminism that `--plant` injects.
        Kind::Plants => {
            let planted = |plant: &Nondeterminism| {
                let run = command(["run", "crash-mid-batch", "--plant", plant.id(), "--check"]);
                new_term(plant.id(), plant.description(), vec![("planted by", run)])
            };
            Nondeterminism::ALL.iter().map(planted).collect()
        }
    }
}

/// How often a coverage point must be reached, and in which scenarios.
fn coverage_details(point: &Point) -> Vec<(&'static str, String)> {
    let times = counted(point.per_thousand_seeds, "time");
    let mut details = vec![("due", format!("{times} in 1,000 seeds of {}", point.scenarios.join(", ")))];
    if let Some(times) = swarm_target(point.id) {
        details.push(("with --swarm", counted(times, "time")));
    }
    details
}

/// The kinds of fault that `--swarm` varies. Protections can share a kind, with the same key or with
/// different ones, so each term lists all of its keys.
fn fault_terms() -> Vec<Term> {
    let mut terms: Vec<Term> = Vec::new();
    for key in protection::all().iter().flat_map(|protection| protection.vocabulary().keys()) {
        let Some(kind) = key.kind.as_ref() else { continue };
        let key_detail = ("key", key.path.to_owned());
        match terms.iter_mut().find(|term| term.name == kind.id) {
            Some(term) if term.details.contains(&key_detail) => {}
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
        let values = format!("{}, default {}", keys::describe_range(key), key.format(key.default));
        let mut details = vec![("for", protections.join(", ")), ("values", values)];
        // If protections define one path differently, append each further definition to the first.
        match terms.iter_mut().find(|term| term.name == key.path) {
            Some(term) => {
                if term.about != key.about {
                    details.push(("meaning", key.about.to_owned()));
                }
                term.details.extend(details);
            }
            None => terms.push(Term { category, name: key.path, about: key.about.to_owned(), details }),
        }
    }
    terms
}

/// The outcome and mechanism invariants and the scenario that detect an injected bug, and the command that
/// shows it.
fn bug_details(bug: Bug) -> Vec<(&'static str, String)> {
    // An *outcome* invariant reads only what the simulator observes. A *mechanism* invariant also reads the
    // engine's reports.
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
    // `entry` is the manual page that describes the correct behaviour. A third-party command has no manual.
    if !bug.entry.is_empty() && REGISTERED.get().is_none() {
        details.push(("see", bug.entry.to_owned()));
    }
    details
}

/// The events that an invariant reads, and the injected bugs that it must detect.
fn invariant_details(invariant: &About) -> Vec<(&'static str, String)> {
    let reads = match invariant.kind {
        InvariantKind::Outcome => "only events that the simulator observes",
        InvariantKind::Mechanism => "also events that the engine reports",
    };
    let is_detected = |bug: &&Bug| {
        let (outcome, mechanism) = detected_by(**bug);
        outcome == invariant.id || mechanism == Some(invariant.id)
    };
    let bugs: Vec<&str> = protection::bugs().iter().filter(is_detected).map(|bug| bug.id()).collect();
    let mut details = vec![("reads", reads.to_owned())];
    if !bugs.is_empty() {
        details.push(("detects", bugs.join(", ")));
    }
    details
}

fn scenario_coverage(scenario: &str) -> Vec<(&'static str, String)> {
    let point = |(id, times)| ("point", format!("{id} ({} in 1,000 seeds)", counted(times, "time")));
    coverage_due(scenario).into_iter().map(point).collect()
}

/// A scenario's coverage points, each with its minimum count per 1,000 seeds.
pub fn coverage_due(scenario: &str) -> BTreeMap<String, u64> {
    let coverage = protection::coverage().into_iter();
    let coverage = coverage.filter(|point| point.scenarios.contains(&scenario));
    coverage.map(|point| (point.id.to_owned(), point.per_thousand_seeds)).collect()
}

/// A coverage point's minimum count per 1,000 seeds under swarm testing, if it has a separate one.
pub fn swarm_target(point: &str) -> Option<u64> {
    let mut targets = protection::all().iter().flat_map(|protection| protection.swarm_coverage_targets());
    targets.find(|(id, _)| *id == point).map(|(_, target)| *target)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::scenario_file::Setting;
    use groundhog_sim::plan::{Key, generate};
    use std::collections::BTreeSet;

    #[test]
    fn names_are_unique_and_described() {
        let names: Vec<Term> = Kind::value_variants().iter().copied().flat_map(all).collect();
        for (index, term) in names.iter().enumerate() {
            assert!(names[..index].iter().all(|other| other.name != term.name), "{} twice", term.name);
            assert!(term.about.len() > 10, "{}", term.name);
        }
    }

    #[test]
    fn every_kind_of_fault_that_a_scenario_can_ask_for_is_explained() {
        let known = all_terms();
        let mut generated = BTreeSet::new();
        // Enable up to 10 faults of every kind, and collect the kinds that appear in the plans.
        for protection in protection::all() {
            let id = protection.id();
            let enable =
                |key: &Key| Setting { key: key.path.to_owned(), value: key.range.end().min(&10).to_string() };
            let kinds = protection.vocabulary().keys().filter(|key| key.kind.is_some());
            let head = format!("format = 1\nname = \"all\"\nnodes = 8\nprotection = \"{id}\"\n");
            let scenario =
                scenario_file::read("test", &head, &kinds.map(enable).collect::<Vec<_>>()).expect(id);
            for plan in (0..10).map(|seed| generate(&scenario, seed)) {
                generated.extend(plan.faults.iter().map(|fault| plan.describe_fault(fault).kind));
            }
        }
        assert!(generated.len() > 30, "{generated:?}");
        generated.retain(|kind| !known.iter().any(|term| term.name == *kind));
        assert!(generated.is_empty(), "glossary.toml lacks {generated:?}");
    }

    #[test]
    fn coverage_points_apply_to_the_scenarios_that_they_name() {
        // The expected counts are the targets that streams declares for these points. The third point belongs
        // to another scenario, and no point names a scenario called `mine`.
        let due = coverage_due("crash-mid-batch");
        assert_eq!(due.get("batch/failed-with-another-gathering"), Some(&50));
        assert_eq!(due.get("death/while-opening"), Some(&1));
        assert_eq!(due.get("clock/stepped-back"), None);
        assert!(coverage_due("mine").is_empty());
    }
}
