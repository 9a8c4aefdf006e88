//! The kinds of disk fault, their descriptions, and the operations that they affect.

use crate::words::nth;
use groundhog_engine::host::disk::DiskRequest;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A kind of disk operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[doc(hidden)]
pub enum DiskOperation {
    Create,
    Open,
    Write,
    Flush,
    Read,
    Length,
    Rename,
    Remove,
    CreateDirectory,
    List,
    FlushDirectory,
    LockDirectory,
    RemoveDirectory,
}

impl DiskOperation {
    /// Its name in plans and event listings.
    pub const fn id(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Open => "open",
            Self::Write => "write",
            Self::Flush => "flush",
            Self::Read => "read",
            Self::Length => "length",
            Self::Rename => "rename",
            Self::Remove => "remove",
            Self::CreateDirectory => "create-directory",
            Self::List => "list",
            Self::FlushDirectory => "flush-directory",
            Self::LockDirectory => "lock-directory",
            Self::RemoveDirectory => "remove-directory",
        }
    }
}

impl From<&DiskRequest> for DiskOperation {
    fn from(request: &DiskRequest) -> Self {
        match request {
            DiskRequest::Create { .. } => Self::Create,
            DiskRequest::OpenWith { options, .. } if options.may_create() || options.truncate => Self::Create,
            DiskRequest::Open { .. } | DiskRequest::OpenWith { .. } => Self::Open,
            DiskRequest::Write { .. } | DiskRequest::Append { .. } | DiskRequest::SetLen { .. } => {
                Self::Write
            }
            DiskRequest::Flush { .. } | DiskRequest::FlushData { .. } => Self::Flush,
            DiskRequest::Read { .. } | DiskRequest::ReadAt { .. } => Self::Read,
            DiskRequest::Length { .. } => Self::Length,
            DiskRequest::Rename { .. } => Self::Rename,
            DiskRequest::Remove { .. } => Self::Remove,
            DiskRequest::CreateDirectory { .. } => Self::CreateDirectory,
            DiskRequest::List { .. } => Self::List,
            DiskRequest::FlushDirectory { .. } => Self::FlushDirectory,
            DiskRequest::LockDirectory { .. } => Self::LockDirectory,
            DiskRequest::RemoveDirectory { .. } => Self::RemoveDirectory,
        }
    }
}

/// How a disk misbehaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[doc(hidden)]
pub enum DiskFault {
    /// Any operation but a flush fails with an input/output error and has no effect.
    Error,
    /// The disk is full. A create, rename or write fails without effect, and a file flush fails as in
    /// `failed-flush`.
    NoSpace,
    /// A file flush fails. Each handle that is open at the time gets the error once. The pages are marked
    /// clean, so their unflushed bytes may be lost even if later flushes succeed. Reads still return the new
    /// bytes.
    FailedFlush,
    /// A directory flush fails. The pending name changes are marked clean, so no later flush writes them.
    FailedDirectoryFlush {
        /// The file system turns read-only until the node restarts.
        #[schemars(extend("default" = false))]
        read_only: bool,
    },
    /// A file flush or directory flush reports success and makes nothing durable. A later truthful one does.
    LyingFlush,
    /// One sector of a write cannot be read once it has left the page cache, until it is written again.
    BadSector,
    /// One bit of a write is flipped on its way to the disk.
    FlippedBit,
    /// One sector of a write goes to the wrong location. Its own location keeps the old bytes, and a sector
    /// of another file is overwritten. Readers see this once the sectors have left the page cache.
    MisdirectedWrite,
    /// The kernel writes back now, at this operation.
    WriteBack,
    /// Operations take longer.
    Slow {
        /// The latency multiplier, at least 2.
        #[schemars(range(min = 2, max = 100_000), extend("default" = 8))]
        factor: u32,
    },
    /// Operations hang until the fault ends, and then succeed or fail.
    Stuck {
        /// Whether the operations fail when the fault ends.
        #[schemars(extend("default" = false))]
        fails: bool,
    },
}

impl DiskFault {
    /// The id under which this kind of fault is counted.
    pub(super) const fn id(self) -> &'static str {
        match self {
            DiskFault::Error => "disk-error",
            DiskFault::NoSpace => "no-space",
            DiskFault::FailedFlush => "failed-flush",
            DiskFault::FailedDirectoryFlush { .. } => "failed-directory-flush",
            DiskFault::LyingFlush => "lying-flush",
            DiskFault::BadSector => "bad-sector",
            DiskFault::FlippedBit => "flipped-bit",
            DiskFault::MisdirectedWrite => "misdirected-write",
            DiskFault::WriteBack => "write-back",
            DiskFault::Slow { .. } => "slow-disk",
            DiskFault::Stuck { .. } => "stuck-disk",
        }
    }

    /// A phrase for the fault's effect, which completes a sentence such as "each write ...".
    pub(super) fn describe_effect(self) -> String {
        let effect = match self {
            DiskFault::Error
            | DiskFault::FailedFlush
            | DiskFault::FailedDirectoryFlush { read_only: false } => "fails",
            DiskFault::FailedDirectoryFlush { read_only: true } => {
                "fails and leaves the file system read-only"
            }
            DiskFault::NoSpace => "finds the disk full",
            DiskFault::LyingFlush => "reports success and makes nothing durable",
            DiskFault::BadSector => "leaves a bad sector",
            DiskFault::FlippedBit => "flips a bit",
            DiskFault::MisdirectedWrite => "puts a sector into another file",
            DiskFault::WriteBack => "makes the operating system write its cache to the disk",
            DiskFault::Slow { factor } => return format!("is {factor} times slower"),
            DiskFault::Stuck { fails: true } => "is stuck, then fails",
            DiskFault::Stuck { fails: false } => "is stuck, then succeeds",
        };
        effect.to_owned()
    }

    /// A phrase for the operations that the fault affects if the plan does not list any.
    pub(super) const fn describe_default_operations(self) -> &'static str {
        match self {
            DiskFault::Error => "operation except flushes",
            DiskFault::NoSpace => "operation that needs space",
            DiskFault::FailedFlush => "flush of a file",
            DiskFault::FailedDirectoryFlush { .. } => "flush of a directory",
            DiskFault::LyingFlush => "flush",
            DiskFault::BadSector | DiskFault::FlippedBit | DiskFault::MisdirectedWrite => "write",
            DiskFault::WriteBack | DiskFault::Slow { .. } | DiskFault::Stuck { .. } => "operation",
        }
    }

    /// Whether it can affect this kind of operation.
    pub const fn strikes(self, operation: DiskOperation) -> bool {
        use DiskOperation as Op;
        match self {
            DiskFault::Error => !matches!(operation, Op::Flush | Op::FlushDirectory),
            DiskFault::NoSpace => {
                matches!(operation, Op::Create | Op::CreateDirectory | Op::Write | Op::Flush | Op::Rename)
            }
            DiskFault::FailedFlush => matches!(operation, Op::Flush),
            DiskFault::FailedDirectoryFlush { .. } => matches!(operation, Op::FlushDirectory),
            DiskFault::LyingFlush => matches!(operation, Op::Flush | Op::FlushDirectory),
            DiskFault::BadSector | DiskFault::FlippedBit | DiskFault::MisdirectedWrite => {
                matches!(operation, Op::Write)
            }
            DiskFault::WriteBack | DiskFault::Slow { .. } | DiskFault::Stuck { .. } => true,
        }
    }
}

/// Describes the affected operations, such as `the 2nd to 4th write`. The fault lets `skip` operations pass
/// and then affects `count` of them, or all if that is 0. `default_phrase` is used if `operations` is empty.
pub(super) fn describe_operations(
    operations: &[DiskOperation],
    default_phrase: &str,
    skip: u64,
    count: u64,
) -> String {
    let kinds: Vec<String> = operations.iter().map(|operation| operation.id().replace('-', " ")).collect();
    let kinds = if kinds.is_empty() { default_phrase.to_owned() } else { kinds.join(" or ") };
    match (skip, count) {
        (0, 0) => format!("each {kinds}"),
        (_, 0) => format!("each {kinds} from the {} on", nth(skip + 1)),
        (_, 1) => format!("the {} {kinds}", nth(skip + 1)),
        _ => format!("the {} to {} {kinds}", nth(skip + 1), nth(skip + count)),
    }
}
