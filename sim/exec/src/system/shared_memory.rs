//! Files in `/dev/shm` and System V objects. They outlive a killed process, so Groundhog removes them at
//! every crash. A confined boot has its own, which the kernel removes.

use super::confinement::SHARED_MEMORY;
use groundhog_core::sorted::SortedSet;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

/// One kind of System V object.
struct SystemVKind {
    creating_call: &'static str,
    /// The file in `/proc/sysvipc` that lists the objects.
    table: &'static str,
    /// The option that makes `ipcrm` remove one.
    ipcrm_option: &'static str,
}

const SYSTEM_V: [SystemVKind; 3] = [
    SystemVKind { creating_call: "shmget", table: "shm", ipcrm_option: "-m" },
    SystemVKind { creating_call: "semget", table: "sem", ipcrm_option: "-s" },
    SystemVKind { creating_call: "msgget", table: "msg", ipcrm_option: "-q" },
];

/// A file or System V object that a program under test may have created.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SharedObject {
    /// The path of an entry of `/dev/shm`. It has no character that a shell would interpret.
    File(String),
    /// The argument that makes `ipcrm` remove it.
    SystemV(String),
}

impl SharedObject {
    /// The entry of `/dev/shm` that is or contains `path`. Unusual names are rejected, because the watchdog
    /// process, which cleans up if Groundhog is killed, passes them through a shell.
    pub fn containing(path: &Path) -> Option<Self> {
        let name = path.strip_prefix(SHARED_MEMORY).ok()?.iter().next()?.to_str()?;
        let is_plain =
            name.chars().all(|character| character.is_ascii_alphanumeric() || "._-".contains(character));
        (is_plain && name != "..").then(|| Self::File(format!("{SHARED_MEMORY}/{name}")))
    }

    /// The object whose id a call such as `shmget` returned.
    pub fn returned_by(call: &str, id: u64) -> Option<Self> {
        let kind = SYSTEM_V.iter().find(|kind| kind.creating_call == call)?;
        Some(Self::SystemV(format!("{}{id}", kind.ipcrm_option)))
    }

    /// All objects on this machine.
    pub fn existing() -> SortedSet<Self> {
        // An unreadable directory or entry is skipped.
        let entries = fs::read_dir(SHARED_MEMORY).into_iter().flatten().flatten();
        let mut objects: SortedSet<Self> =
            entries.filter_map(|entry| Self::containing(&entry.path())).collect();
        for SystemVKind { creating_call, table, .. } in SYSTEM_V {
            let rows = fs::read_to_string(format!("/proc/sysvipc/{table}")).unwrap_or_default();
            // The id is in the second column. The heading fails to parse and is skipped.
            let ids = rows.lines().filter_map(|row| row.split_whitespace().nth(1)?.parse().ok());
            objects.extend(ids.filter_map(|id| Self::returned_by(creating_call, id)));
        }
        objects
    }

    /// Removes the object. Failures are ignored, because the program may have removed it already.
    pub fn remove(&self) {
        match self {
            Self::File(path) => _ = fs::remove_file(path).or_else(|_| fs::remove_dir_all(path)),
            Self::SystemV(argument) => _ = Command::new("ipcrm").arg(argument).stderr(Stdio::null()).status(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_names_in_the_shared_directory_are_objects() {
        let object_at = |path: &str| SharedObject::containing(path.as_ref());
        assert_eq!(
            object_at("/dev/shm/PostgreSQL.17/a b"),
            Some(SharedObject::File("/dev/shm/PostgreSQL.17".to_owned()))
        );
        for path in ["/dev/shm", "/dev/shm/*", "/dev/shm/a b", "/dev/shmem/a", "/dev/shm/../a"] {
            assert_eq!(object_at(path), None, "{path}");
        }
    }
}
