//! Enters namespaces, if necessary with the rights that a new user namespace grants.

use super::mounts;
use rustix::io::Errno;
use rustix::process::{getegid, geteuid};
use rustix::thread::{CapabilitySet, CapabilitySets, UnshareFlags};
use std::fs;
use std::io::{self, Write};
use std::process::{Child, Command, Stdio};

/// Waits for a line, and then writes the two maps of its parent. The kernel takes each in a single write.
const MAP_SCRIPT: &str =
    r#"read -r line && printf %s "$1" >/proc/$PPID/uid_map && printf %s "$2" >/proc/$PPID/gid_map"#;

#[expect(deprecated, reason = "the call is unsound only with CLONE_FILES")]
pub fn unshare(flags: UnshareFlags) -> Result<(), Errno> {
    rustix::thread::unshare(flags)
}

/// Enters these namespaces and a mount namespace. This process must have only one thread.
pub fn enter(namespaces: UnshareFlags) -> io::Result<()> {
    let namespaces = namespaces | UnshareFlags::NEWNS;
    if unshare(namespaces).is_err() {
        enter_user_namespace()?;
        unshare(namespaces)?;
    }
    mounts::stop_propagation()
}

fn enter_user_namespace() -> io::Result<()> {
    let user = geteuid().as_raw();
    let group = getegid().as_raw();
    // Root in a container cannot create namespaces, but can become other users and use their files.
    let has_other_ids =
        rustix::thread::capabilities(None)?.effective.contains(CapabilitySet::SETUID | CapabilitySet::SETGID);
    if has_other_ids {
        let mut mapper = start_mapper()?;
        let entered = unshare(UnshareFlags::NEWUSER);
        if entered.is_ok() {
            mapper.stdin.as_mut().expect("it is piped").write_all(b"\n")?;
        }
        let status = mapper.wait()?;
        entered?;
        return if status.success() {
            Ok(())
        } else {
            Err(io::Error::other("the user ids cannot be mapped"))
        };
    }
    unshare(UnshareFlags::NEWUSER)?;
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{group} {group} 1"))
}

/// Only a process that stays outside the new namespace may map more than one id.
fn start_mapper() -> io::Result<Child> {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", MAP_SCRIPT, "groundhog-mapper"]);
    for map in ["/proc/self/uid_map", "/proc/self/gid_map"] {
        shell.arg(identity_map(&fs::read_to_string(map)?));
    }
    shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
}

/// A map that keeps every id which the `current` one has.
fn identity_map(current: &str) -> String {
    let row = |row: &str| match Vec::from_iter(row.split_whitespace())[..] {
        [first, _outside, count] => Some(format!("{first} {first} {count}\n")),
        _ => None,
    };
    current.lines().filter_map(row).collect()
}

/// A user namespace would let Groundhog write its user's read-only files.
pub fn drop_capabilities_unless_root() -> io::Result<()> {
    if geteuid().is_root() {
        return Ok(());
    }
    let none = CapabilitySet::empty();
    Ok(rustix::thread::set_capabilities(
        None,
        CapabilitySets { effective: none, permitted: none, inheritable: none },
    )?)
}
