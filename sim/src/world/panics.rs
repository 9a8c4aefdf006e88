//! Captures panics on the threads of runs, so that they are reported in the outcome instead of on stderr.

thread_local! {
    /// This run's last panic.
    static PANICKED: std::cell::RefCell<Panic> = const { std::cell::RefCell::new(Panic::Other(String::new())) };
}

/// A panic that was caught.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Panic {
    /// A thread was to be started, which the simulation refuses; the standard library takes that for impossible.
    #[error("a thread was started inside the run")]
    Thread,
    /// Anything else: what it said, and where.
    #[error("{0}")]
    Other(String),
}

/// The name of the threads that runs run on.
pub(crate) const THREAD_NAME: &str = "groundhog-run";

/// What the panic just caught on this thread was.
pub(crate) fn caught() -> Panic {
    PANICKED.with_borrow(Panic::clone)
}

/// A panic inside a run is an outcome, told where outcomes are told, and not a trace on the screen of whoever waits.
pub(crate) fn keep_panics_of_runs() {
    static ONCE: std::sync::Once = std::sync::Once::new();
    ONCE.call_once(|| {
        let others = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if std::thread::current().name() != Some(THREAD_NAME) {
                others(panic);
            } else if std::env::var_os("RUST_BACKTRACE").is_some_and(|asked| asked == "full") {
                eprintln!("in a run: {panic}\n{}", std::backtrace::Backtrace::force_capture());
            }
            if let Some(place) = panic.location() {
                let path = place.file();
                // Where the standard library asks the system for threads: madsim lets that fail, and a failure there is
                // asserted to be impossible.
                let starting_a_thread = path.contains("library/std/src/sys/") && path.contains("thread");
                // The file's name alone: where the sources lie differs from machine to machine.
                let file = path.rsplit('/').next().unwrap_or_default();
                let text = panic.payload_as_str().unwrap_or("no message");
                PANICKED.set(match starting_a_thread {
                    true => Panic::Thread,
                    false => Panic::Other(format!("{text} ({file}:{})", place.line())),
                });
            }
        }));
    });
}
