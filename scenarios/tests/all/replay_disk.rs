//! `groundhog replay --disk`: the files of a node at a given time.

use crate::common::{assert_exit, exit, groundhog_in};

#[test]
fn a_store_has_only_the_records_from_before_the_given_time() {
    for (protection, noun) in [("streams", "receiver stream"), ("guard", "peer")] {
        let folder = tempfile::tempdir().unwrap();
        let scenario = format!(
            r#"
            format = 1
            name = "two"
            protection = "{protection}"
            nodes = 3
            script = [{{ at_us = "1s", do = "send", node = 1, to = 0 }}, {{ at_us = "3s", do = "send", node = 2, to = 0 }}]"#
        );
        std::fs::write(folder.path().join("two.toml"), scenario).unwrap();
        let run = |line: &str, code, expected: &str| {
            assert_exit(
                &groundhog_in(folder.path(), &Vec::from_iter(line.split_whitespace())),
                code,
                expected,
            )
        };
        run("run two.toml --out out", exit::SUCCESS, "");
        for (options, moment, records) in [("a/b --at 2", "just before", 1), ("c", "at the end", 2)] {
            let text = run(&format!("replay out/plan.json --node 0 --disk {options}"), exit::SUCCESS, moment);
            run(
                &text[text.find("store list").expect("a command")..],
                exit::SUCCESS,
                &format!("{records} {noun}"),
            );
        }
        run("replay out/plan.json --node 0 --disk c", exit::ERROR, "use a new or empty folder");
        let empty = folder.path().join("empty");
        std::fs::create_dir(&empty).unwrap();
        let here = groundhog_in(&empty, &["replay", "../out/plan.json", "--node", "0", "--disk", "."]);
        assert_exit(&here, exit::SUCCESS, "store list");
        run("replay out/plan.json --disk d", exit::ERROR, "needs --node");
        run("replay out/plan.json --disk d --node 0 --max-polls 5", exit::INCOMPLETE, "not written");
    }
}
