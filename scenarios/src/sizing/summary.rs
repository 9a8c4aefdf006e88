//! The JSON summary of the searches of `size`, as docs/summary.schema.json describes it.

use super::answer::Answer;
use super::output::Results;
use super::trials::{SearchTrials, Trial};
use crate::process::invocation::current_command_line;
use crate::results::exit::with_verdict;
use crate::sizing::search::Phase;
use serde_json::{Map, Value, json};

/// The whole summary, with the verdict.
pub fn to_json(results: &Results<'_>) -> Value {
    let experiment = results.experiment;
    let searches: Vec<Value> =
        results.searches.iter().map(|(search, answer)| search_json(results, search, answer)).collect();
    // The answer is repeated at the top level if there is only one search. Indexing null gives null.
    let single_search = if let [search] = &searches[..] { search } else { &Value::Null };
    let units = results.columns.iter().map(|column| (column.label.clone(), json!(column.unit)));
    let body = json!({
        "question": experiment.name,
        "answer": results.answer(),
        "vary": experiment.varied.path(),
        "by": results.by_keys(),
        "requirements": Vec::from_iter(experiment.requirements.iter().map(|requirement| &requirement.text)),
        "units": Map::from_iter(units),
        "last_good": single_search["last_good"],
        "first_bad": single_search["first_bad"],
        "searches": searches,
        "repeat": current_command_line(),
    });
    with_verdict("size", body, &results.failures)
}

fn search_json(results: &Results<'_>, search: &SearchTrials, answer: &Answer) -> Value {
    let varied = results.experiment.varied;
    let (long_runs, trials): (Vec<&Trial>, _) =
        search.trials.iter().partition(|trial| trial.phase == Phase::Long);
    let to_json =
        |trials: Vec<&Trial>| Vec::from_iter(trials.into_iter().map(|trial| trial_json(results, trial)));
    json!({
        "by": search.by_values(),
        "status": answer.status,
        "answer": answer.sentence,
        "last_good": answer.boundary.map(|boundary| varied.number(boundary.good)),
        "first_bad": answer.boundary.map(|boundary| varied.number(boundary.bad)),
        "clearly_bad": answer.clearly_bad.map(|value| varied.number(value)),
        "so_far": answer.so_far.map(|so_far| json!({
            "safe": so_far.safe.map(|value| varied.number(value)),
            "passed": varied.number(so_far.bracket.good),
            "not_passed": varied.number(so_far.bracket.bad),
        })),
        "assumes": answer.assumptions,
        "binding_limit": answer.binding_limit,
        "model": answer.model,
        "notes": answer.notes,
        "warnings": answer.warnings,
        "proved": answer.proof,
        "trials": to_json(trials),
        "long_runs": to_json(long_runs),
    })
}

fn trial_json(results: &Results<'_>, trial: &Trial) -> Value {
    let metrics = results.columns.iter().map(|column| {
        let value = match trial.reported(column) {
            // JSON has no infinity, and null already means that nothing was measured.
            Some(value) if value.is_infinite() => json!("infinite"),
            value => json!(value),
        };
        (column.label.clone(), value)
    });
    json!({
        "value": results.experiment.varied.number(trial.value),
        "phase": trial.phase,
        "seeds": trial.seeds,
        "messages": trial.metrics.messages.round() as u64,
        "ended_early": trial.metrics.has_ended_early,
        "lower_bounds": results.lower_bounds(trial),
        "passed": trial.passed(),
        "verdict": trial.verdict(),
        "metrics": Map::from_iter(metrics),
        "repeat": trial.repeat,
    })
}
