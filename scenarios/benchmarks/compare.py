"""Measures the speed of a groundhog binary beside an earlier one, plain madsim and turmoil."""

import argparse
import json
import math
import os
import shlex
import subprocess
import sys
import tempfile
import time
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent

# Enough messages for about a second. turmoil's cost per message grows with the number of links.
MESSAGES = 500_000
PEER_MESSAGES = {"madsim": MESSAGES, "turmoil": 10_000}


@dataclass(frozen=True)
class Measurement:
    cpu_seconds: float
    real_seconds: float
    peak_mib: int
    output: str


# A label, the measured value, and optionally that of the baseline or of another simulator.
Row = tuple[str, list[float]]


def measure(binary: Path, *arguments: object, exit_code: int = 0) -> Measurement:
    command = [str(word) for word in (binary, *arguments)]
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile("w+") as output:
        started = time.monotonic()
        process = subprocess.Popen(command, cwd=folder, stdout=output)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode != exit_code:
            raise subprocess.CalledProcessError(process.returncode, shlex.join(command))
        output.seek(0)
        real_seconds = time.monotonic() - started
        return Measurement(usage.ru_utime + usage.ru_stime, real_seconds, usage.ru_maxrss // 1024, output.read())


def seed(options: argparse.Namespace) -> Iterator[Row]:
    seeds = 100
    command = ("run", options.catalogue / "crash-mid-batch.toml", "--seeds", seeds, "--jobs", 1)
    seconds = [measure(binary, *command).cpu_seconds for binary in options.binaries]
    yield "crash-mid-batch, seeds/s", [seeds / elapsed for elapsed in seconds]


def catalogue(options: argparse.Namespace) -> Iterator[Row]:
    """The seeds of `run all --seeds 20`, from files, so that both binaries run the same scenarios."""
    seconds = [0.0 for _ in options.binaries]
    total_seeds = 0
    for file in sorted(options.catalogue.glob("*.toml")):
        share = tomllib.loads(file.read_text()).get("seeds_per_thousand", 1000)
        seeds = math.ceil(20 * share / 1000)
        total_seeds += seeds
        for index, binary in enumerate(options.binaries):
            seconds[index] += measure(binary, "run", file, "--seeds", seeds).cpu_seconds
    yield "catalogue, seeds/h", [total_seeds * 3600 / elapsed for elapsed in seconds]


def world(options: argparse.Namespace) -> Iterator[Row]:
    command = ("bench", "world", "--repeat", 1, "--json")
    tables = [json.loads(measure(binary, *command).output) for binary in options.binaries]
    for rows in zip(*tables, strict=True):
        yield f"{rows[0]['what']}, {rows[0]['nodes']} nodes", [row["reached"] for row in rows]


def peers(options: argparse.Namespace) -> Iterator[Row]:
    """Each row has the rate of a Program, and that of the same tasks on another simulator."""
    build = ["cargo", "build", "--quiet", "--release", "--locked", "--target-dir=target"]
    # madsim only has a simulated runtime with this flag.
    flags = {"CARGO_ENCODED_RUSTFLAGS": "--cfg\x1fmadsim"}
    subprocess.run(build, cwd=HERE / "peers", env=os.environ | flags, check=True)
    binary = HERE / "peers/target/release/peer-simulators"
    command = ("bench", "world", "--tasks", "--messages", MESSAGES, "--repeat", 1, "--json")
    rows = json.loads(measure(options.binaries[0], *command).output)
    rates = {row["nodes"]: row["reached"] for row in rows}
    for simulator, messages in PEER_MESSAGES.items():
        for nodes in (10, 100):
            run = measure(binary, simulator, nodes, messages // nodes)
            peer_rate = int(run.output) / run.cpu_seconds
            yield f"messages/s beside {simulator}, {nodes} nodes", [rates[nodes], peer_rate]


def scale(options: argparse.Namespace) -> Iterator[Row]:
    """Only the current binary, because an earlier one may need hours."""
    for nodes in (250, 10_000):
        command = ("run", "all-faults", "--set", f"nodes={nodes}", "--watchdog", "1h", "--json")
        run = measure(options.binaries[0], *command)
        events = json.loads(run.output)["events"]
        yield f"all-faults, {nodes} nodes, us/event", [run.cpu_seconds * 1e6 / events]
        yield f"all-faults, {nodes} nodes, peak MiB", [run.peak_mib]


def self_test(options: argparse.Namespace) -> Iterator[Row]:
    seconds = [measure(binary, "self-test").cpu_seconds for binary in options.binaries]
    yield "self-tests/h", [3600 / elapsed for elapsed in seconds]


def redis(options: argparse.Namespace) -> Iterator[Row]:
    """Each row has the real time on two cores, and its goal. This interpreter must have the redis package."""
    server = "redis-server --bind 127.0.0.1 --port {port} --appendonly yes --appendfsync always"
    replica = HERE.parent / "own/exec/redis_replica.py"
    command = ("exec", "--jobs", 2, "--server", server, "--", sys.executable, replica, "{port}")
    race = measure(options.binaries[0], *command, "--get-then-set", exit_code=1)
    yield "Redis race found and shrunk, real s", [race.real_seconds, 30]
    yield "20 passing Redis seeds, real s", [measure(options.binaries[0], *command).real_seconds, 60]


BENCHMARKS = {
    "seed": seed,
    "catalogue": catalogue,
    "world": world,
    "peers": peers,
    "scale": scale,
    "self-test": self_test,
    "redis": redis,
}

# These need other programs, so they run only on request.
OPTIONAL = {"redis"}


def existing_path(text: str) -> Path:
    if not Path(text).exists():
        raise argparse.ArgumentTypeError(f"{text} does not exist")
    return Path(text).resolve()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("binary", type=existing_path, help="the groundhog binary to measure")
    add("--baseline", type=existing_path, help="an earlier binary")
    add("--only", action="append", choices=BENCHMARKS, help="run only this benchmark; repeatable")
    add(
        "--catalogue",
        type=existing_path,
        default=HERE.parent / "catalogue",
        help="a folder of scenarios that both binaries can read",
    )
    options = parser.parse_args()
    if not any(options.catalogue.glob("*.toml")):
        parser.error(f"{options.catalogue} contains no scenario")
    options.binaries = [options.binary, options.baseline] if options.baseline else [options.binary]
    comparison = f"{'other':>13}{'ratio':>8}"
    print(f"{'All times are CPU time':44}{'measured':>13}{comparison}", flush=True)
    for name in options.only or [name for name in BENCHMARKS if name not in OPTIONAL]:
        for label, values in BENCHMARKS[name](options):
            ratio = f"{values[0] / values[1]:7.2f}x" if len(values) == 2 and values[1] else ""
            print(f"{label:44}" + "".join(f"{value:13,.1f}" for value in values) + ratio, flush=True)


if __name__ == "__main__":
    try:
        main()
    except (OSError, tomllib.TOMLDecodeError, subprocess.CalledProcessError) as failure:
        print(f"error: {failure}", file=sys.stderr)
        sys.exit(2)
