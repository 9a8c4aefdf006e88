//! Pairs the steady traffic of two protections, each of which has its own name for that class.

use super::Measured;
use crate::steady_row::{only_row, renamed};
use groundhog_core::metrics::STEADY_LATENCY;

/// Gives the only row of `steady-latency` of a run in `before` the name of the only row in `after`.
pub fn align_steady_rows(before: &mut [Measured], after: &[Measured]) {
    let row_of = |side: &Measured| only_row(STEADY_LATENCY, side.figures.iter());
    for older in before.iter_mut().filter(|older| !older.is_baseline()) {
        let newer = after.iter().find(|newer| newer.scenario == older.scenario);
        if let Some((old, new)) = row_of(older).zip(newer.and_then(row_of))
            && only_row("latency", older.figures.iter()).as_ref() == Some(&old)
        {
            older.figures = renamed(std::mem::take(&mut older.figures), &old, &new);
        }
    }
}
