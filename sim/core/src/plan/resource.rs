//! Gives a plan more of one resource, to find out by experiment what limits it.

use super::{FaultKind, LinkFault, Plan};
use crate::outcome::measurements::Resource;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

/// Halves every field of a model whose name ends in `suffix`.
fn halve<T: Serialize + DeserializeOwned>(model: &mut T, suffix: &str) {
    let mut fields = serde_json::to_value(&*model).expect("a model serializes to JSON");
    for (name, value) in fields.as_object_mut().into_iter().flatten() {
        match value.as_u64() {
            Some(time) if name.ends_with(suffix) => *value = time.div_ceil(2).into(),
            _ if value.is_object() => halve::<Value>(value, suffix),
            _ => {}
        }
    }
    *model = serde_json::from_value(fields).expect("the fields keep their types");
}

impl Plan {
    /// The plan in which all nodes or links have twice as much of a resource, or as much as they can have. `None`
    /// if that changes nothing.
    pub fn with_twice(&self, resource: Resource) -> Option<Self> {
        let mut plan = self.clone();
        match resource {
            // More cores would not help the work of a single task.
            Resource::Processor => {
                halve(&mut plan.profile.costs, "_ns");
                halve(&mut plan.processor_model, "_ns");
                if self.protection.is_external() {
                    plan.config.change(|config: &mut Value| halve(config, "cpu_us"));
                }
            }
            Resource::Disk => {
                halve(&mut plan.profile.disk_latency, "_ns");
                halve(&mut plan.disk_model, "_ns");
            }
            Resource::Link => plan.double_bandwidths(),
            Resource::Latency => plan.links.iter_mut().for_each(|link| halve(link, "_us")),
            Resource::LaneWindow => {}
        }
        self.protection.double(resource, &mut plan);
        (plan != *self).then_some(plan)
    }

    /// The lane window of a plan of streams, unless it has the default.
    pub fn lane_window(&self) -> Option<u64> {
        self.config.read::<Value>().ok()?.pointer("/options/lane_window")?.as_u64()
    }

    fn double_bandwidths(&mut self) {
        for link in &mut self.links {
            link.bandwidth_bytes_per_s = link.bandwidth_bytes_per_s.saturating_mul(2);
        }
        for fault in &mut self.faults {
            if let FaultKind::Link { fault: LinkFault::Bandwidth { bytes_per_s }, .. } = &mut fault.kind {
                *bytes_per_s = bytes_per_s.saturating_mul(2);
            }
        }
    }
}
