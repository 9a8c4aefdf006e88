//! The kinds of disk fault, their descriptions, and the operations that they affect.

use crate::words::nth;
use groundhog_engine::host::disk::DiskRequest;
use serde::{Deserialize, Serialize};

/// A kind of disk operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "each is the request of the same name")]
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
            DiskRequest::Open { .. } => Self::Open,
            DiskRequest::Write { .. } => Self::Write,
            DiskRequest::Flush { .. } => Self::Flush,
            DiskRequest::Read { .. } => Self::Read,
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum DiskFault {
    /// Any operation but a flush fails with an input/output error and has no effect.
    Error,
    /// The disk is full. A create, rename or write fails without effect, and a file flush fails as in
    /// [`FailedFlush`](Self::FailedFlush).
    NoSpace,
    /// A file flush fails. Each handle that is open at the time gets the error once. The pages are marked
    /// clean, so their unflushed bytes may be lost even if later flushes succeed. Reads still return the new
    /// bytes.
    FailedFlush,
    /// A directory flush fails. The pending name changes are marked clean, so no later flush writes them.
    FailedDirectoryFlush {
        /// The file system turns read-only until the node restarts.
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
        factor: u32,
    },
    /// Operations hang until the fault ends, and then succeed or fail.
    Stuck {
        /// Whether they then fail.
        fails: bool,
    },
}

impl DiskFault {
    /// Returns the fault's id, a phrase for its effect on an operation, and a phrase for the operations that
    /// it affects by default.
    pub(super) fn describe(self) -> (&'static str, String, &'static str) {
        let (kind, effect, strikes) = match self {
            DiskFault::Error => ("disk-error", "fails", "operation except flushes"),
            DiskFault::NoSpace => ("no-space", "finds the disk full", "operation that needs space"),
            DiskFault::FailedFlush => ("failed-flush", "fails", "flush of a file"),
            DiskFault::FailedDirectoryFlush { read_only } => {
                let effect = if read_only { "fails and leaves the file system read-only" } else { "fails" };
                ("failed-directory-flush", effect, "flush of a directory")
            }
            DiskFault::LyingFlush => ("lying-flush", "reports success and makes nothing durable", "flush"),
            DiskFault::BadSector => ("bad-sector", "leaves a bad sector", "write"),
            DiskFault::FlippedBit => ("flipped-bit", "flips a bit", "write"),
            DiskFault::MisdirectedWrite => ("misdirected-write", "puts a sector into another file", "write"),
            DiskFault::WriteBack => {
                ("write-back", "makes the operating system write its cache to the disk", "operation")
            }
            DiskFault::Slow { factor } => {
                return ("slow-disk", format!("is {factor} times slower"), "operation");
            }
            DiskFault::Stuck { fails } => (
                "stuck-disk",
                if fails { "is stuck, then fails" } else { "is stuck, then succeeds" },
                "operation",
            ),
        };
        (kind, effect.to_owned(), strikes)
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

/// Describes the affected operations. `all` is the phrase to use if `operations` is empty.
pub(super) fn describe_operations(operations: &[DiskOperation], all: &str, skip: u64, count: u64) -> String {
    let kinds: Vec<String> = operations.iter().map(|operation| operation.id().replace('-', " ")).collect();
    let kinds = if kinds.is_empty() { all.to_owned() } else { kinds.join(" or ") };
    match (skip, count) {
        (0, 0) => format!("each {kinds}"),
        (_, 0) => format!("each {kinds} from the {} on", nth(skip + 1)),
        (_, 1) => format!("the {} {kinds}", nth(skip + 1)),
        _ => format!("the {} to {} {kinds}", nth(skip + 1), nth(skip + count)),
    }
}
