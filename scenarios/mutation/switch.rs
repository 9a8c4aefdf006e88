// Compiled into the mutated copy of the engine. `MUTANT=ID` enables one mutant. `MUTANT=survey` enables none, and prints
// the id of each mutant that could have changed the run.

use std::sync::LazyLock;

pub(crate) const SURVEY: u32 = u32::MAX;

pub(crate) static SELECTED: LazyLock<Option<u32>> = LazyLock::new(|| {
    let id = std::env::var("MUTANT").ok()?;
    Some(if id == "survey" { SURVEY } else { u32::from_str_radix(&id, 16).expect("MUTANT is an id") })
});

macro_rules! is_selected {
    ($id:expr) => {
        *crate::switch::SELECTED == Some($id)
    };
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
