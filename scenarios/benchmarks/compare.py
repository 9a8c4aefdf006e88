"""Measures the speed of a groundhog binary beside an earlier one, plain madsim, turmoil and SQLite."""

# Each benchmark is a function that runs commands as child processes and yields rows of the printed table.
# `options.binaries` holds the binary to measure, followed by the baseline binary if one was given.

import argparse
import json
import math
import os
import resource
import shlex
import signal
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
import tomllib
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import exact_questions

HERE = Path(__file__).resolve().parent

# Enough messages for about a second. turmoil's cost per message grows with the number of links.
MESSAGES = 500_000
PEER_MESSAGES = {"madsim": MESSAGES, "turmoil": 10_000}

REDIS_SERVER = "redis-server --bind 127.0.0.1 --port {port} --appendonly yes --appendfsync"
REDIS_RACE_GOAL_SECONDS = 30
REDIS_PASS_GOAL_SECONDS = 60

# Each question has its scenario, the search, and the expected answer, at which a plain run is timed.
SIZING_QUESTIONS = {
    "quota burst": (
        "steady-streams --set traffic.senders=400 --set traffic.sender_rate_per_s=5 --set traffic.arrivals=poisson",
        "--vary config.quota_message_burst=1..32 --require refused<=0.1%",
        "config.quota_message_burst=8",
    ),
    "guard rate": (
        "steady-guard --profile laptop-ssd --set traffic.senders=500 --set traffic.arrivals=poisson",
        "--vary traffic.rate_per_s=500..6000 --require p99<150ms",
        "traffic.rate_per_s=1400",
    ),
    # The last setting lets a baseline whose scenario changes certificates reach the answer too.
    "registry entries": (
        (
            "steady-registry --set traffic.rate_per_s=1000 --set traffic.senders=200 --set registry.valid_for_s=2m"
            " --set traffic.warmup_ms=125s --set traffic.duration_ms=20s --set load.bursts=1 --set load.messages=20000"
            " --set load.every_us=100 --set traffic.arrivals=constant --set registry.certificate_messages=1000000"
        ),
        "--vary registry.max_entries=100k..200k --require refused==0",
        "registry.max_entries=141000",
    ),
}

# The benchmarks of sizing measure the search alone. steady_questions.py tests the long run.
NO_LONG_RUN = ("--long-run", 0)

CONFIDENCE_SEARCHES = 200

JOURNAL_SECONDS = 3

# Each scenario has its rate per second, and the settings that keep its live state constant.
STEADY_SCENARIOS = {
    "steady-streams": (100, ()),
    "steady-guard": (100, ()),
    "steady-registry": (5, ("--set", "registry.valid_for_s=60")),
    "steady-receipts": (5, ()),
    # Nearly all of these messages are refused.
    "steady-receipts overloaded": (1000, ("--set", "traffic.rate_per_s=1000", "--set", "traffic.warmup_ms=0")),
}
STEADY_FEW_MESSAGES = 10_000
STEADY_MANY_MESSAGES = 80_000
STEADY_ROUNDS = 3


@dataclass(frozen=True)
class Measurement:
    cpu_seconds: float
    real_seconds: float
    peak_mib: int
    output: str
    was_stopped: bool


# A label, the measured value, and optionally that of the baseline or of another simulator.
Row = tuple[str, list[float]]


def measure(
    binary: Path, *arguments: object, exit_code: int | None = 0, max_cpu_seconds: int | None = None
) -> Measurement:
    """Runs a command in an empty folder, and raises an error if it ends with another exit code than the given one."""
    command = [str(word) for word in (binary, *arguments)]
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile("w+") as output:
        started = time.monotonic()
        process = subprocess.Popen(command, cwd=folder, stdout=output)
        if max_cpu_seconds is not None:
            resource.prlimit(process.pid, resource.RLIMIT_CPU, (max_cpu_seconds, max_cpu_seconds))
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        was_stopped = max_cpu_seconds is not None and process.returncode == -signal.SIGKILL
        if exit_code not in (None, process.returncode) and not was_stopped:
            raise subprocess.CalledProcessError(process.returncode, shlex.join(command))
        output.seek(0)
        real_seconds = time.monotonic() - started
        cpu_seconds = usage.ru_utime + usage.ru_stime
        peak_mib = usage.ru_maxrss // 1024  # Linux reports KiB.
        return Measurement(cpu_seconds, real_seconds, peak_mib, output.read(), was_stopped)


def benchmark_seed(options: argparse.Namespace) -> Iterator[Row]:
    """Seeds per second of one typical scenario, on one core."""
    seeds = 100
    command = ("run", options.catalogue / "crash-mid-batch.toml", "--seeds", seeds, "--jobs", 1)
    seconds = [measure(binary, *command).cpu_seconds for binary in options.binaries]
    yield "crash-mid-batch, seeds/s", [seeds / elapsed for elapsed in seconds]


def benchmark_catalogue(options: argparse.Namespace) -> Iterator[Row]:
    """The seeds of `run all --seeds 20`, from files, so that both binaries run the same scenarios."""
    seconds = [0.0 for _ in options.binaries]
    total_seeds = 0
    for file in sorted(options.catalogue.glob("*.toml")):
        seeds_per_thousand = tomllib.loads(file.read_text()).get("seeds_per_thousand", 1000)
        seeds = math.ceil(20 * seeds_per_thousand / 1000)
        total_seeds += seeds
        for index, binary in enumerate(options.binaries):
            seconds[index] += measure(binary, "run", file, "--seeds", seeds).cpu_seconds
    yield "catalogue, seeds/h", [total_seeds * 3600 / elapsed for elapsed in seconds]


def steady_costs(binary: Path, scenario: str) -> tuple[float, float]:
    """The messages per second of a long run, and the bytes by which each message raises the peak memory."""
    rate, settings = STEADY_SCENARIOS[scenario]
    name = scenario.split()[0]
    short, long = (
        measure(binary, "run", name, *settings, "--set", f"traffic.duration_ms={messages // rate}s")
        for messages in (STEADY_FEW_MESSAGES, STEADY_MANY_MESSAGES)
    )
    added_bytes = (long.peak_mib - short.peak_mib) * 2**20
    return STEADY_MANY_MESSAGES / long.cpu_seconds, added_bytes / (STEADY_MANY_MESSAGES - STEADY_FEW_MESSAGES)


def benchmark_steady(options: argparse.Namespace) -> Iterator[Row]:
    """The cost of one message, as the median of several rounds in which the binaries take turns."""
    for scenario in STEADY_SCENARIOS:
        rounds = [[steady_costs(binary, scenario) for binary in options.binaries] for _ in range(STEADY_ROUNDS)]
        by_binary = list(zip(*rounds, strict=True))
        yield f"{scenario}, messages/s", [statistics.median(rate for rate, _ in costs) for costs in by_binary]
        yield f"{scenario}, bytes/message", [statistics.median(size for _, size in costs) for costs in by_binary]


def benchmark_world(options: argparse.Namespace) -> Iterator[Row]:
    """The rows of `bench world`, whose JSON has the label in `what` and the measured value in `reached`."""
    command = ("bench", "world", "--repeat", 1, "--json")
    tables = [json.loads(measure(binary, *command).output) for binary in options.binaries]
    for rows in zip(*tables, strict=True):
        yield f"{rows[0]['what']}, {rows[0]['nodes']} nodes", [row["reached"] for row in rows]


def benchmark_peers(options: argparse.Namespace) -> Iterator[Row]:
    """Each row has the rate of a Program, and that of the same tasks on another simulator."""
    build = ["cargo", "build", "--quiet", "--release", "--locked", "--target-dir=target"]
    # madsim only has a simulated runtime with this flag. Cargo splits the variable at 0x1f.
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


def benchmark_scale(options: argparse.Namespace) -> Iterator[Row]:
    """Cost per event and peak memory of large runs. Skips the baseline binary, which may need hours."""
    for nodes in (250, 10_000):
        command = ("run", "all-faults", "--set", f"nodes={nodes}", "--watchdog", "1h", "--json")
        run = measure(options.binaries[0], *command)
        events = json.loads(run.output)["events"]
        yield f"all-faults, {nodes} nodes, us/event", [run.cpu_seconds * 1e6 / events]
        yield f"all-faults, {nodes} nodes, peak MiB", [run.peak_mib]


def benchmark_self_test(options: argparse.Namespace) -> Iterator[Row]:
    seconds = [measure(binary, "self-test").cpu_seconds for binary in options.binaries]
    yield "self-tests/h", [3600 / elapsed for elapsed in seconds]


def benchmark_redis(options: argparse.Namespace) -> Iterator[Row]:
    """Each row has the real time on two cores, and its goal. This interpreter must have the redis package."""
    server = f"{REDIS_SERVER} always"
    replica = HERE.parent / "own/exec/redis_replica.py"
    command = ("exec", "--jobs", 2, "--server", server, "--", sys.executable, replica, "{port}")
    race = measure(options.binaries[0], *command, "--get-then-set", exit_code=1)
    yield "Redis race found and shrunk, real s", [race.real_seconds, REDIS_RACE_GOAL_SECONDS]
    passing = measure(options.binaries[0], *command)
    yield "20 passing Redis seeds, real s", [passing.real_seconds, REDIS_PASS_GOAL_SECONDS]


def benchmark_exec(options: argparse.Namespace) -> Iterator[Row]:
    """CPU time of `exec` with its defaults, children included. This interpreter must have the redis package."""
    examples = HERE.parent / "own/exec"
    sqlite = ("--", sys.executable, examples / "nonces.py", "WAL")
    replica = ("--", sys.executable, examples / "redis_replica.py", "{port}")
    durable = ("--server", f"{REDIS_SERVER} always", *replica)
    failing = {
        "SQLite, missing fsync": (*sqlite, "NORMAL"),
        "Redis, race": (*durable, "--get-then-set"),
        "Redis, accepts on error": (*durable, "--accept-on-error"),
        "Redis, missing fsync": ("--server", f"{REDIS_SERVER} everysec", *replica),
    }
    passing = {"SQLite": (*sqlite, "FULL"), "Redis": durable}
    for verdict, exit_code, commands in (("fails", 1, failing), ("passes", 0, passing)):
        for name, command in commands.items():
            runs = [measure(binary, "exec", *command, exit_code=exit_code) for binary in options.binaries]
            yield f"exec {verdict}: {name}, s", [run.cpu_seconds for run in runs]


def benchmark_sizing(options: argparse.Namespace) -> Iterator[Row]:
    """The cost of three questions at production scale, in plain runs of their scenarios and beside the baseline."""
    ratios = []
    any_stopped = False
    for name, (scenario, search, answer) in SIZING_QUESTIONS.items():
        plain = measure(options.binary, "run", *scenario.split(), "--set", answer, "--json")
        command = ("size", *scenario.split(), *search.split(), "--json")
        sized = measure(options.binary, *command, *NO_LONG_RUN)
        yield f"{name}, answer", [json.loads(sized.output)["last_good"]]
        yield f"{name}, plain runs", [sized.cpu_seconds / plain.cpu_seconds]
        if not options.baseline:
            yield f"{name}, s", [sized.cpu_seconds]
            continue
        baseline = measure(options.baseline, *command, max_cpu_seconds=options.baseline_seconds)
        note = " (other stopped)" if baseline.was_stopped else ""
        yield f"{name}, s{note}", [sized.cpu_seconds, baseline.cpu_seconds]
        ratios.append(sized.cpu_seconds / baseline.cpu_seconds)
        any_stopped |= baseline.was_stopped
    if ratios:
        bound = ", at most" if any_stopped else ""
        yield f"sizing, geometric mean in % of other{bound}", [100 * statistics.geometric_mean(ratios)]


def benchmark_confidence(options: argparse.Namespace) -> Iterator[Row]:
    """Repeats questions with an exact answer from different seeds. The second column of an answer is the exact one."""
    for question in exact_questions.all_questions():
        answers = []
        for index in range(CONFIDENCE_SEARCHES):
            command = ("size", *question.command.split(), "--from", 1000 * index, "--jobs", 1, "--json")
            sized = measure(options.binary, *command, *NO_LONG_RUN, exit_code=None)
            answers.append(json.loads(sized.output)["last_good"])
        given = [answer for answer in answers if answer is not None]
        yield f"{question.name}, searches", [len(answers)]
        yield f"{question.name}, unsafe answers", [sum(not question.is_safe(answer) for answer in given)]
        yield f"{question.name}, no answer", [len(answers) - len(given)]
        if given:
            yield f"{question.name}, median answer", [statistics.median(given), question.exact]


def sqlite_rate(senders: int) -> float:
    """Updates per second of real time, if each round raises every sender's sequence and commits once."""
    upsert = "INSERT INTO peers VALUES (?, ?) ON CONFLICT (peer) DO UPDATE SET highest = max(highest, excluded.highest)"
    peers = [sender.to_bytes(20, "big") for sender in range(senders)]
    with tempfile.TemporaryDirectory() as folder, closing(sqlite3.connect(Path(folder) / "db")) as database:
        database.execute("PRAGMA journal_mode = WAL")
        database.execute("PRAGMA synchronous = FULL")
        database.execute("CREATE TABLE peers (peer BLOB PRIMARY KEY, highest INTEGER) WITHOUT ROWID")
        rounds = 0
        started = time.monotonic()
        while time.monotonic() - started < JOURNAL_SECONDS:
            rounds += 1
            database.executemany(upsert, ((peer, rounds) for peer in peers))
            database.commit()
        return rounds * senders / (time.monotonic() - started)


def benchmark_journal(_options: argparse.Namespace) -> Iterator[Row]:
    """Each row has the rate of this checkout's guard and that of SQLite, on the disk that holds TMPDIR."""
    build = ["cargo", "build", "--quiet", "--release", "--locked", "--example=guard_rate", "--message-format=json"]
    messages = subprocess.run(build, cwd=HERE.parent.parent, check=True, stdout=subprocess.PIPE, text=True).stdout
    (binary,) = filter(None, (json.loads(line).get("executable") for line in messages.splitlines()))
    for senders in (1, 64, 256):
        rate = float(measure(Path(binary), "store", senders, JOURNAL_SECONDS).output)
        yield f"messages/real s beside SQLite, {senders} senders", [rate, sqlite_rate(senders)]


BENCHMARKS = {
    "seed": benchmark_seed,
    "catalogue": benchmark_catalogue,
    "steady": benchmark_steady,
    "world": benchmark_world,
    "peers": benchmark_peers,
    "scale": benchmark_scale,
    "self-test": benchmark_self_test,
    "redis": benchmark_redis,
    "exec": benchmark_exec,
    "sizing": benchmark_sizing,
    "confidence": benchmark_confidence,
    "journal": benchmark_journal,
}

# These need other programs, many minutes or an idle disk, so they run only on request.
OPTIONAL = {"redis", "exec", "sizing", "confidence", "journal"}


def existing_path(text: str) -> Path:
    if not Path(text).exists():
        raise argparse.ArgumentTypeError(f"{text} does not exist")
    return Path(text).resolve()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("binary", type=existing_path, help="the groundhog binary to measure")
    add("--baseline", type=existing_path, help="an earlier binary")
    add(
        "--baseline-seconds",
        type=int,
        default=150,
        help="CPU time after which a search of the baseline is stopped, which makes its ratio an upper bound",
    )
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
            cells = "".join(f"{value:13,.{1 if value >= 10 else 2}f}" for value in values)
            print(f"{label:44}{cells}{ratio}", flush=True)


if __name__ == "__main__":
    try:
        main()
    except (OSError, tomllib.TOMLDecodeError, subprocess.CalledProcessError) as failure:
        print(f"error: {failure}", file=sys.stderr)
        sys.exit(2)
