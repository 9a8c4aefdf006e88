//! Resolves the command line of a program or a server, so that it also works from a node's directory.
//!
//! The user writes the command relative to the current directory, but each boot starts in a temporary one.
//! The executable and the arguments that name existing paths are therefore made absolute.

use crate::files::image::Image;
use crate::system::port;
use crate::system::port::Ports;
use std::ffi::{OsStr, OsString};
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf, absolute};
use std::process::Command;

/// The options of interpreters whose value is a directory with code, and never with state.
const CODE_OPTIONS: [&str; 5] = ["-cp", "-classpath", "--class-path", "--module-path", "-I"];

#[derive(Clone, Debug)]
pub(crate) struct CommandLine {
    executable: PathBuf,
    arguments: Vec<OsString>,
}

impl CommandLine {
    /// Looks up the executable `name`. If there is none, the error is `name` itself.
    pub fn new(name: &OsStr, arguments: &[OsString]) -> Result<Self, OsString> {
        let executable = find_executable(name).ok_or(name)?;
        Ok(Self { executable, arguments: arguments.to_vec() })
    }

    /// Makes the paths in the arguments absolute, except those of the directories that the program finds on
    /// its own disk: the working directory itself, and those of `image`.
    pub fn resolve_arguments(&mut self, image: Option<&Image>) {
        self.resolve_arguments_except(|path| image.is_some_and(|image| image.has_directory(path)));
    }

    /// Like [`resolve_arguments`](Self::resolve_arguments), for any test of what is on the program's disk.
    pub fn resolve_arguments_except(&mut self, is_on_disk: impl Fn(&Path) -> bool) {
        let mut names_code = false;
        for argument in &mut self.arguments {
            let stays_relative = |path: &Path| {
                let is_working_directory = path.components().all(|part| part == Component::CurDir);
                !names_code && (is_working_directory || is_on_disk(path))
            };
            *argument = resolve_argument(argument, stays_relative);
            names_code = CODE_OPTIONS.iter().any(|option| argument == option);
        }
    }

    /// Whether an argument contains this text.
    pub fn has_placeholder(&self, placeholder: &str) -> bool {
        self.arguments.iter().any(|argument| argument.to_str().is_some_and(|text| text.contains(placeholder)))
    }

    pub fn find_unknown_placeholder(&self, server_count: usize) -> Option<String> {
        self.arguments
            .iter()
            .find_map(|argument| port::find_unknown_placeholder(argument.to_str()?, server_count))
    }

    /// The executable and the arguments, with `ports` in place of their placeholders.
    pub fn words(&self, ports: &Ports) -> Vec<OsString> {
        let arguments = self.arguments.iter().map(|argument| match argument.to_str() {
            Some(text) => ports.substitute(text).into(),
            None => argument.clone(),
        });
        [self.executable.clone().into()].into_iter().chain(arguments).collect()
    }

    /// If the executable is a version manager's shim, replaces it with the interpreter that it selects.
    pub fn resolve_shim(&mut self) {
        if let Some(executable) = shim_target(&self.executable) {
            self.executable = executable;
        }
    }
}

/// Returns the executable that a version manager's shim selects in the current directory, or `None` if `shim`
/// is no known shim. The shim itself is unsuitable: in the node's directory it could select another version,
/// and under strace it takes several times as long as the interpreter to start.
fn shim_target(shim: &Path) -> Option<PathBuf> {
    // A shim has a path such as `~/.pyenv/shims/python3`.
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

fn has_slash(word: &OsStr) -> bool {
    word.as_encoded_bytes().contains(&b'/')
}

/// Looks up a command as a shell does. Symbolic links are kept, because a Python virtual environment is
/// identified by the path of its link.
fn find_executable(name: &OsStr) -> Option<PathBuf> {
    const EXECUTE_BITS: u32 = 0o111;
    let directories = if has_slash(name) {
        vec![PathBuf::new()]
    } else {
        std::env::split_paths(&std::env::var_os("PATH")?).collect()
    };
    let mut candidates = directories.iter().flat_map(|directory| absolute(directory.join(name)));
    candidates.find(|path| {
        path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & EXECUTE_BITS != 0)
    })
}

/// Makes an argument, or the value in `NAME=VALUE`, absolute if it names an existing path that is not on the
/// node's disk.
fn resolve_argument(argument: &OsStr, is_on_disk: impl Fn(&Path) -> bool) -> OsString {
    // A directory counts only if it is written with a slash. A bare word such as `test` or `.` is more likely
    // a subcommand, or a directory on the node's disk.
    let resolve = |word: &OsStr| {
        let path = Path::new(word);
        let is_path = path.is_file() || (has_slash(word) && path.exists());
        if is_path && path.is_relative() && !is_on_disk(path) { absolute(path).ok() } else { None }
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

    fn resolved_after(option: &str, argument: &str, image: Option<&Image>) -> String {
        let mut command = CommandLine::new("sh".as_ref(), &[option.into(), argument.into()]).unwrap();
        command.resolve_arguments(image);
        command.arguments[1].to_str().unwrap().to_owned()
    }

    #[test]
    fn directories_on_the_disk_stay_relative_unless_they_hold_code() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("src")).unwrap();
        let image = Image::read(folder.path()).unwrap();
        for directory in ["./", "./.", "./src", "src/"] {
            assert_eq!(resolved_after("--dir", directory, Some(&image)), directory);
            assert!(resolved_after("-cp", directory, Some(&image)).starts_with('/'));
        }
    }

    #[test]
    fn only_arguments_that_name_existing_paths_become_absolute() {
        // Tests run in the crate's directory, which has `Cargo.toml` and `src`.
        let here = std::env::current_dir().unwrap().display().to_string();
        let resolved = |argument: &str| resolved_after("-v", argument, None);
        assert_eq!(resolved("Cargo.toml"), format!("{here}/Cargo.toml"));
        assert_eq!(resolved("--classes=./src"), format!("--classes={here}/src"));
        for unchanged in ["src", ".", "--dir=./", "", "nonces.db", "--db=state/nonces.db", "/"] {
            assert_eq!(resolved(unchanged), unchanged);
        }
    }
}
