//! The command that starts the program under test, and its options.
//!
//! The command line builds one [`ExternalProgram`] and installs it for the whole process. Every boot reads it
//! from there, because plans never contain a command.

mod effects;
pub(super) mod line;
pub(super) mod request_file;
pub(super) mod servers;
pub(super) mod settings;

use crate::files::image::Image;
use crate::files::trace;
use crate::preload::{clock, library};
use crate::system::confinement::{Allowed, Confinement};
use crate::system::port;
use crate::system::port::Ports;
use crate::system::user::User;
use crate::system::workspace;
use groundhog_core::secrets::hide_in_output;
use line::CommandLine;
use request_file::RequestFile;
use servers::Server;
use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf, absolute};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

static INSTALLED: OnceLock<ExternalProgram> = OnceLock::new();

/// A program that speaks the JSON-lines protocol of `groundhog exec`, or an HTTP service.
#[derive(Clone, Debug)]
pub struct ExternalProgram {
    command_line: CommandLine,
    servers: Vec<Server>,
    /// The file of `--http`.
    http: Option<RequestFile>,
    /// Its `acted.command`.
    effects_command: Option<CommandLine>,
    /// The initial files of `--image`.
    image: Option<Arc<Image>>,
    /// The user of `--user`, unless that user already runs Groundhog.
    user: Option<User>,
    /// Files, directories and Unix sockets outside its working directory that it may write to.
    pub allowed: Vec<PathBuf>,
    /// The real time that it may take for one answer.
    pub answer_timeout: Duration,
    /// Whether it runs under strace. If not, only process crashes between requests can be tested.
    pub is_traced: bool,
    /// Whether the kernel keeps it from changing other files, and from using the machine's network.
    pub is_confined: bool,
    /// Whether it sees the machine's clocks instead of those of its node.
    pub uses_real_clock: bool,
}

/// What a node runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Program,
    Server,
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
    /// The kernel does not provide the namespaces.
    #[error(
        "cannot confine the program: {0}. That needs Linux user namespaces, which Docker refuses by default, and Ubuntu \
         24.04 unless `sysctl kernel.apparmor_restrict_unprivileged_userns=0` was run\n\
         --unconfined runs the program anyway, with access to your files and your network"
    )]
    Confinement(io::Error),
    /// A confined program cannot be given this path.
    #[error("--allow {}: {}", .0.display(), .1)]
    Allowed(PathBuf, &'static str),
    /// The temporary directory cannot be created.
    #[error("cannot prepare a temporary directory for the program (see TMPDIR): {0}")]
    Workspace(#[from] io::Error),
    /// The server cannot be used with this program.
    #[error("--server: {0}")]
    Server(&'static str),
    /// The placeholders for ports do not match the servers.
    #[error("--server: {0}")]
    Placeholder(String),
    /// The program cannot be tested as an HTTP service.
    #[error("--http: {0}")]
    Http(String),
    /// The initial disk cannot be read or simulated.
    #[error("--image: {0}")]
    Image(String),
    /// The program cannot run as the requested user.
    #[error("--user: {0}")]
    User(String),
}

impl ExternalProgram {
    /// Resolves a command. The program runs in another directory, so arguments that name existing paths
    /// become absolute when it is installed.
    pub fn new(name: &OsStr, arguments: &[OsString]) -> Result<Self, SetupError> {
        Ok(Self {
            command_line: CommandLine::new(name, arguments).map_err(SetupError::NotFound)?,
            servers: Vec::new(),
            http: None,
            effects_command: None,
            image: None,
            user: None,
            allowed: Vec::new(),
            answer_timeout: Duration::from_secs(10),
            is_traced: true,
            is_confined: true,
            uses_real_clock: false,
        })
    }

    /// Adds a server, which all other nodes reach at `{port}`. Further servers run on the same node, and the
    /// program reaches the second at `{port2}`, and so on. In `words`, `{port}` is the server's own port. If the
    /// executable is missing, each run reports that.
    ///
    /// # Errors
    /// If `words` is empty, or no argument of the program has this server's placeholder.
    pub fn add_server(&mut self, words: &[OsString]) -> Result<(), SetupError> {
        let server = Server::new(words)?;
        if !self.uses_port(self.servers.len()) {
            let placeholder = port::placeholder(self.servers.len());
            let name = if self.has_server() { server.name.as_str() } else { "the server" };
            return Err(SetupError::Placeholder(format!(
                "the program reaches {name} at 127.0.0.1:{placeholder}, so one of its arguments after `--` must \
                 contain {placeholder}"
            )));
        }
        self.servers.push(server);
        Ok(())
    }

    fn check_placeholders(&self) -> Result<(), String> {
        if let Some(unknown) = self.command_line.find_unknown_placeholder(self.servers.len()) {
            return Err(format!(
                "{unknown} leads to no server; {{port}} leads to the first --server, {{port2}} to the second, and so on"
            ));
        }
        self.check_effects_placeholders()?;
        let mut server_commands = self.servers.iter().flat_map(|server| &server.command_line);
        match server_commands.find_map(|command_line| command_line.find_unknown_placeholder(1)) {
            Some(unknown) => {
                Err(format!("in every server's command, its own port is {{port}}, not {unknown}"))
            }
            None => Ok(()),
        }
    }

    /// Treats the program as an HTTP service that listens on `{listen}`. The TOML in `text` describes the
    /// request for a packet, and how to tell that the service has acted on it. `path` names it in errors.
    ///
    /// # Errors
    /// If the text is malformed, or no argument of the program has `{listen}`.
    pub fn set_http(&mut self, path: &Path, text: &str) -> Result<(), SetupError> {
        let file = self.http.insert(RequestFile::read(path, text).map_err(SetupError::Http)?);
        hide_in_output(&file.hidden_values());
        self.effects_command = effects::find_command(file).map_err(SetupError::Http)?;
        if !self.command_line.has_placeholder(port::LISTEN_PLACEHOLDER) {
            let reason = "the service must listen on 127.0.0.1:{listen}, so one of its arguments after `--` \
                must contain {listen}";
            return Err(SetupError::Http(reason.to_owned()));
        }
        Ok(())
    }

    /// What the request file may have got wrong.
    pub fn http_warnings(&self) -> &[String] {
        self.http.as_ref().map_or(&[], |file| &file.warnings)
    }

    /// Reads the files that are durable before the first boot: on the server's disk if there is one, and
    /// otherwise on each node's.
    ///
    /// # Errors
    /// If the directory cannot be read, or holds something that cannot be simulated.
    pub fn set_image(&mut self, directory: &Path) -> Result<(), SetupError> {
        self.image = Some(Arc::new(Image::read(directory).map_err(SetupError::Image)?));
        Ok(())
    }

    /// Runs the server as this user, or the program if there is no server.
    ///
    /// # Errors
    /// If the user does not exist, or is another one and this process is not root.
    pub fn set_user(&mut self, name: &str) -> Result<(), SetupError> {
        self.user = User::find(name).map_err(SetupError::User)?;
        Ok(())
    }

    /// Makes this the program that [`protection`](crate::protection()) runs. Call
    /// [`shut_down`](crate::shut_down) at the end.
    ///
    /// # Errors
    /// If strace, confinement or the temporary directory is not available, there is a server and tracing is off, or a
    /// placeholder has no server.
    ///
    /// # Panics
    /// If a program is already installed.
    pub fn install(mut self) -> Result<(), SetupError> {
        self.check_placeholders().map_err(SetupError::Placeholder)?;
        if self.is_traced {
            trace::check_available().map_err(SetupError::Tracing)?;
        } else if self.has_server() {
            return Err(SetupError::Server("a server needs tracing"));
        }
        // An executable may be a version manager's shim. Replace it with the interpreter that it selects.
        self.command_line.resolve_shim();
        let image = self.image.as_deref();
        self.command_line.resolve_arguments(if self.has_server() { None } else { image });
        for server in self.servers.iter_mut().flat_map(|server| &mut server.command_line) {
            server.resolve_shim();
            server.resolve_arguments(image);
        }
        let root = workspace::open()?;
        if self.is_confined {
            self.confine(&root)?;
        }
        self.allowed = forms_in_trace(&self.allowed);
        let user = self.user.clone();
        INSTALLED.set(self).expect("a process tests one external program");
        library::install(&root, user.as_ref())?;
        user.map_or(Ok(()), |user| user.check_access(&root)).map_err(SetupError::User)
    }

    fn confine(&self, workspace: &Path) -> Result<(), SetupError> {
        let is_address = |path: &&PathBuf| {
            let port =
                path.to_str().and_then(|text| text.rsplit_once(':')).map(|(_, port)| port.parse::<u16>());
            !path.exists() && matches!(port, Some(Ok(_)))
        };
        if let Some(address) = self.allowed.iter().find(is_address) {
            return Err(SetupError::Allowed(
                address.clone(),
                "expected a path; start a server with --server instead",
            ));
        }
        let paths = self.allowed.iter().flat_map(absolute).filter_map(|path| resolve_links(&path));
        let allowed =
            Allowed::new(paths.collect()).map_err(|(path, reason)| SetupError::Allowed(path, reason))?;
        let files = vec![(library::confined_path(), library::CODE)];
        Confinement::start(workspace, allowed, files).map_err(SetupError::Confinement)
    }

    /// The installed program, if any.
    pub fn installed() -> Option<&'static Self> {
        INSTALLED.get()
    }

    /// The request file of the installed program, if that is an HTTP service.
    pub(crate) fn http() -> Option<&'static RequestFile> {
        Self::installed()?.http.as_ref()
    }

    pub(super) const fn has_server(&self) -> bool {
        !self.servers.is_empty()
    }

    /// The name of a server in reports. It is `None` for the only one, which needs none.
    pub(super) fn server_name(index: usize) -> Option<String> {
        let servers = Self::installed().map_or(&[][..], |program| &program.servers);
        if index == 0 && servers.len() <= 1 {
            return None;
        }
        let name = servers.get(index).map_or("server", |server| &server.name);
        let is_unique = servers.iter().filter(|server| server.name == name).count() == 1;
        Some(if is_unique { name.to_owned() } else { format!("{name} #{}", index + 1) })
    }

    /// How a sentence refers to a server.
    pub(super) fn describe_server(index: usize) -> String {
        Self::server_name(index).unwrap_or_else(|| "the server".to_owned())
    }

    /// Whether the program's command has the placeholder of the server at this index.
    pub(super) fn uses_port(&self, server_index: usize) -> bool {
        self.command_line.has_placeholder(&port::placeholder(server_index))
    }

    pub(super) const fn has_simulated_clock(&self) -> bool {
        clock::IS_SUPPORTED && !self.uses_real_clock
    }

    /// The executable and the arguments of one boot.
    pub(super) fn words(&self, role: Role, ports: &Ports) -> Result<Vec<OsString>, SetupError> {
        match role {
            Role::Program => Ok(self.command_line.words(ports)),
            Role::Server => servers::words(&self.servers, &ports.servers),
        }
    }

    /// Whether nodes in this role keep the state. `--image` and `--user` apply only to those.
    fn keeps_state(&self, role: Role) -> bool {
        role == Role::Server || !self.has_server()
    }

    pub(super) fn image(&self, role: Role) -> Option<&Image> {
        if self.keeps_state(role) { self.image.as_deref() } else { None }
    }

    /// Advice to append if a process exits at its first boot. Empty if `--image` cannot help.
    pub(super) fn image_advice(role: Role) -> &'static str {
        match Self::installed() {
            Some(program) if program.keeps_state(role) && program.image.is_none() => {
                "; its working directory starts empty, so provide any files that it needs there with --image"
            }
            _ => "",
        }
    }

    /// Advice to append if a process has timed out. Empty if `--real-clock` cannot help.
    pub(super) fn clock_advice() -> &'static str {
        if Self::installed().is_some_and(Self::has_simulated_clock) {
            "; if one of its threads never blocks, try --real-clock"
        } else {
            ""
        }
    }

    pub(super) fn user(&self, role: Role) -> Option<&User> {
        if self.keeps_state(role) { self.user.as_ref() } else { None }
    }
}

/// The absolute form of each path, both with and without its symbolic links resolved. The trace resolves
/// links in descriptors but not in path arguments, so either form can appear.
fn forms_in_trace(paths: &[PathBuf]) -> Vec<PathBuf> {
    let unresolved: Vec<PathBuf> = paths.iter().flat_map(absolute).collect();
    let mut forms: Vec<PathBuf> = unresolved.iter().filter_map(|path| resolve_links(path)).collect();
    forms.extend(unresolved);
    forms
}

/// Like `canonicalize`, for a path whose last components may not exist yet.
fn resolve_links(path: &Path) -> Option<PathBuf> {
    path.ancestors().find_map(|ancestor| {
        let resolved = ancestor.canonicalize().ok()?;
        let rest = path.strip_prefix(ancestor).ok()?;
        // Joining an empty path would append a slash, with which a file is not found.
        Some(resolved.iter().chain(rest).collect())
    })
}
