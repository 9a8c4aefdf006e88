//! The limits of a whole traffic log. Unlike `judge`, its reader keeps every row in memory.

use crate::input::logs::lines::Lines;
use groundhog_core::plan::traffic::MAX_MESSAGES;
use groundhog_core::words::count;

/// A log has more lines than messages, and JSON has nested objects.
const MAX_LINES: u64 = 2 * MAX_MESSAGES;
const MAX_OBJECTS: u64 = 3 * MAX_MESSAGES;

const MAX_GIB: u64 = 16;
const MAX_JSON_MIB: u64 = 512;

/// Fails if more has been read than a log of lines may have.
pub fn check_progress(lines: &Lines<'_>) -> Result<(), String> {
    let last_line = lines.number as u64 - 1;
    if (last_line > MAX_LINES && !lines.is_json()) || lines.bytes_read > MAX_GIB << 30 {
        let max_lines = count(MAX_LINES);
        return Err(format!("a log may have {max_lines} lines and {MAX_GIB} GiB; use only its busiest part"));
    }
    Ok(())
}

/// Measures an array or indented objects before they are parsed, which takes a hundred times as long.
pub fn check_json(lines: &mut Lines<'_>) -> Result<(), String> {
    let max_bytes = MAX_JSON_MIB << 20;
    let braces = memchr::memchr_iter(b'{', lines.preload(max_bytes)?).count();
    if braces as u64 > MAX_OBJECTS || lines.bytes_read > max_bytes {
        return Err(format!(
            "a JSON array or indented JSON may have {MAX_JSON_MIB} MiB and {} objects; use only its busiest part, or \
             write one object per line",
            count(MAX_OBJECTS)
        ));
    }
    Ok(())
}
