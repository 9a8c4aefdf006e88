//! The [`Machine`] of an engine that gets random calls. It passes each call on to the simulated one, varies what that
//! always does alike, and notes the [circumstances](super::circumstances) of later refusals.

use super::answers::Answer;
use super::caller::{Caller, locked};
use super::engine::Unit;
use super::settings::{Setting, Settings};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, FileHandle};
use groundhog_engine::host::observe::{Reported, commit::CommitEvent};
use groundhog_engine::host::{Host, Machine, Unscheduled, Work};
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// How a machine differs from the simulated one.
#[derive(Clone, Copy, Default)]
pub struct MachineOptions {
    concurrent_files: Option<NonZeroUsize>,
    /// As on the real machine, a series of renames is reported only once it has ended.
    reports_renames_late: bool,
    /// The engine need not wait for its processor, as by default.
    has_free_processor: bool,
    /// An admission waits for the processor.
    charges_admissions: bool,
    has_late_timers: bool,
    /// The machine shuts down while the engine opens, in every second boot.
    interrupts_opens: bool,
}

impl MachineOptions {
    pub fn read(settings: &mut Settings) -> Self {
        let files =
            settings.read_given(Setting { unit: Unit::UpTo(8), ..Setting::new("concurrent_files", 2) });
        Self {
            concurrent_files: files.and_then(|files| NonZeroUsize::new(files as usize)),
            reports_renames_late: settings.flag("late_renames"),
            has_free_processor: settings.flag("free_processor"),
            charges_admissions: settings.flag("charged_admissions"),
            has_late_timers: settings.flag("late_timers"),
            interrupts_opens: settings.flag("interrupted_opens"),
        }
    }

    pub fn host(self, caller: &Caller) -> Host {
        if self.interrupts_opens && caller.peer.life().0 % 2 == 1 {
            caller.shut_down();
        }
        let simulated = caller.peer.host().clone();
        Host::new(Arc::new(CalledMachine {
            simulated,
            caller: caller.clone(),
            options: self,
            latest_ns: 0.into(),
        }))
    }
}

struct CalledMachine {
    simulated: Host,
    caller: Caller,
    options: MachineOptions,
    /// The latest reading of the monotonic clock.
    latest_ns: AtomicU64,
}

impl CalledMachine {
    /// Notes how a disk call ends. An engine also uses calls to learn whether a file exists, which are no failures.
    fn watched<'a, T: 'a>(
        &self,
        call: BoxFuture<'a, Result<T, DiskError>>,
        done: Answer,
        failed: Answer,
    ) -> BoxFuture<'a, Result<T, DiskError>> {
        let caller = self.caller.clone();
        let note = move |result: &Result<T, DiskError>| match result {
            Ok(_) => caller.answered(done),
            Err(DiskError { kind: DiskErrorKind::NotFound | DiskErrorKind::AlreadyExists, .. }) => {}
            Err(_) => {
                locked(&caller.circumstances).disk_failed_in = Some(caller.peer.life());
                caller.answered(failed);
            }
        };
        call.inspect(note).boxed()
    }
}

impl Machine for CalledMachine {
    fn wall_now(&self) -> WallMs {
        let now = self.simulated.wall_now();
        let has_fallen = locked(&self.caller.circumstances).add_reading(now);
        self.caller.answered(if has_fallen { Answer::WallClockFalls } else { Answer::WallClockRises });
        now
    }

    fn monotonic_now(&self) -> MonotonicNs {
        let now = self.simulated.monotonic_now();
        let is_same = self.latest_ns.swap(now.0, Ordering::Relaxed) == now.0;
        self.caller.answered(if is_same { Answer::SameInstant } else { Answer::LaterInstant });
        now
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        if self.options.has_late_timers {
            self.caller.answered(Answer::SleepLate);
            return self.simulated.sleep(duration + Duration::from_millis(1));
        }
        self.caller.answered(Answer::SleepOnTime);
        self.simulated.sleep(duration)
    }

    fn spawn(&self, name: &'static str, task: BoxFuture<'static, ()>) -> Result<(), Unscheduled> {
        if self.caller.is_shutting_down() {
            self.caller.answered(Answer::NotSpawned);
            return Err(Unscheduled);
        }
        self.caller.answered(Answer::Spawned);
        Machine::spawn(&*self.simulated, name, task)
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        self.watched(self.simulated.disk(request), Answer::RequestDone, Answer::RequestFailed)
    }

    fn write_and_flush_data(
        &self,
        file: FileHandle,
        offset: u64,
        bytes: Bytes,
    ) -> BoxFuture<'_, Result<(), DiskError>> {
        let call = self.simulated.write_and_flush_data(file, offset, bytes);
        self.watched(call, Answer::DataFlushed, Answer::DataNotFlushed)
    }

    fn write_file(&self, path: DiskPath, bytes: Bytes) -> BoxFuture<'_, Result<(), DiskError>> {
        self.watched(self.simulated.write_file(path, bytes), Answer::FileWritten, Answer::FileNotWritten)
    }

    fn rename_all<'a>(
        &'a self,
        renames: Vec<(DiskPath, DiskPath)>,
        on_renamed: &'a mut (dyn FnMut() + Send),
    ) -> BoxFuture<'a, Result<(), DiskError>> {
        if !self.options.reports_renames_late {
            return self.watched(
                self.simulated.rename_all(renames, on_renamed),
                Answer::Renamed,
                Answer::NotRenamed,
            );
        }
        let call = async move {
            let mut renamed = 0;
            let result = self.simulated.rename_all(renames, &mut || renamed += 1).await;
            (0..renamed).for_each(|_| on_renamed());
            result
        };
        self.watched(call.boxed(), Answer::RenamedAtOnce, Answer::NotRenamed)
    }

    fn concurrent_files(&self) -> Option<NonZeroUsize> {
        let files = self.options.concurrent_files.or(self.simulated.concurrent_files());
        self.caller.answered(if files.is_some() { Answer::ChosenFiles } else { Answer::DefaultFiles });
        files
    }

    fn close(&self, file: FileHandle) {
        self.simulated.close(file);
    }

    fn charge(&self, work: Work) -> BoxFuture<'static, ()> {
        if self.options.has_free_processor {
            self.caller.answered(Answer::WorkIsFree);
            return ready(()).boxed();
        }
        self.caller.answered(Answer::WorkTakesTime);
        self.simulated.charge(work)
    }

    fn charge_admission(&self) -> Option<BoxFuture<'static, ()>> {
        let wait = if self.options.charges_admissions {
            Some(self.simulated.charge(Work { signatures: 1, ..Work::default() }))
        } else {
            self.simulated.charge_admission()
        };
        self.caller.answered(if wait.is_some() {
            Answer::AdmissionTakesTime
        } else {
            Answer::AdmissionIsFree
        });
        wait
    }

    fn observe(&self, event: CommitEvent<'_>) {
        self.simulated.observe(event);
    }

    fn needs_state_digest(&self, failed_batches: u64, records: usize) -> bool {
        self.simulated.needs_state_digest(failed_batches, records)
    }

    fn report(&self, event: &dyn Reported) {
        self.simulated.report(event);
    }
}
