//! Reads how large the faults and bursts of steady traffic really were, and adds those that fell short to
//! the adjustments.

use super::Totals;
use groundhog_sim::metrics::{FAULT_SIZES, FaultSize};
use groundhog_sim::plan::Adjustment;

impl Totals {
    /// The settings that any of these runs changed or left unused, and the faults that reached their planned
    /// size in none of them.
    pub fn adjustments(&self) -> Vec<Adjustment> {
        let mut adjustments = self.recorded_adjustments();
        for shortfall in self.fault_sizes().iter().filter_map(FaultSize::shortfall) {
            shortfall.merge_into(&mut adjustments);
        }
        adjustments
    }

    /// The largest real sizes in any of these runs. Empty without steady traffic.
    #[doc(hidden)]
    pub fn fault_sizes(&self) -> Vec<FaultSize> {
        self.figures.get(FAULT_SIZES).map_or_else(Vec::new, |total| FaultSize::read(&total.figure.shape))
    }
}
