"""Times each command and each output, at a usual size and at ten times that, in plain runs of the same input."""

import argparse
import datetime
import json
import random
import shlex
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from compare import existing_path, measure

GROWTH = 10


@dataclass(frozen=True)
class Input:
    """The words that select a scenario, and the commands to time. `{}` stands for those words."""

    name: str
    usual_size: int
    write: Callable[[Path, int], str]
    commands: tuple[str, ...]


def write_network(_folder: Path, nodes: int) -> str:
    return f"crash-mid-batch --set nodes={nodes} --set load.bursts={nodes}"


def write_log(folder: Path, rows: int) -> str:
    dice = random.Random(1)
    lines = (f"{row * 50},u{dice.randrange(rows // 100)}\n" for row in range(rows))
    (folder / "log.csv").write_text("time_ms,sender\n" + "".join(lines))
    return f"steady-guard --set traffic.log={folder}/log.csv"


def write_script(folder: Path, faults: int) -> str:
    entries = (
        f'{{ at_us = "{1000 + index}ms", do = "process-crash", node = {index % 5}, down_us = "20ms" }},\n'
        for index in range(faults)
    )
    (folder / "script.toml").write_text(f'format = 1\nname = "script"\nnodes = 5\nscript = [\n{"".join(entries)}]\n')
    return f"{folder}/script.toml"


def write_fleet(_folder: Path, kiosks: int) -> str:
    gateways = f"--set groups.gateways.nodes={max(2, kiosks // 40)}"
    return f"fleet --set groups.kiosks.nodes={kiosks} {gateways}"


INPUTS = (
    Input(
        "nodes",
        50,
        write_network,
        (
            "run {} --json",
            "run {} --out OUT/a",
            "run {} --check",
            "plan {}",
            "replay OUT/a/plan.json",
            "replay OUT/a/plan.json --columns",
            "replay OUT/a/plan.json --all --json",
            "compare OUT/a OUT/a",
        ),
    ),
    Input("rows of a log", 20_000, write_log, ("size {}", "plan {}")),
    Input("kiosks", 24, write_fleet, ("size {} --vary traffic.scale=1..100", "size {}")),
    Input("scripted faults", 500, write_script, ("run {} --out OUT/a", "plan {}")),
)


def time_commands(binary: Path, source: Input, size: int) -> Iterator[float]:
    """Yields the CPU seconds of a plain run, and then the ratio of each command to it."""
    with tempfile.TemporaryDirectory() as folder:
        words = source.write(Path(folder), size)
        plain = measure(binary, "run", *shlex.split(words), exit_code=None).cpu_seconds
        yield plain
        for command in source.commands:
            arguments = shlex.split(command.format(words).replace("OUT", folder))
            yield measure(binary, *arguments, exit_code=None).cpu_seconds / plain


def time_history(binary: Path, nights: int) -> Iterator[float]:
    """Yields the CPU seconds of a short nightly run after so many nights, and the megabytes of its trend report."""
    with tempfile.TemporaryDirectory() as folder:
        history = Path(folder) / "history.jsonl"
        command = ("nightly", "starter", "--seeds", 1, "--history", history, "--out", Path(folder) / "out")
        measure(binary, *command, exit_code=None)
        night = json.loads(history.read_text())
        night["scenarios"] = {f"copy-{index}": night["scenarios"]["starter"] for index in range(60)}
        days = (datetime.date(2020, 1, 1) + datetime.timedelta(index) for index in range(nights))
        history.write_text("".join(json.dumps(night | {"at": f"{day}T00:00:00Z"}) + "\n" for day in days))
        yield measure(binary, *command, exit_code=None).cpu_seconds
        yield (Path(folder) / "out/nightly.html").stat().st_size / 1e6


def print_rows(labels: list[str], usual: Iterator[float], large: Iterator[float]) -> None:
    for label, first, second in zip(labels, usual, large, strict=True):
        print(f"{label:48}{first:9.2f}{second:9.2f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=existing_path, help="the groundhog binary to measure")
    binary = parser.parse_args().binary
    for source in INPUTS:
        sizes = (source.usual_size, GROWTH * source.usual_size)
        labels = [f"run of {sizes[0]:,} and {sizes[1]:,} {source.name}, CPU s"]
        labels += ["  " + command.replace(" {}", "") for command in source.commands]
        print_rows(labels, *(time_commands(binary, source, size) for size in sizes))
    labels = ["nightly after 36 and 365 nights, CPU s", "  nightly.html, MB"]
    print_rows(labels, time_history(binary, 36), time_history(binary, 365))


if __name__ == "__main__":
    main()
