//! The command that starts the program, and its options.

use super::{trace, workspace};
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf, absolute};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

static INSTALLED: OnceLock<ExternalProgram> = OnceLock::new();

/// A program that speaks the JSON-lines protocol of `groundhog exec`.
#[derive(Clone, Debug)]
pub struct ExternalProgram {
    pub(super) executable: PathBuf,
    pub(super) arguments: Vec<OsString>,
    /// Files, directories and Unix sockets outside its working directory that it may write to.
    pub allowed: Vec<PathBuf>,
    /// The real time that it may take for one answer.
    pub answer_timeout: Duration,
    /// Whether it runs under strace. If not, only process crashes between requests can be tested.
    pub is_traced: bool,
}

/// Why an external program cannot be tested.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SetupError {
    /// The command does not name an executable file.
    #[error("`{}` is not an executable file or a command in PATH", .0.display())]
    NotFound(OsString),
    /// strace is missing or does not work.
    #[error("{0}")]
    Tracing(String),
    /// The temporary directory cannot be created.
    #[error("cannot prepare a temporary directory for the program (see TMPDIR): {0}")]
    Workspace(#[from] io::Error),
}

impl ExternalProgram {
    /// Resolves a command. The program runs in another directory, so arguments that name existing paths become absolute.
    ///
    /// # Errors
    /// [`SetupError::NotFound`].
    pub fn new(name: &OsStr, arguments: &[OsString]) -> Result<Self, SetupError> {
        Ok(Self {
            executable: find_executable(name).ok_or_else(|| SetupError::NotFound(name.to_owned()))?,
            arguments: arguments.iter().map(|argument| resolve_argument(argument)).collect(),
            allowed: Vec::new(),
            answer_timeout: Duration::from_secs(10),
            is_traced: true,
        })
    }

    /// Makes this the program that [`protection`](super::protection()) runs. Call [`shut_down`](super::shut_down) at the end.
    ///
    /// # Errors
    /// If strace or the temporary directory is not available.
    ///
    /// # Panics
    /// If a program is already installed.
    pub fn install(mut self) -> Result<(), SetupError> {
        if self.is_traced {
            trace::check_available().map_err(SetupError::Tracing)?;
        }
        self.executable = resolve_shim(&self.executable).unwrap_or(self.executable);
        // The trace resolves symbolic links in descriptors but not in path arguments, so both forms are needed.
        let typed: Vec<PathBuf> = self.allowed.iter().flat_map(absolute).collect();
        self.allowed = typed.iter().filter_map(|path| resolve_links(path)).collect();
        self.allowed.extend(typed);
        INSTALLED.set(self).expect("a process tests one external program");
        Ok(workspace::open()?)
    }

    /// The installed program, if any.
    pub fn installed() -> Option<&'static Self> {
        INSTALLED.get()
    }
}

/// Asks a version manager which executable its shim selects here. In the node's directory the shim could select another version,
/// and under strace it takes several times as long as the interpreter to start.
fn resolve_shim(shim: &Path) -> Option<PathBuf> {
    let root = shim.parent().filter(|directory| directory.ends_with("shims"))?.parent()?;
    let name = root.file_name()?.to_str()?.trim_start_matches('.');
    if !["pyenv", "rbenv", "nodenv"].contains(&name) {
        return None;
    }
    let manager =
        find_executable(root.join("bin").join(name).as_ref()).or_else(|| find_executable(name.as_ref()))?;
    let output = Command::new(manager).arg("which").arg(shim.file_name()?).output().ok()?;
    find_executable(str::from_utf8(&output.stdout).ok()?.trim_end().as_ref())
}

/// Like `canonicalize`, for a path whose last components may not exist yet.
fn resolve_links(path: &Path) -> Option<PathBuf> {
    path.ancestors().find_map(|base| Some(base.canonicalize().ok()?.join(path.strip_prefix(base).ok()?)))
}

fn has_slash(word: &OsStr) -> bool {
    word.as_encoded_bytes().contains(&b'/')
}

/// Symbolic links are kept, because a Python virtual environment is identified by the path of its link.
fn find_executable(name: &OsStr) -> Option<PathBuf> {
    let directories = if has_slash(name) {
        vec![PathBuf::new()]
    } else {
        std::env::split_paths(&std::env::var_os("PATH")?).collect()
    };
    let mut candidates = directories.iter().flat_map(|directory| absolute(directory.join(name)));
    candidates.find(|path| {
        path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
    })
}

fn resolve_argument(argument: &OsStr) -> OsString {
    // A bare word such as `test` or `.` is more likely a subcommand, or a directory on the node's disk.
    let resolve = |word: &OsStr| {
        let path = Path::new(word);
        let is_path = path.is_file() || (has_slash(word) && path.exists());
        if is_path && path.is_relative() { absolute(path).ok() } else { None }
    };
    if let Some(path) = resolve(argument) {
        return path.into();
    }
    if let Some((option, value)) = argument.to_str().and_then(|argument| argument.split_once('='))
        && let Some(path) = resolve(value.as_ref())
    {
        return [option.as_ref(), path.as_os_str()].join(OsStr::new("="));
    }
    argument.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_arguments_that_name_existing_paths_become_absolute() {
        let here = std::env::current_dir().unwrap().display().to_string();
        let resolved = |argument: &str| resolve_argument(argument.as_ref()).into_string().unwrap();
        assert_eq!(resolved("Cargo.toml"), format!("{here}/Cargo.toml"));
        assert_eq!(resolved("--classes=./src"), format!("--classes={here}/src"));
        for unchanged in ["src", ".", "", "nonces.db", "--db=state/nonces.db", "/"] {
            assert_eq!(resolved(unchanged), unchanged);
        }
    }
}
