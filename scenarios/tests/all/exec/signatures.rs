//! A replay spells its signature in another valid way. `spellings.py` describes its arguments.

use super::Project;
use crate::common::exit;

#[test]
#[ignore = "needs python3"]
fn the_text_of_a_signature_is_no_id() {
    let scenario =
        "format = 1\nname = 'one'\nnodes = 2\nscript = [{ at_us = '10ms', do = 'send', node = 1, to = 0 }]";
    for encoding in ["hex", "base64"] {
        let request = format!(
            "request = 'POST /'\nheaders.Signature = '{{signature}}'\nbody = '{{id}}'\nacted.command = 'cat done'\n\
             acknowledged = 200\nsignature = {{ hmac = 'sha256', key = 'test', of = '{{body}}', encoding = '{encoding}' }}"
        );
        let project = Project::new()
            .with_file("one.toml", scenario)
            .with_file("hook.toml", &request)
            .with_file("spellings.py", include_str!("spellings.py"));
        let line = |kept| {
            format!(
                "exec --scenario one.toml --seed 0 --http hook.toml -- python3 spellings.py {{listen}} {encoding} {kept}"
            )
        };
        project.assert_run(&line("text"), exit::FAILED, "an id that is the text of the signature");
        project.assert_run(&line("bytes"), exit::SUCCESS, "PASSED");
        project.assert_run(&line("strict"), exit::SUCCESS, "PASSED");
    }
}
