//! Captures panics on the threads of runs, so that they are reported in the outcome instead of on stderr.
//!
//! A panic hook stores the message and location in a thread-local. Code that catches the unwind reads them
//! from there. With `RUST_BACKTRACE=full`, the hook also prints the panic with a backtrace.

thread_local! {
    /// This run's last panic.
    static LAST_PANIC: std::cell::RefCell<Panic> = const { std::cell::RefCell::new(Panic::Other(String::new())) };
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Panic {
    /// The standard library panicked because the simulation refused to start a thread.
    #[error("a thread was started inside the run")]
    Thread,
    /// Any other panic, with its message and location.
    #[error("{0}")]
    Other(String),
}

/// The name of the threads that execute runs.
pub(crate) const THREAD_NAME: &str = "groundhog-run";

pub fn last_panic() -> Panic {
    LAST_PANIC.with_borrow(Panic::clone)
}

/// Installs the panic hook, once. Panics on other threads go to the previous hook.
pub(crate) fn install_panic_hook() {
    static ONCE: std::sync::Once = std::sync::Once::new();
    ONCE.call_once(|| {
        let previous_hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if std::thread::current().name() != Some(THREAD_NAME) {
                previous_hook(panic);
            } else if std::env::var_os("RUST_BACKTRACE").is_some_and(|value| value == "full") {
                eprintln!("in a run: {panic}\n{}", std::backtrace::Backtrace::force_capture());
            }
            if let Some(location) = panic.location() {
                let path = location.file();
                // madsim makes thread creation fail, and the standard library then panics in its platform
                // code.
                let starting_a_thread = path.contains("library/std/src/sys/") && path.contains("thread");
                // Keep only the file name, because the source directory differs between machines.
                let file = path.rsplit('/').next().unwrap_or_default();
                let text = panic.payload_as_str().unwrap_or("no message");
                if starting_a_thread {
                    LAST_PANIC.set(Panic::Thread);
                } else {
                    LAST_PANIC.set(Panic::Other(format!("{text} ({file}:{})", location.line())));
                }
            }
        }));
    });
}
