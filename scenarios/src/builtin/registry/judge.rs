//! `groundhog judge registry`: runs the log of a real server through the registry engine.
//!
//! Each entry of the log specifies how authentication and the handler end, so both are replaced by stubs.

use crate::judge::{Answer, Answering, Judge, Opening, id_from_name};
use futures_util::future::ready;
use groundhog_engine::host::Host;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::registry::{self, Message, MessageId, RegistryConfig};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::sync::Arc;
use std::time::Duration;

/// The registry of a server.
pub struct Registry {
    registry: registry::Registry,
    host: Host,
}

/// An action in the log.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Line {
    /// A message is submitted over a connection.
    Submit {
        /// Used only by the summary: all connections share one registry.
        #[serde(rename = "connection")]
        _connection: Option<IgnoredAny>,
        /// The message's id, in any notation.
        id: String,
        /// The last second at which the message is valid, since the Unix epoch.
        expires_at: u32,
        /// The handler's result, if it runs.
        #[serde(default)]
        handler: Handler,
        /// How long the handler takes.
        #[serde(default)]
        handler_ms: u64,
        /// Whether its signatures are valid.
        #[serde(default = "authentic_by_default")]
        authentic: bool,
    },
}

/// How the application's handler ends.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Handler {
    #[default]
    Accept,
    Reject,
    Panic,
}

const fn authentic_by_default() -> bool {
    true
}

impl Judge for Registry {
    type Line = Line;
    type Config = RegistryConfig;
    const ORIGIN: &'static str = "connection";
    const VERDICTS: &'static [&'static str] =
        &["already-received", "expired", "too-far", "forgotten", "full", "old-certificate", "invalid"];

    fn open(machine: &Arc<MemoryMachine>, _name: &str, config: &RegistryConfig) -> Opening<Self> {
        let host = machine.host();
        Box::pin(ready(Ok(Self { registry: registry::Registry::new(&host, *config), host })))
    }

    fn judge(&mut self, line: Line) -> Answering {
        let Line::Submit { id, expires_at: expires_at_s, handler, handler_ms, authentic, .. } = line;
        let message = Message { id: MessageId(id_from_name(&id)), expires_at_s };
        let registry = self.registry.clone();
        let host = self.host.clone();
        Box::pin(async move {
            // `None`: logs do not contain the signer's certificate.
            let authenticate = async { if authentic { Ok(None) } else { Err(()) } };
            let handle = async {
                if handler_ms > 0 {
                    host.sleep(Duration::from_millis(handler_ms)).await;
                }
                match handler {
                    Handler::Accept => Ok(()),
                    Handler::Reject => Err(()),
                    // `panic!` would run the hook that reports a bug in Groundhog.
                    Handler::Panic => std::panic::resume_unwind(Box::new("as the recording says")),
                }
            };
            let answer = registry.submit(message, authenticate, handle).await;
            Answer::new(answer.map_or_else(|rejection| rejection.id(), |()| "accept"))
        })
    }
}
