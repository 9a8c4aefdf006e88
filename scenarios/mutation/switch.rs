// Compiled into the mutated copy of the engine. `MUTANT=ID` enables one mutant. `MUTANT=survey` enables none, and prints
// the id of each mutant that could have changed the run.

use std::cell::Cell;
use std::sync::LazyLock;
use std::time::Instant;

pub(crate) const SURVEY: u32 = u32::MAX;

pub(crate) static SELECTED: LazyLock<Option<u32>> = LazyLock::new(|| {
    let id = std::env::var("MUTANT").ok()?;
    Some(if id == "survey" { SURVEY } else { u32::from_str_radix(&id, 16).expect("MUTANT is an id") })
});

/// Far more than any table of a scenario has entries.
const MAX_USES_IN_ONE_POLL: u64 = 1_000_000;

thread_local! {
    static USES: Cell<u64> = const { Cell::new(0) };
    static LAST_CHECK: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Confirms an endless loop inside one poll, which the simulator cannot see. madsim advances `Instant` only between polls.
pub(crate) fn count_use() {
    USES.set(USES.get() + 1);
    if USES.get().is_multiple_of(MAX_USES_IN_ONE_POLL) {
        let now = Some(Instant::now());
        assert_ne!(LAST_CHECK.replace(now), now, "the mutant hangs inside one poll");
    }
}

macro_rules! is_selected {
    ($id:expr) => {{
        let is_selected = *crate::switch::SELECTED == Some($id);
        if is_selected {
            crate::switch::count_use();
        }
        is_selected
    }};
}

macro_rules! survey {
    ($id:expr, $differs:expr) => {
        if is_selected!(crate::switch::SURVEY) && $differs {
            static PRINTED: std::sync::Once = std::sync::Once::new();
            PRINTED.call_once(|| eprintln!("reached-mutant {:07x}", $id));
        }
    };
}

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

// The survey must not evaluate the mutated form, because the left operand may guard the right one.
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

macro_rules! keeps_statement {
    ($id:expr) => {{
        survey!($id, true);
        !is_selected!($id)
    }};
}
