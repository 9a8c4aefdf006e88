//! The resources that can limit a run, and which of them does.

use crate::words::interned;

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

/// The nodes or links that an [`Upgrade`] changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    All,
    Group(&'static str),
    /// The links between two groups, which are in alphabetical order.
    Links([&'static str; 2]),
}

/// More of one resource in one part of a network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Upgrade {
    pub resource: Resource,
    pub part: Part,
}

impl From<Resource> for Upgrade {
    fn from(resource: Resource) -> Self {
        Self { resource, part: Part::All }
    }
}

impl Upgrade {
    /// Its name in stored results, such as `disk`, `disk.gateways` or `link.core.gateways`.
    pub fn id(self) -> &'static str {
        let resource = self.resource.name();
        match self.part {
            Part::All => resource,
            Part::Group(group) => interned(&format!("{resource}.{group}")),
            Part::Links([one, other]) => interned(&format!("{resource}.{one}.{other}")),
        }
    }

    pub(crate) fn from_id(id: &'static str) -> Option<Self> {
        let mut words = id.split('.');
        let name = words.next()?;
        let resource = Resource::ALL.into_iter().find(|resource| resource.name() == name)?;
        let part = match (words.next(), words.next()) {
            (Some(one), Some(other)) => Part::Links([one, other]),
            (Some(group), None) => Part::Group(group),
            (None, _) => Part::All,
        };
        Some(Self { resource, part })
    }

    /// What it changes, without an article: `disk`, or `gateways' disks`.
    pub fn subject(self) -> String {
        let resource = self.resource.name();
        match self.part {
            Part::All => resource.to_owned(),
            Part::Group(group) if group.ends_with('s') => format!("{group}' {resource}s"),
            Part::Group(group) => format!("{group}'s {resource}s"),
            Part::Links([one, other]) if one == other => format!("links within {one}"),
            Part::Links([one, other]) => format!("links between {one} and {other}"),
        }
    }
}

/// The result of repeating a run with each upgrade in turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bottleneck {
    /// The one that helps most, if any helps.
    pub best: Option<Upgrade>,
    /// The deliveries inside the measurement window of each repeat.
    pub completed: Vec<(Upgrade, u64)>,
    /// The lane window of its repeat. It has a maximum, so it may be less than twice the original.
    pub lane_window: Option<u64>,
}

impl Bottleneck {
    /// What the repeat with an upgrade has changed.
    pub fn change(&self, upgrade: Upgrade) -> String {
        let subject = upgrade.subject();
        match (upgrade.resource, upgrade.part, self.lane_window) {
            (_, Part::Group(_), _) => format!("twice the speed of the {subject}"),
            (_, Part::Links(_), _) => format!("twice the bandwidth of the {subject}"),
            (Resource::Processor | Resource::Disk, ..) => format!("twice the {subject}'s speed"),
            (Resource::Link, ..) => "twice the bandwidth".to_owned(),
            (Resource::LaneWindow, _, Some(window)) => format!("a lane window of {window}"),
            (Resource::LaneWindow, _, None) => "a larger lane window".to_owned(),
            (Resource::Latency, ..) => "half the links' latency".to_owned(),
        }
    }

    /// Like [`Self::change`], for a sentence that has just named the [subject](Upgrade::subject).
    pub fn change_of_subject(&self, upgrade: Upgrade) -> String {
        match upgrade.part {
            Part::All => self.change(upgrade),
            Part::Group(_) => "twice their speed".to_owned(),
            Part::Links(_) => "twice their bandwidth".to_owned(),
        }
    }
}
