//! The secrets of a command reach no output, and a printed command reads them from the environment.

use super::Project;
use crate::common::{assert_exit, exit, repeat_command, run_in_shell_at};

const PROGRAM: &str = "--no-trace -- env TOKEN=hunter2 URL=redis://:hunter3@db sh program.sh";

#[test]
#[ignore = "slow"]
fn no_output_has_a_secret_and_printed_commands_still_work() {
    let script = format!(
        "[ \"$TOKEN $URL\" = 'hunter2 redis://:hunter3@db' ] || exit 1\n\
         [ $1 = exit ] && echo \"no $URL for $TOKEN\" >&2 && exit 1\n{}",
        include_str!("markers.sh")
    );
    let scenario = "format = 1\nname = 'one'\nnodes = 2\ncrashes.power_per_mille = 0\n\
         script = [{ at_us = '1s', do = 'send', node = 1, to = 0 }]";
    let project = Project::new().with_file("program.sh", &script).with_file("one.toml", scenario);
    let shell = |line: &str| run_in_shell_at(&project.path(""), line);

    let update =
        format!("baseline update --scenario one.toml --baselines out/kept --reason new {PROGRAM} nosync");
    let updated = project.assert_run(&update, exit::SUCCESS, "export TOKEN, REDIS_PASSWORD");
    let exited = project.assert_run(
        &format!("exec --seed 0 --out out/a {PROGRAM} exit"),
        exit::INCOMPLETE,
        "no redis://:(hidden)@db for (hidden)",
    );
    let failed = project.assert_run(
        &format!("exec --no-shrink --out out/b {PROGRAM} forget"),
        exit::FAILED,
        "acted-once",
    );
    assert!(!(updated + &exited + &failed).contains("hunter"));
    assert_exit(&shell("grep -r hunter out"), 1, "");

    let repeat = repeat_command(&failed);
    assert_exit(
        &shell(&format!("TOKEN=hunter2; REDIS_PASSWORD=hunter3; {repeat}")),
        exit::FAILED,
        "acted-once",
    );
}

#[test]
fn no_file_has_an_argument_and_no_output_has_a_secret_of_the_environment() {
    // The second secret crosses the point at which a long line is cut.
    let script = r#"printf 'no key %s\n%0995d%s\n' "$PAYMENTS_SECRET_KEY" 0 "$PAYMENTS_SECRET_KEY" >&2
        echo "no $DATABASE_URL" >&2"#;
    let project = Project::new().with_file("program.sh", script);
    let shell = |line: &str| run_in_shell_at(&project.path(""), line);
    let mut command =
        project.command("exec --no-trace --out out -- sh program.sh -a unnamed1 --hmac unnamed2");
    command.env("PAYMENTS_SECRET_KEY", "hunter-123456").env("DATABASE_URL", "postgres://app:hunter2@db/app");
    let text = assert_exit(&command.output().unwrap(), exit::INCOMPLETE, "no key (hidden)");
    assert!(!text.contains("hunt") && repeat_command(&text).ends_with("--hmac unnamed2"), "{text}");
    assert_exit(&shell("grep -rE 'hunt|unnamed' out"), 1, "");

    let summary = std::fs::read(project.path("out/summary.json")).unwrap();
    let summary: serde_json::Value = serde_json::from_slice(&summary).unwrap();
    let stored = summary["failures"][0]["repeat"].as_str().unwrap();
    assert_exit(&shell(&format!("COMMAND='sh program.sh'; {stored}")), exit::INCOMPLETE, "no key");
}

#[test]
#[ignore = "needs python3"]
fn a_secret_is_hidden_in_its_usual_escaped_forms() {
    let script = "import json, os, sys, urllib.parse\nsecret = os.environ['DB_PASSWORD']\n\
        sys.exit(f'{json.dumps(secret)} {secret!r} {secret.encode()} {urllib.parse.quote(secret)}')";
    let project = Project::new().with_file("program.py", script);
    let mut command = project.command("exec --no-trace --seed 0 -- python3 program.py");
    let output = command.env("DB_PASSWORD", r#"hunt"é\er"#).output().unwrap();
    assert_exit(&output, exit::INCOMPLETE, r#""(hidden)" '(hidden)' b'(hidden)' (hidden)"#);
}

/// Asserts that no file below `out` contains the text.
fn assert_in_no_file(project: &Project, text: &str) {
    assert!(project.path("out/summary.json").exists());
    assert_exit(&run_in_shell_at(&project.path(""), &format!("grep -r {text} out")), 1, "");
}

#[test]
fn only_the_terminal_shows_what_a_program_printed() {
    let ready = r#"read -r line; echo '{"ready":true}'"#;
    let refusal = r#"{"verdict":"refuse","reason":"cannot reach unknown@db"}"#;
    for (script, code) in [
        ("echo unknown >&2".to_owned(), exit::INCOMPLETE),
        ("read -r line; echo unknown; read -r line".to_owned(), exit::INCOMPLETE),
        (r#"read -r line; echo '{"ready":"unknown"}'; read -r line"#.to_owned(), exit::INCOMPLETE),
        (format!("{ready}; read -r line; echo unknown >&2"), exit::FAILED),
        (format!("{ready}; while read -r line; do echo '{refusal}'; done"), exit::FAILED),
    ] {
        let project = Project::new().with_file("program.sh", &script.replace("unknown", "unknown-secret"));
        let line = "exec --no-trace --seeds 1 --no-shrink --out out -- sh program.sh";
        project.assert_run(line, code, "unknown-secret");
        assert_in_no_file(&project, "unknown-secret");
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn the_values_of_a_request_file_are_hidden_everywhere_and_a_response_is_in_no_file() {
    let request = "request = 'POST /hook?a=planted-in-path'\nheaders = { A = 'Bearer planted-in-header', B = '{signature}' }\n\
        body = { id = '{id}', a = 'planted-in-body' }\nacted.command = 'true'\nacknowledged = 200\n\
        signature = { hmac = 'sha256', key = 'planted-key', of = '{body}', encoding = 'hex' }";
    let project =
        Project::new().with_file("hook.toml", request).with_file("quotes.py", include_str!("quotes.py"));
    let line = "exec --seeds 1 --no-shrink --out out --http hook.toml -- python3 quotes.py {listen}";
    let text = project.assert_run(line, exit::FAILED, "unknown-in-body (hidden)");
    assert!(text.contains("unknown-in-output") && !text.contains("planted"), "{text}");
    assert_in_no_file(&project, "-E 'planted|unknown-in'");
}

#[test]
#[ignore = "needs strace"]
fn an_unchanged_file_of_the_image_is_not_copied_to_the_output() {
    let project = Project::new();
    std::fs::create_dir(project.path("image")).unwrap();
    let project = project.with_file("image/key", "planted-key").with_file("image/state", "old");
    let script = format!("echo new >state; sync\n{}", include_str!("markers.sh"));
    let project = project.with_file("program.sh", &script);
    let line = "exec --seeds 1 --no-shrink --image image --out out -- sh program.sh nosync";
    project.assert_run(line, exit::FAILED, "after crash");
    assert!(project.path("out/exec-0/acted-once-files/state").exists());
    assert_in_no_file(&project, "planted-key");
}

#[test]
#[ignore = "needs strace"]
fn a_secret_in_the_name_of_a_file_is_hidden() {
    let script = format!("echo cached >\"cache-$API_TOKEN\"\n{}", include_str!("markers.sh"));
    let project = Project::new().with_file("program.sh", &script);
    let mut command = project.command("exec --seeds 1 --no-shrink --out out -- sh program.sh nosync");
    let text = assert_exit(&command.env("API_TOKEN", "planted-token").output().unwrap(), exit::FAILED, "");
    assert!(!text.contains("planted"), "{text}");
    assert_exit(&run_in_shell_at(&project.path(""), "grep -rl 'cache-(hidden)' out"), 0, "trace.json");
    assert_in_no_file(&project, "planted-token");
}
