//! Creates a store's directory with the operations of 0.1.13, in plans without the crash rule `creation_marker`.
//!
//! Such a plan aims its faults by the time, number and kind of those operations, which removed and recreated empty
//! directories. They run here when the store begins to look at its ancestors, and the store then finds nothing to do.

use futures_util::future::BoxFuture;
use groundhog_engine::host::disk::{
    DirectoryEntry, DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, EntryKind,
};

type Answer = Result<DiskAnswer, DiskError>;

/// The directory that a node has just tried to lock.
#[derive(Clone)]
pub(crate) struct Claim {
    directory: DiskPath,
    exists: bool,
}

impl Claim {
    /// Follows the node's requests. Returns the claim if `request` lists an ancestor of its directory.
    pub fn follow(claim: &mut Option<Self>, request: &DiskRequest) -> Option<Self> {
        match (request, claim.as_mut()) {
            (DiskRequest::LockDirectory { path }, _) => {
                *claim = Some(Self { directory: path.clone(), exists: false })
            }
            (DiskRequest::List { path }, Some(claim)) if *path == claim.directory => claim.exists = true,
            (DiskRequest::List { path }, Some(claim)) if claim.child_of(path).is_some() => {
                return Some(claim.clone());
            }
            _ => *claim = None,
        }
        None
    }

    /// The directory and its ancestors below the host's root, deepest first.
    fn path(&self) -> impl Iterator<Item = DiskPath> + use<> {
        std::iter::successors(Some(self.directory.clone()), DiskPath::parent)
            .filter(|path| path.parent().is_some())
    }

    fn child_of(&self, ancestor: &DiskPath) -> Option<DiskPath> {
        self.path().find(|path| path.parent().as_ref() == Some(ancestor))
    }

    /// Answers the listing of `ancestor`.
    pub async fn list(
        self,
        ancestor: DiskPath,
        submit: impl Fn(DiskRequest) -> BoxFuture<'static, Answer>,
    ) -> Answer {
        if ancestor == DiskPath::root() {
            self.recreate(submit).await?;
        }
        let name = self.child_of(&ancestor).expect("it is an ancestor").name().to_owned();
        Ok(DiskAnswer::Entries(vec![DirectoryEntry { name, kind: EntryKind::Directory, length: None }]))
    }

    async fn recreate(
        &self,
        submit: impl Fn(DiskRequest) -> BoxFuture<'static, Answer>,
    ) -> Result<(), DiskError> {
        for path in self.path().skip(usize::from(!self.exists)) {
            match submit(DiskRequest::RemoveDirectory { path }).await {
                Err(error) if error.kind == DiskErrorKind::WrongKind && error.path == self.directory => {
                    return Ok(());
                }
                Err(error) if error.kind == DiskErrorKind::WrongKind => break,
                Err(error) if error.kind != DiskErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        for path in Vec::from_iter(self.path()).into_iter().rev() {
            let mut created = submit(DiskRequest::CreateDirectory { path: path.clone() }).await;
            if created.as_ref().is_err_and(|error| error.kind == DiskErrorKind::NoSpace) {
                for path in std::iter::successors(path.parent(), DiskPath::parent) {
                    submit(DiskRequest::FlushDirectory { path }).await?;
                }
                created = submit(DiskRequest::CreateDirectory { path }).await;
            }
            match created {
                Err(error) if error.kind != DiskErrorKind::AlreadyExists => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }
}
