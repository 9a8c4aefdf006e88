//! The resources that can limit a run, and which of them does.

/// Something that can limit the throughput.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    Processor,
    Disk,
    /// Its bandwidth.
    Link,
    /// The limit of streams on the transfers in flight in one lane. It refuses nothing, so messages wait at it.
    LaneWindow,
    /// The speed at which frames travel. It limits the throughput of a full lane.
    Latency,
}

impl Resource {
    pub const ALL: [Self; 5] = [Self::Processor, Self::Disk, Self::Link, Self::LaneWindow, Self::Latency];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Processor => "processor",
            Self::Disk => "disk",
            Self::Link => "link",
            Self::LaneWindow => "lane window",
            Self::Latency => "latency",
        }
    }
}

/// The result of repeating a run with more of each resource in turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bottleneck {
    /// The one that helps most, if any helps.
    pub resource: Option<Resource>,
    /// The deliveries inside the measurement window of each repeat.
    pub completed: Vec<(Resource, u64)>,
    /// The lane window of its repeat. It has a maximum, so it may be less than twice the original.
    pub lane_window: Option<u64>,
}

impl Bottleneck {
    /// What the repeat for a resource has changed.
    pub fn change(&self, resource: Resource) -> String {
        match (resource, self.lane_window) {
            (Resource::Processor | Resource::Disk, _) => format!("twice the {}'s speed", resource.name()),
            (Resource::Link, _) => "twice the bandwidth".to_owned(),
            (Resource::LaneWindow, Some(window)) => format!("a lane window of {window}"),
            (Resource::LaneWindow, None) => "a larger lane window".to_owned(),
            (Resource::Latency, _) => "half the links' latency".to_owned(),
        }
    }
}
