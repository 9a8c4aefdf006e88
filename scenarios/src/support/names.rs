//! Everything that has a name: scenarios, invariants, injected bugs, coverage points, tolerated deviations.

use crate::support::catalogue::{CATALOGUE, Entry, SEEDS, plans, questions, scenario_of};
use crate::support::invocation::{command, subcommands};
use crate::support::registration::BROUGHT;
use crate::support::scenario_file;
use clap::ValueEnum;
use groundhog_engine::bugs::Bug;
use groundhog_reports::count;
use groundhog_sim::invariants::{About, Deviation, InvariantKind, Point};
use groundhog_sim::latency::{LADDER, Percentile};
use groundhog_sim::plan::Notation;
use groundhog_sim::protection::{self, detected_by};
use groundhog_sim::run::Plant;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// A kind of thing that has a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Kind {
    /// What can be run.
    Scenarios,
    /// Sizing questions that `groundhog size` answers.
    Questions,
    /// What is checked.
    Invariants,
    /// What can be made wrong on purpose.
    Bugs,
    /// Recorded behaviours that are no injected bug, and why.
    Behaviours,
    /// What many seeds must reach.
    Coverage,
    /// What is known not to be guaranteed.
    Deviations,
    /// Kinds of fault that swarm switches off or makes heavy.
    Faults,
    /// Keys of scenario files, which `--set` takes as well.
    Keys,
    /// What is planted in runs to examine the examination: for whoever works on Groundhog itself.
    #[value(hide = true)]
    Plants,
}

impl Kind {
    /// Every kind that a user has to do with, in the order of lists.
    pub fn shown() -> Vec<Kind> {
        Self::value_variants().iter().copied().filter(|kind| *kind != Kind::Plants).collect()
    }

    /// The word for one of it.
    pub const fn one(self) -> &'static str {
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

/// One thing that has a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// What it is one of.
    pub sense: &'static str,
    /// Its name.
    pub name: &'static str,
    /// What it is, in a sentence.
    pub about: String,
    /// More that `explain` says, line by line: what, and which.
    pub more: Vec<(&'static str, String)>,
}

/// Words of outputs that no list names: a table for each kind of word. A word may have several senses.
static GLOSSARY: LazyLock<BTreeMap<String, BTreeMap<String, String>>> =
    LazyLock::new(|| toml::from_str(include_str!("glossary.toml")).expect("a test reads it"));

/// One recorded behaviour.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Recorded {
    /// Where it is recorded.
    entry: String,
    /// What happens, in one sentence.
    about: String,
    /// The scenario that shows it, where it is a cost that the design accepts.
    scenario: Option<String>,
    /// The tolerated deviation that it is counted as, where an invariant would be broken without.
    deviation: Option<String>,
    /// Why it is not simulated, or breaks no promise.
    because: Option<String>,
}

/// Behaviours that are recorded and are no injected bugs, in the order of their record: costs that the design accepts, with the scenario
/// that shows them, and what this testbed does not simulate. With the injected bugs these are all that is recorded of a protection,
/// and the non-guarantees of seed 000, each once; no line is left without an answer. Of a protection that somebody brought nothing is.
fn recorded() -> &'static [Recorded] {
    static RECORD: LazyLock<BTreeMap<String, Vec<Recorded>>> =
        LazyLock::new(|| toml::from_str(include_str!("recorded.toml")).expect("a test reads it"));
    BROUGHT.get().map_or_else(|| &*RECORD["recorded"], |_| &[])
}

/// Kinds of word that only Groundhog's own protections print.
const OF_OUR_PROTECTIONS: [&str; 8] = [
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
pub fn everything() -> Vec<Named> {
    let listed = Kind::value_variants().iter().copied().flat_map(all);
    let is_printed = |sense: &str| BROUGHT.get().is_none() || !OF_OUR_PROTECTIONS.contains(&sense);
    let words = GLOSSARY.iter().filter(|(sense, _)| is_printed(sense)).flat_map(|(sense, words)| {
        words.iter().map(|(name, about)| Named { sense, name, about: about.clone(), more: Vec::new() })
    });
    let brought = BROUGHT.get().into_iter().flat_map(|own| &own.protections).map(|protection| {
        let invariants = protection.vocabulary().invariants.iter().map(|one| one.id).collect::<Vec<_>>();
        let about = "A protection that was put into this command. Its source says how it decides.".to_owned();
        let more = vec![("invariants", invariants.join(", "))];
        Named { sense: "replay protection", name: protection.id(), about, more }
    });
    let commands = subcommands().map(|typed| {
        let about = typed.get_about().expect("each says what it does").to_string();
        let more = vec![("its options", command([typed.get_name(), "--help"]))];
        Named { sense: "command", name: typed.get_name(), about, more }
    });
    listed.chain(words).chain(brought).chain(LADDER.iter().map(percentile)).chain(commands).collect()
}

fn percentile(step: &Percentile) -> Named {
    let (mut parts, mut whole) = (step.per_100_000, 100_000);
    while parts % 10 == 0 {
        (parts, whole) = (parts / 10, whole / 10);
    }
    let (parts, whole) = (count(parts.into()), count(whole));
    let about = format!("A time that {parts} of {whole} messages did not exceed.");
    Named { sense: "line of output", name: step.label, about, more: Vec::new() }
}

/// Everything of one kind, in its own order.
pub fn all(kind: Kind) -> Vec<Named> {
    let sense = kind.one();
    let named = |name, about: &str, more| Named { sense, name, about: about.trim().to_owned(), more };
    match kind {
        Kind::Scenarios => {
            let scenario = |entry: &Entry| named(entry.name, entry.about(), scenario_coverage(entry.name));
            CATALOGUE.iter().chain(plans()).map(scenario).collect()
        }
        Kind::Questions => {
            let answered_by = |entry: &Entry| vec![("answered by", command(["size", entry.name]))];
            questions().iter().map(|entry| named(entry.name, entry.about(), answered_by(entry))).collect()
        }
        Kind::Invariants => {
            let invariants = protection::invariants();
            invariants.iter().map(|one| named(one.id, stated(one.states).0, invariant_more(one))).collect()
        }
        Kind::Bugs => {
            protection::bugs().iter().map(|bug| named(bug.id(), bug.summary, detected(*bug))).collect()
        }
        Kind::Behaviours => {
            recorded().iter().map(|one| named(&one.entry, &one.about, behaviour(one))).collect()
        }
        Kind::Coverage => {
            let due = |one: &Point| {
                let (times, scenarios) = (one.per_thousand_seeds, one.scenarios.join(", "));
                let due = format!("{times} times in 1,000 seeds of {scenarios}");
                named(one.id, one.says, vec![("due", due)])
            };
            protection::coverage().iter().map(due).collect()
        }
        Kind::Deviations => {
            let affects = |one: &Deviation| vec![("affects", one.invariants.join(", "))];
            protection::deviations().iter().map(|one| named(one.id, one.means, affects(one))).collect()
        }
        Kind::Faults => {
            let all = protection::all();
            let mut kinds: Vec<Named> = Vec::new();
            // Several protections have the world's kinds, and some of their own by the same name.
            for key in all.iter().flat_map(|protection| protection.vocabulary().keys()) {
                let Some(kind) = key.kind.as_ref() else { continue };
                let told = ("key", key.path.to_owned());
                match kinds.iter_mut().find(|named| named.name == kind.id) {
                    Some(named) if named.more.contains(&told) => {}
                    Some(named) => named.more.insert(0, told),
                    None => {
                        let heavy = format!("{} times as much", kind.heavy);
                        kinds.push(named(kind.id, kind.about, vec![told, ("heavy", heavy)]));
                    }
                }
            }
            kinds
        }
        Kind::Keys => keys(),
        Kind::Plants => {
            let planted = |plant: &Plant| {
                let run = command(["run", "crash-mid-batch", "--plant", plant.id(), "--check"]);
                named(plant.id(), plant.says(), vec![("planted by", run)])
            };
            Plant::ALL.iter().map(planted).collect()
        }
    }
}

/// The keys of every scenario, and of every protection's. Several may have one, and not all may mean the same by it.
fn keys() -> Vec<Named> {
    let sense = Kind::Keys.one();
    let of_head = |(name, about, values): (_, &str, _)| Named {
        sense,
        name,
        about: about.to_owned(),
        more: vec![("values", values)],
    };
    let mut keys: Vec<Named> = scenario_file::head().into_iter().map(of_head).collect();
    for (protection, key) in
        protection::all().iter().flat_map(|one| one.vocabulary().keys().map(|key| (one.id(), key)))
    {
        match keys.iter_mut().find(|named| named.name == key.path) {
            Some(there) if there.about == key.about => there.more[0].1 += &format!(", {protection}"),
            Some(there) => match there.more.iter_mut().find(|(_, text)| text.starts_with(key.about)) {
                Some((_, text)) => text.insert_str(text.len() - 1, &format!(", {protection}")),
                None => there.more.push(("elsewhere", format!("{} ({protection})", key.about))),
            },
            None => {
                let range = match key.notation() {
                    Notation::Words(words) => words.join(" or "),
                    _ => format!("{} to {}", key.format(*key.range.start()), key.format(*key.range.end())),
                };
                let values = format!("{range}, usually {}", key.format(key.default));
                let more = vec![("protection", protection.to_owned()), ("values", values)];
                keys.push(Named { sense, name: key.path, about: key.about.to_owned(), more });
            }
        }
    }
    keys
}

/// Who detects an injected bug, where, and the command that shows it.
fn detected(bug: Bug) -> Vec<(&'static str, String)> {
    let (outcome, mechanism) = detected_by(bug);
    let mut more = vec![("invariant", outcome.to_owned())];
    more.extend(mechanism.map(|invariant| ("and invariant", invariant.to_owned())));
    match scenario_of(bug) {
        Ok(scenario) => {
            let shown = command(["run", scenario, "--bug", bug.id(), "--seeds", &SEEDS.to_string()]);
            more.extend([("scenario", scenario.to_owned()), ("shown by", shown)]);
        }
        Err(why) => more.push(("scenario", why)),
    }
    more.extend((!bug.entry.is_empty()).then(|| ("recorded as", recorded_as(bug.entry))));
    more
}

/// Where something is recorded, and what that is.
fn recorded_as(entry: &str) -> String {
    if BROUGHT.get().is_some() {
        return entry.to_owned();
    }
    let what = if entry.starts_with("B-") {
        "a numbered entry of the record of behaviours that were found in the field"
    } else if entry.starts_with("decision") {
        "of the design of these protections, which this breaks"
    } else {
        "a section of the specification of streams, which is numbered 000"
    };
    format!("{entry} ({what})")
}

fn behaviour(Recorded { entry, scenario, deviation, because, .. }: &Recorded) -> Vec<(&'static str, String)> {
    let counted = deviation.as_ref().map(|id| format!(", counted as tolerated deviation {id}"));
    let shown = scenario.as_ref().map(|name| ("shown by", name.clone() + &counted.unwrap_or_default()));
    let not_shown = because.as_ref().map(|because| ("not shown", because.clone()));
    let recorded = entry.starts_with("B-").then(|| ("recorded as", recorded_as(entry)));
    [shown, not_shown, recorded].into_iter().flatten().collect()
}

/// What an invariant states, and the places that it follows from, which stand in brackets at its end.
fn stated(states: &str) -> (&str, Option<&str>) {
    let bracket = states.trim_end_matches('.').strip_suffix(')').and_then(|text| text.rsplit_once(" ("));
    let refers = |text: &str| ["000", "design section", "decision"].iter().any(|word| text.contains(word));
    bracket.filter(|(_, places)| refers(places)).map_or((states, None), |(text, places)| (text, Some(places)))
}

/// What an invariant reads, and the injected bugs that it is named for.
fn invariant_more(invariant: &About) -> Vec<(&'static str, String)> {
    let reads = match invariant.kind {
        InvariantKind::Outcome => "only what the world observes",
        InvariantKind::Mechanism => "also what engines report",
    };
    let places = stated(invariant.states).1;
    let places = places.map(|places| format!("{places} (000: the specification of streams)"));
    let is_named = |bug: &&Bug| {
        let (outcome, mechanism) = detected_by(**bug);
        outcome == invariant.id || mechanism == Some(invariant.id)
    };
    let bugs: Vec<&str> = protection::bugs().iter().filter(is_named).map(|bug| bug.id()).collect();
    let bugs = (!bugs.is_empty()).then(|| bugs.join(", "));
    let more = [("reads", Some(reads.to_owned())), ("follows from", places), ("detects", bugs)];
    more.into_iter().filter_map(|(what, which)| Some((what, which?))).collect()
}

fn scenario_coverage(scenario: &str) -> Vec<(&'static str, String)> {
    let point = |(id, times)| ("point", format!("{id} ({times} times in 1,000 seeds)"));
    coverage_due(scenario).into_iter().map(point).collect()
}

/// The coverage points that seeds of a scenario must reach, each with how often 1,000 seeds must.
pub fn coverage_due(scenario: &str) -> BTreeMap<String, u64> {
    let coverage = protection::coverage().into_iter();
    let coverage = coverage.filter(|point| point.scenarios.contains(&scenario));
    coverage.map(|point| (point.id.to_owned(), point.per_thousand_seeds)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::scenario_file::Setting;
    use groundhog_sim::plan::{Key, generate};
    use std::collections::BTreeSet;

    #[test]
    fn every_name_is_told_apart_and_says_what_it_is() {
        let names: Vec<Named> = Kind::value_variants().iter().copied().flat_map(all).collect();
        for (place, named) in names.iter().enumerate() {
            assert!(names[..place].iter().all(|other| other.name != named.name), "{} twice", named.name);
            assert!(named.about.len() > 10, "{}", named.name);
        }
    }

    #[test]
    fn every_kind_of_fault_that_a_scenario_can_ask_for_is_explained() {
        let (known, mut drawn) = (everything(), BTreeSet::new());
        for protection in protection::all() {
            let id = protection.id();
            let some =
                |key: &Key| Setting { key: key.path.to_owned(), value: key.range.end().min(&10).to_string() };
            let kinds = protection.vocabulary().keys().filter(|key| key.kind.is_some());
            let head = format!("format = 1\nname = \"all\"\nnodes = 8\nprotection = \"{id}\"\n");
            let scenario =
                scenario_file::read("test", &head, &kinds.map(some).collect::<Vec<_>>()).expect(id);
            for plan in (0..10).map(|seed| generate(&scenario, seed)) {
                drawn.extend(plan.faults.iter().map(|fault| plan.told(fault).kind));
            }
        }
        assert!(drawn.len() > 30, "{drawn:?}");
        drawn.retain(|kind| !known.iter().any(|named| named.name == *kind));
        assert!(drawn.is_empty(), "glossary.toml lacks {drawn:?}");
    }

    #[test]
    fn coverage_are_due_of_the_scenarios_that_they_name() {
        let due = coverage_due("crash-mid-batch");
        assert_eq!(due.get("batch/failed-with-another-gathering"), Some(&50));
        assert_eq!(due.get("death/while-opening"), Some(&1));
        assert_eq!(due.get("clock/stepped-back"), None);
        assert!(coverage_due("mine").is_empty());
    }

    /// What the records are called, and how many entries each has.
    const RECORDS: [(&str, u32); 4] = [("B-R", 47), ("B-G", 33), ("B-I", 53), ("B-N", 22)];

    #[test]
    fn every_recorded_behaviour_is_a_bug_or_has_its_answer_here() {
        let known: Vec<String> = RECORDS
            .iter()
            .flat_map(|(record, entries)| (1..=*entries).map(move |number| format!("{record}{number}")))
            .collect();
        for entry in &known {
            let is_of = |bug: &&Bug| bug.entry.split(", ").any(|of| of == entry);
            let bugs = protection::bugs().iter().filter(is_of).count();
            let here = recorded().iter().filter(|recorded| recorded.entry == *entry).count();
            assert!((bugs > 0) != (here == 1), "{entry}: {bugs} injected bugs, {here} answers");
        }
        let is_known = |entry: &String| known.contains(entry) || entry.starts_with("non-guarantee/");
        assert!(recorded().iter().all(|recorded| is_known(&recorded.entry)), "what else is recorded?");
    }

    #[test]
    fn every_line_of_the_seeds_non_guarantees_is_shown_by_a_scenario() {
        const LINES: [&str; 6] =
            ["order", "gap", "retransmission", "exactly-once", "deleted-store", "reputation"];
        let recorded = recorded()
            .iter()
            .filter_map(|one| Some((one.entry.strip_prefix("non-guarantee/")?, &one.because)));
        let (lines, answers): (Vec<_>, Vec<_>) = recorded.unzip();
        assert_eq!(lines, LINES);
        assert!(answers.iter().all(|because| because.is_none()), "{answers:?}");
    }

    #[test]
    fn what_lies_outside_says_why() {
        for recorded in recorded() {
            let Some(because) = &recorded.because else { continue };
            assert!(because.len() > 40 && because.ends_with('.'), "{}: {because}", recorded.entry);
        }
    }

    #[test]
    fn what_is_shown_is_shown_by_a_scenario_that_exists_and_counted_as_a_deviation_that_exists() {
        for recorded in recorded() {
            assert!(recorded.scenario.is_some() != recorded.because.is_some(), "{}", recorded.entry);
            let is_known = |scenario: &String| CATALOGUE.iter().any(|entry| entry.name == scenario);
            assert!(recorded.scenario.as_ref().is_none_or(is_known), "{}", recorded.entry);
            let is_known = |id: &String| protection::deviations().iter().any(|deviation| deviation.id == id);
            assert!(recorded.deviation.as_ref().is_none_or(is_known), "{}", recorded.entry);
        }
    }
}
