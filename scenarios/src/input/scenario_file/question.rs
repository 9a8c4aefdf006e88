//! The `[question]` section, which supplies options of `groundhog size`, and the top-level `require`. Neither
//! changes a plan.

use super::reader::{Reader, ScenarioError, Setting, Value, ValueError, ValueResult};
use super::values::{integer_in, quantity, string};
use crate::input::axis::Axis;
use crate::requirements::requirement::Requirement;
use groundhog_core::quantity::Unit;

/// The most seeds per trial.
pub const MAX_SEEDS: i64 = 100_000;

/// The most messages that a long run can be asked for. A run holds ten times as many.
const MAX_LONG_RUN: i64 = 1_000_000;

/// The most items of a list. The time to check requirements grows with the square of their number.
const MAX_LIST_ITEMS: usize = 1_000;

/// The coarsest precision, in percent.
pub const MAX_PRECISION: i64 = 100;

pub(super) const KEYS: [&str; 8] = [
    "question.vary",
    "question.require",
    "question.by",
    "question.show",
    "question.seeds",
    "question.confirm_seeds",
    "question.long_run",
    "question.precision",
];

pub const REQUIRE: &str = "require";

/// The requirements in a scenario file.
#[derive(Clone, Debug, Default)]
pub struct FileRequirements {
    pub of_each_seed: Vec<Requirement>,
    /// Only `size` checks these.
    pub of_question: Vec<Requirement>,
    /// Those of a built-in scenario whose settings the user has changed.
    pub waived: Vec<Requirement>,
    /// Those that `--require` adds to the file's.
    pub of_command_line: Vec<Requirement>,
}

impl FileRequirements {
    /// Stops checking the requirements of a built-in scenario, which hold only for its own settings.
    pub fn waive(&mut self) {
        self.waived.append(&mut self.of_each_seed);
    }

    /// Also reports errors in the rest of `[question]`.
    pub(super) fn read(reader: &Reader<'_>) -> Result<Self, ScenarioError> {
        let parse = |text: &str| match Requirement::parse(text)? {
            requirement if requirement.needs_survey() => {
                Err("one seed has no survey; use --require".to_owned())
            }
            mut requirement => {
                requirement.is_of_each_seed = true;
                Ok(requirement)
            }
        };
        let of_each_seed =
            reader.read(REQUIRE, |list| read_list(list, |value| parse_string(value, parse)))?;
        Ok(Self {
            of_each_seed: of_each_seed.unwrap_or_default(),
            waived: Vec::new(),
            of_command_line: Vec::new(),
            of_question: Question::read(reader)?.require,
        })
    }
}

/// A sizing question, from a file or the command line. Every part is optional in either.
#[derive(Clone, Debug, clap::Args)]
pub struct Question {
    /// The load or limit to vary: search a range, or run every value of a list [default: size all limits at once]
    #[arg(long, value_name = "KEY=LO..HI|KEY=a,b,c", value_parser = Axis::parse)]
    // A list, so that `size` can reject a second one with advice.
    pub vary: Vec<Axis>,
    /// A requirement that a trial must meet, such as 'p99<100ms' or 'undelivered{to=2}<=0.1%'; repeatable
    #[arg(long, value_name = "EXPR", value_parser = Requirement::parse)]
    pub require: Vec<Requirement>,
    /// Answer once for each value of another key; repeat it for every combination of several keys
    #[arg(long, value_name = "KEY=a,b,c", value_parser = Axis::parse_list)]
    pub by: Vec<Axis>,
    /// Metrics to report besides the required ones [default: goodput,p50,p99,refused%]
    #[arg(long, value_name = "METRIC,...", value_delimiter = ',')]
    pub show: Vec<String>,
    /// Seeds per trial [default: chosen from the spread between seeds]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=MAX_SEEDS))]
    pub seeds: Option<u32>,
    /// Seeds per confirmation trial; 0 skips the confirmation and the long run [default: at least twice --seeds, and more if they differ]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=MAX_SEEDS))]
    pub confirm_seeds: Option<u32>,
    /// Messages in the long run that proves the answer, up to 1000000; 0 skips it [default: 50000, or 2000 for an external program]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=MAX_LONG_RUN))]
    pub long_run: Option<u32>,
    /// Bisect until the answer is known to this many percent; 0 for the exact value [default: 1, or 10 for traffic.scale without a requirement]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=MAX_PRECISION))]
    pub precision: Option<u8>,
}

impl Question {
    /// Reads the section from the text of a scenario, after applying the `--set` options in `settings`.
    /// `file` names the scenario in errors.
    pub fn of_file(file: &str, text: &str, settings: &[Setting]) -> Result<Self, ScenarioError> {
        let mut reader = Reader::new(file, text, KEYS.to_vec())?;
        reader.apply_settings(settings);
        Self::read(&reader)
    }

    fn read(reader: &Reader<'_>) -> Result<Self, ScenarioError> {
        let [vary, require, by, show, seeds, confirm_seeds, long_run, precision] = KEYS;
        let requirement = |value: &Value<'_>| parse_string(value, Requirement::parse);
        let axis = |value: &Value<'_>| parse_string(value, Axis::parse_list);
        Ok(Self {
            vary: Vec::from_iter(reader.read(vary, |value| parse_string(value, Axis::parse))?),
            require: reader.read(require, |value| read_list(value, requirement))?.unwrap_or_default(),
            by: reader.read(by, |value| read_list(value, axis))?.unwrap_or_default(),
            show: reader.read(show, |value| read_list(value, string))?.unwrap_or_default(),
            seeds: reader.read(seeds, integer_in(1..=MAX_SEEDS))?.map(|seeds| seeds as u32),
            confirm_seeds: reader.read(confirm_seeds, integer_in(0..=MAX_SEEDS))?.map(|seeds| seeds as u32),
            long_run: reader.read(long_run, integer_in(0..=MAX_LONG_RUN))?.map(|messages| messages as u32),
            precision: reader
                .read(precision, quantity(0..=MAX_PRECISION, Unit::PERCENT))?
                .map(|percent| percent as u8),
        })
    }

    /// Takes the parts that are missing here from `defaults`.
    pub fn or(self, defaults: Self) -> Self {
        Self {
            vary: if self.vary.is_empty() { defaults.vary } else { self.vary },
            require: if self.require.is_empty() { defaults.require } else { self.require },
            by: if self.by.is_empty() { defaults.by } else { self.by },
            show: if self.show.is_empty() { defaults.show } else { self.show },
            seeds: self.seeds.or(defaults.seeds),
            confirm_seeds: self.confirm_seeds.or(defaults.confirm_seeds),
            long_run: self.long_run.or(defaults.long_run),
            precision: self.precision.or(defaults.precision),
        }
    }
}

/// Reads a string, and parses it as the command line would.
fn parse_string<T>(value: &Value<'_>, parse: fn(&str) -> Result<T, String>) -> ValueResult<T> {
    parse(&string(value)?).map_err(|message| ValueError { offset: value.span().start, message })
}

/// Reads a list, or a single item as a list of one.
fn read_list<T>(value: &Value<'_>, read_item: impl Fn(&Value<'_>) -> ValueResult<T>) -> ValueResult<Vec<T>> {
    match value.get_ref().as_array() {
        Some(items) if items.len() > MAX_LIST_ITEMS => Err(ValueError {
            offset: value.span().start,
            message: format!("expected at most {MAX_LIST_ITEMS} items, found {}", items.len()),
        }),
        Some(items) => items.iter().map(read_item).collect(),
        None => Ok(vec![read_item(value)?]),
    }
}
