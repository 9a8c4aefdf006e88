"""Builds one binary with every mutant and regression, from a copy of the working tree.

Each edit is wrapped in a macro of `switch.rs`, which enables it at run time. The work folder holds the edited
copy in `tree/`, cargo's output in `target/`, and the ids of mutants that do not compile in `rejected.txt`.
"""

import json
import os
import subprocess
from pathlib import Path

from errors import MeasurementError
from mutants import Mutant
from regressions import Regression


def mutated_sources(root: Path, mutants: list[Mutant], regressions: list[Regression]) -> dict[Path, bytes]:
    """The content of every file that git does not ignore, with the edits and the switch module added."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    listing = subprocess.run(command, cwd=root, check=True, stdout=subprocess.PIPE, text=True)
    paths = [Path(name) for name in listing.stdout.split("\0")]
    sources = {path: (root / path).read_bytes() for path in paths if (root / path).is_file()}
    for mutant in mutants:
        lines = sources[mutant.path].split(b"\n")
        lines[mutant.line - 1] = mutant.replacement.encode()
        sources[mutant.path] = b"\n".join(lines)
    for regression in regressions:
        text_lines = sources[regression.path].decode().split("\n")
        regression.apply(text_lines)
        sources[regression.path] = "\n".join(text_lines).encode()
    sources[Path("engine/src/switch.rs")] = Path(__file__).with_name("switch.rs").read_bytes()
    # Macros are only visible to later modules, so the switch is declared first. That is at the first blank
    # line, which ends the crate's documentation.
    crate_root = Path("engine/src/lib.rs")
    sources[crate_root] = sources[crate_root].replace(b"\n\n", b"\n\n#[macro_use]\nmod switch;\n", 1)
    return sources


def write_tree(tree: Path, sources: dict[Path, bytes]) -> None:
    """Makes `tree` hold exactly `sources`. Unchanged files are not written, so that cargo rebuilds less."""
    for file in list(tree.rglob("*")):
        if file.is_file() and file.relative_to(tree) not in sources:
            file.unlink()
    for path, content in sources.items():
        file = tree / path
        if not file.exists() or file.read_bytes() != content:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)


def compile_tree(work: Path, mutants: list[Mutant], action: tuple[str, ...]) -> set[str]:
    """Runs cargo on the edited copy, and returns the ids of the mutants whose lines do not compile."""
    command = [os.environ.get("CARGO", "cargo"), *action, "--quiet"]
    command += ["--message-format=json", f"--target-dir={work / 'target'}"]
    # The repository's rustc wrapper only affects tests, and its copy is not executable.
    environment = os.environ | {"RUSTC_WORKSPACE_WRAPPER": ""}
    result = subprocess.run(command, cwd=work / "tree", env=environment, check=False, stdout=subprocess.PIPE)
    messages = [json.loads(line).get("message") for line in result.stdout.splitlines()]
    errors = [message for message in messages if message and message["level"] == "error"]
    error_lines = {(span["file_name"], span["line_start"]) for error in errors for span in error["spans"]}
    rejected = {mutant.id for mutant in mutants if (str(mutant.path), mutant.line) in error_lines}
    if result.returncode != 0 and not rejected:
        raise MeasurementError("the build failed\n" + "".join(error["rendered"] for error in errors))
    return rejected


def rejected_ids(work: Path) -> set[str]:
    """The ids of the mutants that earlier builds found not to compile."""
    file = work / "rejected.txt"
    return set(file.read_text().split()) if file.exists() else set()


def check_regressions(root: Path, work: Path, regressions: list[Regression]) -> None:
    """Fails unless the regressions compile. It takes a fraction of the time of a build."""
    write_tree(work / "tree", mutated_sources(root, [], regressions))
    compile_tree(work, [], ("check", "--package=groundhog-engine", "--all-features"))


def build(root: Path, work: Path, mutants: list[Mutant], regressions: list[Regression]) -> None:
    """Compiles repeatedly, each time without the mutants that were rejected, until the build succeeds."""
    rejected = rejected_ids(work)
    while True:
        viable = [mutant for mutant in mutants if mutant.id not in rejected]
        write_tree(work / "tree", mutated_sources(root, viable, regressions))
        newly_rejected = compile_tree(work, viable, ("build", "--workspace"))
        if not newly_rejected:
            break
        rejected |= newly_rejected
    (work / "rejected.txt").write_text("\n".join(sorted(rejected)))
