//! Weighs the work of real processes for the budget of a survey. The unit is one request in JSON lines.

use crate::boot::event::{ProgramEvent, Step};
use crate::command::ExternalProgram;
use groundhog_core::ledger::event::Event;

const FILE_OPERATION: u64 = 2;
const HTTP_REQUEST: u64 = 10;
const SERVER_CALL: u64 = 5;

pub fn work_of(event: &Event<'_>) -> u64 {
    match event.seen::<ProgramEvent>().map(|event| event.step) {
        Some(Step::Asked { .. }) if ExternalProgram::http().is_some() => HTTP_REQUEST,
        Some(Step::Asked { .. }) => 1,
        Some(Step::Called { .. }) => SERVER_CALL,
        None if matches!(event, Event::DiskAnswered { .. }) => FILE_OPERATION,
        _ => 0,
    }
}
