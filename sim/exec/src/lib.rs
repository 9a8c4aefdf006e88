//! Runs a real program, in any language, as every node of a simulation. It implements `groundhog exec`. It starts
//! and confines the processes, mirrors their files on the simulated disks, and explains their failures. Start reading at
//! `node`, which passes each request to a process and applies its answer.
//!
//! At each boot, the node's simulated disk is written to a real directory and the program starts there under
//! strace. For each request, the trace is read up to the program's answer. The traced file operations are
//! then applied to the simulated disk, and only after that does the answer take effect. A simulated crash in
//! between discards the remaining operations and the answer, so the real process never has to be stopped
//! inside a system call.
//!
//! The processes see their node's simulated clocks, and the nodes can share one real server. They reach it
//! through the *gate*, which carries their connections and adds simulated latency and faults.
//!
//! If the program hangs, violates the protocol or keeps state that cannot be observed, the run ends with a
//! [`RunError`](groundhog_core::run::RunError) that gives the cause.
//!
//! Each part imports only those above it in this table.
//!
//! | Part | Job |
//! |---|---|
//! | `system` | Resources of the real machine, and cleaning up |
//! | `protocol` | Requests, answers and packets |
//! | `files` | From system calls to file operations |
//! | `preload` | Simulated clocks, random bytes and disk errors for real processes |
//! | `command` | The command, its options and its request file |
//! | `process` | Starting real processes, and running them in turns |
//! | `boot` | One boot of a process on its node's simulated disk |
//! | `work` | Faults that strike what a service does after its answers |
//! | `gate` | A shared server |
//! | `node` | A node that answers JSON lines or HTTP requests |
//! | `diagnosis` | Invariants, and explaining their violations |
//! | `protection` | The scenario: attacks, faults and restrictions |

mod boot;
mod command;
mod diagnosis;
mod files;
mod gate;
mod node;
mod preload;
mod process;
mod protection;
mod protocol;
mod system;
mod work;

pub use boot::mirror::write_disk;
pub use command::{ExternalProgram, SetupError};
pub use diagnosis::first_contact::{RefusedContact, try_first_contact};
pub use diagnosis::invariants::NOT_TESTED_WITHOUT_TRACE;
pub use diagnosis::service_invariants::with_short_wait;
pub use diagnosis::{Diagnosis, Investigation, OperationLog, SmallCases, diagnose};
pub use files::trace::allowed_write_warning;
pub use files::trace::outside_server_warning;
pub use node::http::judge::has_never_matched;
pub use node::progress::describe_progress;
pub use node::reasons::explain_aliases;
pub use process::stderr::split_abort_reason;
pub use protection::protection;
pub use protection::service::has_retrying_senders;
pub use system::confinement::ProcessNamespace;
pub use system::workspace::{shut_down, spawn_in_own_group};
