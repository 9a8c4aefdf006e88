//! `groundhog calibrate`: writes a machine profile of this machine.

#[cfg(feature = "builtin")]
use crate::builtin::streams::bench::admissions::time_admission;
use crate::calibration::scratch_directory;
use crate::calibration::{DEFAULT_ROUNDS, calibrate, warn_of_debug_build};
use crate::error::Result;
use crate::input::scenario_file::profile::is_profile;
use crate::process::output_file::check_replaceable;
use crate::results::exit::{check_writable, folder_timestamp, interrupted, print_answer, print_failures};
use crate::runner::campaign::monitor::{Limits, Monitor};
use clap::Args;
use groundhog_reports::Exit;
use std::path::PathBuf;

#[derive(Args)]
pub struct Arguments {
    /// A directory on the disk to measure. A subdirectory is created and removed again [default: the temporary directory]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Write the profile to this file as well as to standard output.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Number of measurement rounds. Each creates about 480 small files and issues about 360 flushes.
    #[arg(long, value_name = "N", default_value_t = DEFAULT_ROUNDS, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
}

/// Without the built-in protections, there is no admission to time.
#[cfg(not(feature = "builtin"))]
fn time_admission(_: &std::path::Path) -> Result<u64> {
    Ok(0)
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    // An existing file may be a device such as /dev/stdout, in whose folder no file can be created.
    if let Some(path) = arguments.out.as_ref().filter(|path| !path.exists()) {
        check_writable(path).map_err(|why| format!("--out: {why}"))?;
    }
    if let Some(path) = &arguments.out {
        check_replaceable(path, "machine profile", is_profile).map_err(|why| format!("--out: {why}"))?;
    }
    let scratch = scratch_directory::create(arguments.dir.as_deref())?;
    let comment = format!(
        "Calibrated on {} at {}.",
        scratch_directory::describe_location(&scratch),
        folder_timestamp()
    );
    let monitor = Monitor::listen(Limits::NONE)?;
    let on_forced_exit =
        || print_failures(&[interrupted("the calibration was stopped")], /* json */ false);
    warn_of_debug_build();
    let profile = monitor.enforce_limits(&on_forced_exit, || {
        calibrate(
            &scratch_directory::subdirectory(&scratch, "calibration"),
            arguments.rounds,
            time_admission,
            &monitor.stop,
        )
    });
    scratch_directory::remove(scratch);
    // A calibration that did stop is reported in the same way.
    if monitor.is_stopped() {
        return Ok(on_forced_exit());
    }
    let profile = profile?.to_toml(&comment);
    // Printed first, so that the measurement is not lost if the file cannot be written.
    let exit = print_answer(&profile)?;
    if let Some(path) = &arguments.out {
        std::fs::write(path, &profile)
            .map_err(|error| format!("--out: cannot write {}: {error}", path.display()))?;
    }
    Ok(exit)
}
