//! The commands of `--server`, their names in reports, and the launcher that runs several as one process tree.
//!
//! One tree means one trace, one clock and one turn, so the servers are simulated exactly as a single one is.

use super::SetupError;
use super::line::CommandLine;
use crate::system::port::Ports;
use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

/// Programs that run the one that is named next, which makes the better name.
const WRAPPERS: [&str; 7] = ["exec", "env", "sh", "bash", "python", "node", "java"];

#[derive(Clone, Debug)]
pub(super) struct Server {
    pub name: String,
    /// The error is the name of an executable that was not found.
    pub command_line: Result<CommandLine, OsString>,
}

impl Server {
    pub fn new(words: &[OsString]) -> Result<Self, SetupError> {
        let (executable, arguments) =
            words.split_first().ok_or(SetupError::Server("the command is empty"))?;
        Ok(Self { name: guess_name(words), command_line: CommandLine::new(executable, arguments) })
    }

    /// The executable and the arguments that make it listen on `port`.
    fn words(&self, port: u16) -> Result<Vec<OsString>, SetupError> {
        let command_line = self.command_line.as_ref().map_err(|name| SetupError::NotFound(name.clone()))?;
        Ok(command_line.words(&Ports { servers: vec![port], listen: None }))
    }
}

/// The file name of the program that a command runs in the end.
fn guess_name(words: &[OsString]) -> String {
    let mut text = words.join(" ".as_ref()).to_string_lossy().into_owned();
    if words.get(1).is_some_and(|option| option == "-c" || option == "-ec") {
        // In a script, the commands before the last one only prepare the server.
        text = text
            .rsplit([';', '&', '\n'])
            .find(|command| command.contains("{port}"))
            .unwrap_or(&text)
            .to_owned();
    }
    let names = text.split_whitespace().filter(|word| !word.starts_with('-') && !word.contains(['=', '{']));
    let mut names = names.filter_map(|word| word.trim_matches(['"', '\'']).rsplit('/').next());
    let is_version = |character: char| character.is_ascii_digit() || character == '.';
    names.find(|name| !WRAPPERS.contains(&name.trim_end_matches(is_version))).unwrap_or("server").to_owned()
}

/// The command that runs the servers on `ports`.
///
/// For several, it is a shell that starts the first one, and then one more for each line on its standard input.
/// If a server exits, the shell prints a line that [`parse_exit`] reads. The commands are positional
/// parameters, so that the shell interprets none of the user's text.
pub(super) fn words(servers: &[Server], ports: &[u16]) -> Result<Vec<OsString>, SetupError> {
    if let ([server], [port]) = (servers, ports) {
        return server.words(*port);
    }
    let mut script = String::new();
    let mut parameters = Vec::new();
    for (index, (server, port)) in servers.iter().zip(ports).enumerate() {
        script += "(";
        for word in server.words(*port)? {
            parameters.push(word);
            script += &format!(r#""${{{}}}" "#, parameters.len());
        }
        script += &format!(r#">&2; echo "{{\"index\":{index},\"code\":$?}}") & read -r _; "#);
    }
    Ok(["/bin/sh", "-c", &script, "sh"].map(OsString::from).into_iter().chain(parameters).collect())
}

/// Reads a line of the launcher: the index of a server that has exited, and its status.
pub(crate) fn parse_exit(line: &[u8]) -> Option<(usize, ExitStatus)> {
    #[derive(serde::Deserialize)]
    struct Exit {
        index: usize,
        code: u8,
    }
    let Exit { index, code } = serde_json::from_slice(line).ok()?;
    // The second byte of a wait status is the exit code.
    Some((index, ExitStatus::from_raw(i32::from(code) << 8)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_named_after_the_program_that_its_command_runs() {
        let name = |words: &[&str]| guess_name(&words.iter().map(OsString::from).collect::<Vec<_>>());
        assert_eq!(name(&["/usr/bin/redis-server", "--port", "{port}"]), "redis-server");
        assert_eq!(name(&["sh", "-c", "rm -f a.pid; exec /pg/bin/postgres -p {port} 2>&1"]), "postgres");
        assert_eq!(name(&["env", "PORT={port}", "python3.11", "-S", "ids.py"]), "ids.py");
    }
}
