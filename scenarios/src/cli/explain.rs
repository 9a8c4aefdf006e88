//! `groundhog explain`: prints every definition of a term.
//!
//! A term can have a definition in several categories. For an injected bug that reproduces a published
//! incident, the published and the simulated metrics are printed too.

use crate::error::Result;
use crate::input::arguments::unknown_name_error;
use crate::input::catalogue::{CATALOGUE, other_exec_scenarios, plans, questions};
use crate::names::incidents::{self, Comparison, Incident};
use crate::names::{self, Term};
use crate::process::print::text::{self, wrapped};
use crate::process::registration::REGISTERED;
use crate::results::exit::print_answer;
use clap::Args;
use groundhog_core::metrics::effects::summary::EFFECT_PREFIX;
use groundhog_core::metrics::stored::{
    GROUP_PREFIX, LINKS_PREFIX, RANGE_PREFIX, REMOVAL_PREFIX, STAGES_PREFIX,
};
use groundhog_core::plan::script;
use groundhog_reports::Exit;
use groundhog_reports::text::table::table;
use std::collections::BTreeMap;

/// The column at which the text after a label starts.
const LABEL_WIDTH: usize = 18;

#[derive(Args)]
pub struct Arguments {
    /// A name from `groundhog list`, or a label, verdict, loss cause, refusal or fault from any output.
    #[arg(required = true)]
    word: Vec<String>,
    /// Print the file of a built-in scenario, plan or sizing question, such as `starter`.
    #[arg(long)]
    file: bool,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let query = arguments.word.join(" ");
    if arguments.file {
        return print_file(&query);
    }
    let terms = names::all_terms();
    let index = Index::new(&terms);
    let mut definitions = index.definitions(&query);
    if definitions.is_empty() {
        // The name of a nightly metric has several words, such as "latency control p99". Explain each.
        let by_word: Vec<_> = query.split(' ').map(|word| index.definitions(word)).collect();
        if by_word.iter().any(Vec::is_empty) {
            return Err(unknown_term_error(&query, &terms).into());
        }
        definitions = by_word.concat();
    }
    let mut sections: Vec<String> = definitions.into_iter().map(describe_term).collect();
    for incident in incidents::all().iter().filter(|incident| incident.bug == query) {
        sections.push(describe_incident(incident)?);
    }
    print_answer(&sections.join("\n"))
}

/// Terms by their normalised names.
struct Index<'t>(BTreeMap<String, Vec<&'t Term>>);

impl<'t> Index<'t> {
    fn new(terms: &'t [Term]) -> Self {
        let mut by_name: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for term in terms {
            by_name.entry(normalised(term.name)).or_default().push(term);
        }
        Self(by_name)
    }

    fn look_up(&self, name: &str) -> Option<&Vec<&'t Term>> {
        spellings(name).iter().find_map(|spelling| self.0.get(&normalised(spelling)))
    }

    fn definitions(&self, query: &str) -> Vec<&'t Term> {
        // The key `deviations.NAME` bounds the tolerated deviation NAME, and shares its definition.
        let name = query.strip_prefix("deviations.").unwrap_or(query);
        // The metric of a kind of fault shares the definitions of that kind and of its column.
        if let Some((kind, column)) = name.strip_prefix(EFFECT_PREFIX).and_then(|name| name.split_once('.')) {
            let parts = self.look_up(kind).zip(self.look_up(column));
            return parts.map_or_else(Vec::new, |(kind, column)| [&kind[..], column].concat());
        }
        let name = if name.starts_with(STAGES_PREFIX) { "time spent" } else { name };
        let name = name.strip_prefix(EFFECT_PREFIX).unwrap_or(name);
        let name = topic_of_figure(name);
        let name = if name.starts_with("remembers.") { "remembers" } else { name };
        // The fields of a script are described with its kinds.
        let is_field = name.split('.').next() == Some(script::SECTION) && self.look_up(name).is_none();
        let name = if is_field { script::SECTION } else { name };
        self.look_up(name).cloned().unwrap_or_default()
    }
}

fn print_file(name: &str) -> Result<Exit> {
    let built_in = CATALOGUE
        .iter()
        .chain(plans())
        .chain(questions())
        .chain(other_exec_scenarios())
        .map(|entry| (entry.name, entry.text));
    let files = Vec::from_iter(built_in);
    match files.iter().find(|(known, _)| *known == name) {
        Some((_, text)) => print_answer(text),
        None => Err(unknown_name_error("scenario", name, files.iter().map(|(known, _)| *known)).into()),
    }
}

/// A word, followed by its possible singular and plural forms.
fn spellings(word: &str) -> Vec<String> {
    let endings = [("", ""), ("s", ""), ("es", ""), ("ies", "y"), ("", "s"), ("", "es")];
    let word = word.to_lowercase();
    endings.iter().filter_map(|(old, new)| Some(format!("{}{new}", word.strip_suffix(old)?))).collect()
}

/// Normalises case and hyphens.
fn normalised(name: &str) -> String {
    name.to_lowercase().replace('-', " ")
}

fn unknown_term_error(query: &str, terms: &[Term]) -> String {
    let error = unknown_name_error("term", query, terms.iter().map(|term| term.name));
    let hint = "for the refusal reasons of a third-party protection, see its source";
    let has_third_party_protection = REGISTERED.get().is_some();
    if has_third_party_protection { format!("{error}; {hint}") } else { error }
}

/// Formats a term's name and category, its definition, and its labelled details.
fn describe_term(Term { category, name, about: definition, details }: &Term) -> String {
    let width = text::width();
    // A space follows the padded label.
    let label_columns = LABEL_WIDTH - 1;
    let detail_lines = details.iter().map(|(label, value)| {
        // Commands are not wrapped, so that they can be pasted.
        let is_command = *label == "shown by";
        let value = if is_command { value.clone() } else { wrapped(value, width, LABEL_WIDTH) };
        format!("{label:<label_columns$} {value}\n")
    });
    let details = detail_lines.collect::<String>();
    let gap = if details.is_empty() { "" } else { "\n" };
    format!("{name}   {category}\n\n{}\n{gap}{details}", wrapped(definition, width, 0))
}

/// Compares a published incident with its simulation.
fn describe_incident(incident: &Incident) -> Result<String> {
    let Incident { source, about, tolerance_percent, .. } = incident;
    let command = incident.command()?;
    let width = text::width();
    let row = |(metric, with_and_without_bug): (&str, [Comparison; 2])| {
        std::iter::once(metric.to_owned())
            .chain(with_and_without_bug.iter().flat_map(Comparison::formatted))
            .collect()
    };
    let rows: Vec<Vec<String>> = incident.compare()?.into_iter().map(row).collect();
    let head =
        ["", "published with bug", "simulated with bug", "published without bug", "simulated without bug"];
    Ok(format!(
        "{}\n\n{}\npublished in      {}\ntolerance         {tolerance_percent} %\nsimulated by      {command}\n",
        wrapped(&format!("Published incident: {about}"), width, 0),
        table(&head, &rows, width),
        wrapped(source, width, LABEL_WIDTH),
    ))
}

/// The term that explains a stored figure, or else its id.
fn topic_of_figure(id: &str) -> &str {
    let topics = [
        (REMOVAL_PREFIX, "experiment"),
        (RANGE_PREFIX, "recovery"),
        (GROUP_PREFIX, "group"),
        (LINKS_PREFIX, "group"),
        ("peak-of-", "peak"),
        ("limit-of-", "limit"),
    ];
    topics.into_iter().find(|(prefix, _)| id.starts_with(prefix)).map_or(id, |(_, topic)| topic)
}
