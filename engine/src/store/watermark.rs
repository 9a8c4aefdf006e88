//! The watermark, which records how far the owner of a store has forgotten.
//!
//! An owner forgets messages that its clock shows as expired. A clock that is set back makes them valid again, so
//! the owner also refuses whatever its watermark covers. The store makes the watermark durable before it deletes
//! or replaces a record.
//!
//! The watermark is the name of an empty file, so it can rise on a full disk.

use crate::host::Host;
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath, ignore_kind};
use crate::units::WallMs;

/// The start of the name `forgotten.ISSUED.SPENT.OWN.SERIAL`.
pub const WATERMARK_PREFIX: &str = "forgotten.";

/// The end of the error for a message that a watermark covers.
pub(crate) const REMEDY: &str = "a clock is or was wrong. If this node's and a sender's were far ahead, correct them, \
    stop the node and run `groundhog store clear DIR watermark`";

/// Exclusive upper bounds on the times in forgotten messages. None of them is a reading of the local clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Watermark {
    /// The bound on the issue times of other nodes' messages.
    pub issued: WallMs,
    /// The bound on the times at which they are spent. A guard does not use it.
    pub spent: WallMs,
    /// The same for the node's own messages, whose times are as wrong as its clock.
    pub own_spent: WallMs,
}

impl Watermark {
    pub(crate) fn raise(&mut self, other: Self) {
        self.issued = self.issued.max(other.issued);
        self.spent = self.spent.max(other.spent);
        self.own_spent = self.own_spent.max(other.own_spent);
    }
}

/// The numbers in a file's name, if it is a watermark.
pub(super) fn parse_name(name: &str) -> Option<[u64; 4]> {
    let numbers = name.strip_prefix(WATERMARK_PREFIX)?.split('.').map(|number| number.parse().ok());
    numbers.collect::<Option<Vec<u64>>>()?.try_into().ok()
}

/// The file of an open store's watermark.
#[derive(Clone, Debug, Default)]
pub(super) struct WatermarkFile {
    /// The watermark that the next change of the store needs.
    pub(super) wanted: Watermark,
    /// What this boot has made durable. A name that the open finds may only be visible.
    pub(super) durable: Watermark,
    /// A rename that fails can leave further files. They are harmless, because an open reads them all.
    name: Option<String>,
    /// Makes each name new, because a flush covers only a name that has changed.
    serial: u64,
}

impl WatermarkFile {
    /// Adds a file from the store's directory, if it is a watermark.
    pub(super) fn add_listed(&mut self, name: String) {
        let Some([issued, spent, own_spent, serial]) = parse_name(&name) else { return };
        self.wanted.raise(Watermark {
            issued: WallMs(issued),
            spent: WallMs(spent),
            own_spent: WallMs(own_spent),
        });
        self.serial = self.serial.max(serial);
        self.name = Some(name);
    }

    fn new_name(&mut self, Watermark { issued, spent, own_spent }: Watermark) -> String {
        self.serial = self.serial.wrapping_add(1);
        format!("{WATERMARK_PREFIX}{}.{}.{}.{}", issued.0, spent.0, own_spent.0, self.serial)
    }

    /// Makes the wanted watermark durable, unless it is.
    pub(super) async fn store(&mut self, host: &Host, root: &DiskPath) -> Result<(), DiskError> {
        if self.durable == self.wanted {
            return Ok(());
        }
        let name = self.new_name(self.wanted);
        let path = root.join(&name);
        let renamed = match &self.name {
            Some(old_name) => {
                ignore_kind(&[DiskErrorKind::NotFound], host.rename(&root.join(old_name), &path).await)?
            }
            None => None,
        };
        if renamed.is_none() {
            host.close(host.create(&path).await?);
        }
        self.name = Some(name);
        host.flush_directory(root).await?;
        self.durable = self.wanted;
        Ok(())
    }

    /// Removes an empty file. If there is no watermark file yet, keeps it as that, which needs no space.
    pub(super) async fn remove_or_adopt(
        &mut self,
        host: &Host,
        root: &DiskPath,
        file: &DiskPath,
    ) -> Result<(), DiskError> {
        if self.name.is_some() {
            return host.remove(file).await;
        }
        let name = self.new_name(self.durable);
        host.rename(file, &root.join(&name)).await?;
        self.name = Some(name);
        Ok(())
    }
}
