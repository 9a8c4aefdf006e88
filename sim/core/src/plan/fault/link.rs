//! The kinds of link fault, and the words that describe them.

use crate::words::{count, time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How a link misbehaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[doc(hidden)]
pub enum LinkFault {
    /// Nothing passes.
    Partition,
    /// Frames are lost.
    Loss {
        /// The share of frames, per 1,000.
        #[schemars(extend("default" = 500))]
        per_mille: u16,
    },
    /// Frames are delivered twice.
    Duplicate {
        /// The share of frames, per 1,000.
        #[schemars(extend("default" = 500))]
        per_mille: u16,
    },
    /// Frames take longer, but are held no longer than until the fault ends.
    Delay {
        /// The extra latency, in microseconds.
        #[schemars(extend("default" = 50_000))]
        us: u64,
    },
    /// Bandwidth is limited.
    Bandwidth {
        /// The limit, in bytes per second.
        #[schemars(range(min = 1), extend("default" = 100_000))]
        bytes_per_s: u64,
    },
    /// One channel delivers nothing while this lasts, and then delivers everything that it held.
    StallChannel {
        /// The channel. In the streams protection, the classes control, storage, e2e and application use the channels
        /// 0 to 3, modulo `links.channels`.
        channel: u8,
    },
    /// The receiver's transport accepts the frames of one channel, but holds them while this lasts. The
    /// sender's lane continues until its credit runs out.
    StallReceiver {
        /// The channel. In the streams protection, the classes control, storage, e2e and application use the channels
        /// 0 to 3, modulo `links.channels`.
        channel: u8,
    },
    /// The connection is closed while both ends stay up. When the fault ends, a new connection opens.
    DropConnection,
}

impl LinkFault {
    /// The id under which this kind of fault is counted.
    pub const fn id(self) -> &'static str {
        match self {
            Self::Partition => "partition",
            Self::Loss { .. } => "link-loss",
            Self::Duplicate { .. } => "duplicates",
            Self::Delay { .. } => "delay",
            Self::Bandwidth { .. } => "low-bandwidth",
            Self::StallChannel { .. } => "stalled-channel",
            Self::StallReceiver { .. } => "stalled-receiver",
            Self::DropConnection => "dropped-connection",
        }
    }

    /// The fault's parameter, which follows the id in its label.
    pub(super) fn label_suffix(self) -> String {
        match self {
            Self::Partition | Self::DropConnection => String::new(),
            Self::Loss { per_mille } | Self::Duplicate { per_mille } => format!(" {per_mille}/1000"),
            Self::Delay { us } => format!(" {us} us"),
            Self::Bandwidth { bytes_per_s } => format!(" {bytes_per_s} B/s"),
            Self::StallChannel { channel } | Self::StallReceiver { channel } => format!(" {channel}"),
        }
    }

    /// Describes the fault's effect. `link` is a phrase such as `from node 1 to node 2`.
    pub(super) fn describe(self, link: &str) -> String {
        let share = |per_mille| match per_mille {
            1_000 => format!("every frame {link} is"),
            per_mille => format!("{per_mille} of 1,000 frames {link} are"),
        };
        match self {
            Self::Partition => format!("nothing passes {link}"),
            Self::Loss { per_mille } => format!("{} lost", share(per_mille)),
            Self::Duplicate { per_mille } => format!("{} delivered twice", share(per_mille)),
            Self::Delay { us } => format!("frames {link} take {} longer", time(us)),
            Self::Bandwidth { bytes_per_s } => {
                format!("at most {} bytes a second pass {link}", count(bytes_per_s))
            }
            Self::StallChannel { channel } => format!("channel {channel} {link} delivers nothing"),
            Self::StallReceiver { channel } => {
                format!("the receiver's transport holds what arrives on channel {channel} {link}")
            }
            Self::DropConnection => format!("the connection {link} is torn down"),
        }
    }
}
