//! Runs a [`Program`] from an ordinary `#[test]`.
//!
//! Nothing here registers a protection or installs a signal handler, so tests can run in parallel in one
//! process.

mod determinism;
mod error;
mod minimal_case;

pub use error::SimTestError;

use crate::input::scenario_file::{self, Setting};
use crate::runner::failures;
use groundhog_core::program::survey::Survey;
use groundhog_core::quantity::Unit;
use groundhog_core::untested::{Caller, listing};
use groundhog_core::words::{count, counted};
use groundhog_reports::Totals;
use groundhog_reports::sections::adjusted::adjustment_lines;
use groundhog_reports::totals::tested;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Plan, Scenario, generate, generate_swarm};
use groundhog_sim::program::{Program, protected};
use groundhog_sim::protection::Protected;
use groundhog_sim::run::{RunOptions, run};
use std::fmt::Display;
use std::io::Write;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

const SEED_VARIABLE: &str = "GROUNDHOG_SEED";
const DEFAULT_SEEDS: u64 = 20;
const DEFAULT_SHRINK_TIME: Duration = Duration::from_secs(30);

/// Runs a [`Program`] over many seeds inside `cargo test`.
///
/// The default scenario has three nodes, replays, duplicates, reordering, crashes and power failures. If the
/// environment variable `GROUNDHOG_SEED` is set, only that seed runs.
///
/// ```
/// use groundhog_scenarios::SimTest;
/// use groundhog_sim::program::prelude::*;
///
/// /// Remembers packets in memory only.
/// struct Cache;
///
/// impl Program for Cache {
///     const ID: &'static str = "cache";
///
///     fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
///         Box::pin(async move {
///             let mut seen = BTreeSet::new();
///             peer.ready();
///             loop {
///                 match peer.next().await {
///                     Work::Send(message) => peer.send(&message, message.id.to_string().into()),
///                     Work::Packet(packet) if seen.insert(packet.bytes.clone()) => peer.act(packet),
///                     Work::Packet(packet) => peer.refuse(packet, "replay"),
///                 }
///             }
///         })
///     }
/// }
///
/// SimTest::new(Cache).set("crashes.at_time", 0).seeds(10).run();
///
/// let error = SimTest::new(Cache).try_run().unwrap_err();
/// assert_eq!(error.invariant(), Some("program/acted-once"));
/// ```
#[derive(Clone, Debug)]
#[must_use = "a test does nothing until `run` is called"]
pub struct SimTest {
    protection: Protected,
    scenario: String,
    settings: Vec<Setting>,
    bugs: Vec<String>,
    first_seed: u64,
    seeds: u64,
    swarm: bool,
    shrink_time: Duration,
    out: Option<PathBuf>,
}

impl SimTest {
    /// Creates a test that runs `program` on every node.
    pub fn new(program: impl Program) -> Self {
        Self {
            protection: protected(program),
            scenario: include_str!("default.toml").to_owned(),
            settings: Vec::new(),
            bugs: Vec::new(),
            first_seed: 0,
            seeds: DEFAULT_SEEDS,
            swarm: false,
            shrink_time: DEFAULT_SHRINK_TIME,
            out: None,
        }
    }

    /// Replaces the default scenario with the text of a scenario file.
    pub fn scenario(self, toml: impl Into<String>) -> Self {
        Self { scenario: toml.into(), ..self }
    }

    /// Overrides a scenario key, like `--set KEY=VALUE`.
    pub fn set(mut self, key: &str, value: impl Display) -> Self {
        self.settings.push(Setting { key: key.to_owned(), value: value.to_string() });
        self
    }

    /// Sets the number of seeds. The default is 20.
    pub fn seeds(self, seeds: u64) -> Self {
        Self { seeds, ..self }
    }

    /// Sets the first seed. The default is 0.
    pub fn first_seed(self, first_seed: u64) -> Self {
        Self { first_seed, ..self }
    }

    /// Enables one of [`Program::BUGS`].
    pub fn bug(mut self, id: &str) -> Self {
        self.bugs.push(id.to_owned());
        self
    }

    /// Makes each fault kind of the scenario off, light or heavy, depending on the seed.
    pub fn swarm(self) -> Self {
        Self { swarm: true, ..self }
    }

    /// Limits the real time spent shrinking a failure. The default is 30 seconds, and zero disables
    /// shrinking.
    pub fn shrink_time(self, shrink_time: Duration) -> Self {
        Self { shrink_time, ..self }
    }

    /// Saves the plan of a violation in `directory`. By default, no file is written.
    pub fn out(self, directory: impl Into<PathBuf>) -> Self {
        Self { out: Some(directory.into()), ..self }
    }

    /// Runs the seeds in order. If all pass, it prints a summary, and the attacks and faults that never
    /// reached the program.
    ///
    /// # Panics
    /// If [`try_run`](Self::try_run) fails. For a violation, the message has the seed, the minimal case and
    /// its timeline.
    #[track_caller]
    pub fn run(&self) {
        let totals = match self.try_run() {
            Ok(totals) => totals,
            Err(error) => panic!("{error}"),
        };
        println!(
            "{}: {} passed, {} of {} delivered",
            self.protection.id(),
            counted(totals.seeds, "seed"),
            count(totals.dispatched),
            counted(totals.intended, "message"),
        );
        let untested = tested(&totals).untested(Caller::Test);
        print!("{}", listing(&untested, |text, _| text.to_owned()));
    }

    /// Like [`run`](Self::run), but returns the totals of all seeds or the first failure.
    ///
    /// # Errors
    /// If a setting is invalid, an invariant is violated, a run does not finish, or no seed delivers a
    /// message. The first seed and any failing seed are run twice, and it is an error if the two runs differ.
    pub fn try_run(&self) -> Result<Totals, SimTestError> {
        let scenario = self.read_scenario()?;
        let mut totals = Totals::new(&scenario.name);
        let result = self.seed_range()?.try_for_each(|seed| {
            self.run_seed(&self.plan(&scenario, seed), &mut totals).map_err(|error| error.at_seed(seed))
        });
        warn_about_adjustments(&totals);
        result?;
        if totals.exit() == groundhog_reports::Exit::NothingChecked {
            return Err(SimTestError::nothing_delivered(&totals));
        }
        Ok(totals)
    }

    /// Measures for how long and through how many newer packets the program refuses a replay, and whether it does so
    /// after a restart. The survey uses the configuration of the first seed, without its workload and faults.
    ///
    /// # Errors
    /// If a setting is invalid.
    pub fn survey(&self) -> Result<Survey, SimTestError> {
        let base = self.plan(&self.read_scenario()?, *self.seed_range()?.start());
        base.check().map_err(SimTestError::invalid)?;
        Ok(Survey::run(&base, Survey::DEFAULT_BUDGET, &Arc::default()))
    }

    fn read_scenario(&self) -> Result<Scenario, SimTestError> {
        // The test's protection is not registered, so the parser is given it as the only one to choose from.
        let (scenario, requirements) =
            scenario_file::read_among(&[self.protection], "scenario", &self.scenario, &self.settings)
                .map_err(SimTestError::invalid)?;
        if !requirements.of_each_seed.is_empty() {
            return Err(SimTestError::invalid(
                "a test does not check `require`; assert on the totals of `try_run` instead",
            ));
        }
        // Reject unknown bug ids before any seed runs.
        self.protection.vocabulary().bugs(&self.bugs).map_err(SimTestError::invalid)?;
        Ok(scenario)
    }

    /// The seeds to run: the one in `GROUNDHOG_SEED` if that is set, and otherwise the configured range.
    fn seed_range(&self) -> Result<RangeInclusive<u64>, SimTestError> {
        let variable = std::env::var_os(SEED_VARIABLE).unwrap_or_default();
        if !variable.is_empty() {
            let text = variable.to_string_lossy();
            let seed = Unit::Count.parse(&text).ok().and_then(|seed| u64::try_from(seed).ok());
            let invalid =
                || format!("{SEED_VARIABLE}: expected an integer from 0 to {}, found {text:?}", u64::MAX);
            return seed.map(|seed| seed..=seed).ok_or_else(|| SimTestError::invalid(invalid()));
        }
        let seeds_after_first =
            self.seeds.checked_sub(1).ok_or_else(|| SimTestError::invalid("seeds must be at least 1"))?;
        match self.first_seed.checked_add(seeds_after_first) {
            Some(last) => Ok(self.first_seed..=last),
            None => Err(SimTestError::invalid(format_args!("the last seed would exceed {}", u64::MAX))),
        }
    }

    fn plan(&self, scenario: &Scenario, seed: u64) -> Plan {
        let plan = if self.swarm { generate_swarm(scenario, seed) } else { generate(scenario, seed) };
        Plan { bugs: self.bugs.clone(), ..plan }
    }

    /// Runs one plan and adds it to `totals`. A violation is checked for determinism, shrunk and returned as
    /// the error.
    fn run_seed(&self, plan: &Plan, totals: &mut Totals) -> Result<(), SimTestError> {
        let outcome = run(plan, RunOptions::default())?;
        // Nondeterminism is returned as an error below, so the totals never count it.
        totals.add(Totals::of_run(plan, &outcome, false));
        let Outcome { violations, cut, .. } = &outcome;
        if let Some(cut) = cut
            && violations.is_empty()
        {
            return Err(SimTestError::from_failure(failures::cut_failure(cut, totals)));
        }
        let is_first_seed = totals.seeds == 1;
        if is_first_seed || !violations.is_empty() {
            determinism::check(plan, &outcome)?;
        }
        // The vocabulary lists the invariants of the protection, the most severe first.
        let by_severity = &self.protection.vocabulary().invariants;
        let rank = |id| by_severity.iter().position(|about| about.id == id);
        let most_severe = violations.iter().min_by_key(|violation| rank(violation.invariant));
        match most_severe {
            Some(violation) => Err(minimal_case::report(self, plan, violation)?),
            None => Ok(()),
        }
    }
}

/// Warns about settings that the plan generator had to change, because the test then differs from what its
/// author wrote.
fn warn_about_adjustments(totals: &Totals) {
    let mut adjustments = totals.adjustments();
    // The key `faults` marks a crash that found its node already down. That is routine, and is not a
    // changed setting.
    adjustments.retain(|adjustment| adjustment.key != "faults");
    let thread = std::thread::current();
    let test = thread.name().unwrap_or(&totals.scenario);
    for line in adjustment_lines(&adjustments) {
        // The test harness would hide `eprintln!` in a test that passes. A closed stream is no reason to fail
        // one.
        let _ = writeln!(std::io::stderr(), "warning: {test}: {line}");
    }
}
