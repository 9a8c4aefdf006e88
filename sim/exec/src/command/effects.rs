//! Resolves and checks `acted.command` of a request file.

use super::ExternalProgram;
use super::line::CommandLine;
use super::request_file::{Acted, RequestFile};
use crate::system::port;
use crate::system::port::LISTEN_PLACEHOLDER;
use std::ffi::OsString;

pub(super) fn find_command(file: &RequestFile) -> Result<Option<CommandLine>, String> {
    let Acted::Command(words) = &file.acted else { return Ok(None) };
    let words: Vec<OsString> = words.iter().map(OsString::from).collect();
    let mut command = CommandLine::new(&words[0], &words[1..]).map_err(|name| {
        format!("acted.command: `{}` is not an executable file or a command in PATH", name.display())
    })?;
    command.resolve_shim();
    Ok(Some(command))
}

impl ExternalProgram {
    pub(crate) const fn effects_command(&self) -> Option<&CommandLine> {
        self.effects_command.as_ref()
    }

    /// The words of `acted.command`, or none.
    pub fn effects_words(&self) -> &[String] {
        match self.http.as_ref().map(|file| &file.acted) {
            Some(Acted::Command(words)) => words,
            _ => &[],
        }
    }

    /// Fails if `acted.command` has a placeholder that would lead nowhere.
    pub(super) fn check_effects_placeholders(&self) -> Result<(), String> {
        let Some(command) = &self.effects_command else { return Ok(()) };
        if self.has_server() && command.has_placeholder(LISTEN_PLACEHOLDER) {
            return Err(
                "acted.command: with --server it runs once and must ask a server at {port}, not a replica \
                at {listen}"
                    .to_owned(),
            );
        }
        let first = port::placeholder(0);
        let is_first_unknown = command.has_placeholder(&first) && !self.uses_port(0);
        let unknown =
            if is_first_unknown { Some(first) } else { command.find_unknown_placeholder(self.servers.len()) };
        unknown.map_or(Ok(()), |unknown| Err(format!("acted.command: {unknown} leads to no --server")))
    }
}
