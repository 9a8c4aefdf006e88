//! Files in `/dev/shm` and System V objects. They outlive a killed process, so Groundhog removes them at every crash.

use super::workspace;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

const DIRECTORY: &str = "/dev/shm";

/// For each kind of System V object: the call that creates it, its table in `/proc/sysvipc`, and the option of `ipcrm`.
const SYSTEM_V: [(&str, &str, &str); 3] =
    [("shmget", "shm", "-m"), ("semget", "sem", "-s"), ("msgget", "msg", "-q")];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SharedObject {
    /// The path of an entry of `/dev/shm`. It has no character that a shell would interpret.
    File(String),
    /// The argument that makes `ipcrm` remove it.
    SystemV(String),
}

impl SharedObject {
    /// The entry of `/dev/shm` that is or holds `path`.
    pub fn at(path: &Path) -> Option<Self> {
        let name = path.strip_prefix(DIRECTORY).ok()?.iter().next()?.to_str()?;
        let is_plain =
            name.chars().all(|character| character.is_ascii_alphanumeric() || "._-".contains(character));
        (is_plain && name != "..").then(|| Self::File(format!("{DIRECTORY}/{name}")))
    }

    /// The object whose id a call such as `shmget` returned.
    pub fn returned_by(call: &str, id: u64) -> Option<Self> {
        let (_, _, option) = SYSTEM_V.iter().find(|(creating, ..)| *creating == call)?;
        Some(Self::SystemV(format!("{option}{id}")))
    }

    /// All objects on this machine.
    pub fn existing() -> BTreeSet<Self> {
        let entries = fs::read_dir(DIRECTORY).into_iter().flatten().flatten();
        let mut objects: BTreeSet<Self> = entries.filter_map(|entry| Self::at(&entry.path())).collect();
        for (call, table, _) in SYSTEM_V {
            let rows = fs::read_to_string(format!("/proc/sysvipc/{table}")).unwrap_or_default();
            let ids = rows.lines().filter_map(|row| row.split_whitespace().nth(1)?.parse().ok());
            objects.extend(ids.filter_map(|id| Self::returned_by(call, id)));
        }
        objects
    }

    /// Failures are ignored, because the program may have removed the object itself.
    pub fn remove(&self) {
        match self {
            Self::File(path) => _ = fs::remove_file(path).or_else(|_| fs::remove_dir_all(path)),
            Self::SystemV(argument) => _ = Command::new("ipcrm").arg(argument).stderr(Stdio::null()).status(),
        }
    }
}

/// The objects that one boot has created. Dropping it removes them.
#[derive(Default)]
pub struct SharedMemory(BTreeSet<SharedObject>);

impl SharedMemory {
    pub fn owns(&self, object: &SharedObject) -> bool {
        self.0.contains(object)
    }

    /// Takes an object that the program has created or opened, unless it is older than the command or belongs to another node.
    pub fn claim(&mut self, object: SharedObject) {
        if !self.owns(&object) && workspace::claim(&object) {
            self.0.insert(object);
        }
    }
}

impl Drop for SharedMemory {
    fn drop(&mut self) {
        for object in &self.0 {
            object.remove();
            workspace::release(object);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_names_in_the_shared_directory_are_objects() {
        let at = |path: &str| SharedObject::at(path.as_ref());
        assert_eq!(
            at("/dev/shm/PostgreSQL.17/a b"),
            Some(SharedObject::File("/dev/shm/PostgreSQL.17".to_owned()))
        );
        for path in ["/dev/shm", "/dev/shm/*", "/dev/shm/a b", "/dev/shmem/a", "/dev/shm/../a"] {
            assert_eq!(at(path), None, "{path}");
        }
    }
}
