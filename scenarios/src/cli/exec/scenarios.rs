//! The built-in scenarios for an external program. `--no-trace` and `--server` each select their own list.

/// Built-in scenarios, each as its name and its TOML text. The first is the default.
pub type Scenarios = &'static [(&'static str, &'static str)];

/// The scenarios for a program whose system calls are traced.
pub const TRACED_SCENARIOS: Scenarios = &[
    ("exec", include_str!("../../../exec/exec.toml")),
    ("exec-sweep", include_str!("../../../exec/exec-sweep.toml")),
    ("steady-exec", include_str!("../../../exec/steady-exec.toml")),
];

/// The scenarios for `--no-trace`.
pub const UNTRACED_SCENARIOS: Scenarios =
    &[("exec-process-crashes", include_str!("../../../exec/exec-process-crashes.toml"))];

/// The scenarios for `--server`. Only the default differs from [`TRACED_SCENARIOS`].
pub const SERVER_SCENARIOS: Scenarios = &[
    ("exec-server", include_str!("../../../exec/exec-server.toml")),
    TRACED_SCENARIOS[1],
    TRACED_SCENARIOS[2],
];

/// The name of the default scenario of a list.
pub const fn default_name(scenarios: Scenarios) -> &'static str {
    let (name, _toml) = scenarios[0];
    name
}
