// The run-time switch between the engine's original code and its mutants.
//
// `build.py` copies this module into the mutated engine, whose edited lines call the last three macros below.
// `MUTANT=ID` enables the mutant with that hex id. `MUTANT=survey` enables none, and prints the id of each
// mutant that could have changed the run, so that runs which never reach a mutant can be skipped.

use std::cell::Cell;
use std::sync::LazyLock;
use std::time::Instant;

/// The value of `SELECTED` in a survey. Ids have seven hex digits, so none equals it.
pub(crate) const SURVEY: u32 = u32::MAX;

/// The id of the enabled mutant, if any.
pub(crate) static SELECTED: LazyLock<Option<u32>> = LazyLock::new(|| {
    let id = std::env::var("MUTANT").ok()?;
    Some(if id == "survey" { SURVEY } else { u32::from_str_radix(&id, 16).expect("MUTANT is an id") })
});

/// More uses of a mutant in one poll mean an endless loop. No table of a scenario has nearly as many entries.
const MAX_USES_IN_ONE_POLL: u64 = 1_000_000;

thread_local! {
    static USES: Cell<u64> = const { Cell::new(0) };
    static TIME_OF_LAST_CHECK: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Counts one execution of the enabled mutant, and fails the trial if it loops endlessly inside one poll, which the
/// simulator cannot see. madsim advances `Instant` only between polls, so two checks that read the same time
/// are in the same poll.
pub(crate) fn count_use() {
    USES.set(USES.get() + 1);
    if USES.get().is_multiple_of(MAX_USES_IN_ONE_POLL) {
        let now = Some(Instant::now());
        if TIME_OF_LAST_CHECK.replace(now) == now {
            // After a panic, the node would restart and hang again until the trial times out.
            eprintln!("the mutant hangs inside one poll");
            std::process::exit(1);
        }
    }
}

/// Whether `MUTANT` selects `$id`.
macro_rules! is_selected {
    ($id:expr) => {{
        let is_selected = *crate::switch::SELECTED == Some($id);
        if is_selected {
            crate::switch::count_use();
        }
        is_selected
    }};
}

/// In a survey, prints `$id` the first time that `$differs` is true. It counts no use, because the uses of all
/// mutants together can exceed the limit without any endless loop.
macro_rules! survey {
    ($id:expr, $differs:expr) => {
        if *crate::switch::SELECTED == Some(crate::switch::SURVEY) && $differs {
            static PRINTED: std::sync::Once = std::sync::Once::new();
            PRINTED.call_once(|| eprintln!("reached-mutant {:07x}", $id));
        }
    };
}

/// Chooses between two expressions without side effects. A survey reports the mutant only if they differ.
macro_rules! mutate_comparison {
    ($id:expr, $original:expr, $mutated:expr) => {
        if is_selected!($id) {
            $mutated
        } else {
            let original = $original;
            survey!($id, original != $mutated);
            original
        }
    };
}

/// Chooses between two expressions, such as `a && b` and `a || b`. A survey reports the mutant whenever it is
/// reached. It must not evaluate the mutated form, because the left operand may guard the right one.
macro_rules! mutate_connective {
    ($id:expr, $original:expr, $mutated:expr) => {{
        survey!($id, true);
        if is_selected!($id) {
            $mutated
        } else {
            $original
        }
    }};
}

/// Whether to execute a statement that the mutant `$id` drops.
macro_rules! keeps_statement {
    ($id:expr) => {{
        survey!($id, true);
        !is_selected!($id)
    }};
}
