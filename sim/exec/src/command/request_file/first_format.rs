//! Recognises a request file that 0.1.4 could read. That release sent a misplaced placeholder as text, so such
//! a file gets a warning where a newer one gets an error.

use toml::{Table, Value};

/// Whether a valid request file uses only the keys and the forms of 0.1.4.
pub fn is_request_file_of_0_1_4(text: &str) -> bool {
    let is_list = |value: &Value, is_item: fn(&Value) -> bool| {
        value.as_array().is_some_and(|items| items.iter().all(is_item))
    };
    let is_released = |(key, value): (&String, &Value)| match key.as_str() {
        "request" | "body" => value.is_str(),
        "headers" => value.as_table().is_some_and(|headers| headers.values().all(Value::is_str)),
        "acted" => {
            value.get("log").is_some()
                || value.get("status").is_some_and(|list| is_list(list, Value::is_integer))
        }
        "expected_refusals" => is_list(value, Value::is_str),
        _ => false,
    };
    text.parse::<Table>().is_ok_and(|file| file.iter().all(is_released))
}
