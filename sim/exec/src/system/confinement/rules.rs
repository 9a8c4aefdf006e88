//! Makes Landlock refuse signals to processes outside the boot, which it can from Linux 6.12 on.
//!
//! As far as the kernel can, it also repeats the restrictions of the mounts. That covers the sockets and the named pipes
//! that appear in a split directory after the start.

use super::{SHARED_MEMORY, STATELESS};
use landlock::{
    ABI, AccessFs, CompatLevel, Compatible, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetError,
    RulesetStatus, Scope, path_beneath_rules,
};
use std::io;
use std::path::PathBuf;

pub fn can_refuse_signals() -> bool {
    let ruleset = Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
    ruleset.scope(Scope::Signal).and_then(Ruleset::create).is_ok()
}

/// Restricts the calling thread. It may use all of `writable`, but only the files of `directories`.
pub fn restrict<'p>(
    writable: impl Iterator<Item = &'p PathBuf>,
    directories: impl Iterator<Item = &'p PathBuf>,
) -> io::Result<()> {
    match apply(writable, directories).map_err(io::Error::other)? {
        RulesetStatus::NotEnforced if can_refuse_signals() => {
            Err(io::Error::other("Landlock has not taken effect"))
        }
        _ => Ok(()),
    }
}

fn apply<'p>(
    writable: impl Iterator<Item = &'p PathBuf>,
    directories: impl Iterator<Item = &'p PathBuf>,
) -> Result<RulesetStatus, RulesetError> {
    let changes = AccessFs::from_write(ABI::V9);
    Ruleset::default()
        // Without this right, Landlock would refuse every rename between directories, so it is then not used.
        .set_compatibility(CompatLevel::SoftRequirement)
        .handle_access(AccessFs::Refer)?
        .set_compatibility(CompatLevel::BestEffort)
        .handle_access(changes)?
        .scope(Scope::Signal)?
        .create()?
        .add_rules(path_beneath_rules(writable, changes))?
        .add_rules(path_beneath_rules(STATELESS.iter().chain([&SHARED_MEMORY]), changes))?
        .add_rules(path_beneath_rules(directories, changes & !AccessFs::ResolveUnix))?
        .restrict_self()
        .map(|status| status.ruleset)
}
