"""Runs `groundhog exec --http` on random variants of `webhook_service.py`, and checks each verdict against the truth.

Usage: http_verdicts.py BINARY [--services N] [--seed N] [--first N] [--passing-seeds N]

It needs strace, redis-server and sqlite3. A faulty variant gets the default seeds, which end at the first failure. A
correct one gets only a few, because it would use them all.
"""

import argparse
import json
import random
import subprocess
import sys
import tempfile
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

SERVICE = Path(__file__).resolve().with_name("webhook_service.py")
REDIS = "redis-server --bind 127.0.0.1 --port {port} --appendonly yes --appendfsync always"
LISTINGS = {
    "memory": "cat charges",
    "sqlite": "sqlite3 shop.db 'select event from charges'",
    "redis": "redis-cli -p {port} lrange charges 0 -1",
}
HOUR_S = 3_600
RETRIES_FOR_S = 24 * HOUR_S
EXIT_CODES = {"PASSED": 0, "FAILED": 1, "INCOMPLETE": 3, "NOTHING CHECKED": 3}


@dataclass(frozen=True)
class Variant:
    store: str
    order: str
    runner: str
    poll_s: float
    ttl_s: int
    success: int
    duplicate: int
    # Empty if senders do not retry.
    acknowledged: tuple[int, ...]
    placeholder: str

    def bugs(self) -> set[str]:
        """The invariants that it can violate."""
        bugs = set()
        has_worker = self.runner != "inline"
        repeats_jobs = (self.order, self.runner) == ("queues-once", "finishes-last")
        if self.store == "memory" or self.order == "charges-first" or repeats_jobs or self.ttl_s <= RETRIES_FOR_S:
            bugs.add("program/acted-once")
        if self.acknowledged and self.duplicate not in self.acknowledged:
            bugs.add("exec/acknowledged")
        has_orphaned_claims = self.order == "claims-first" and self.store != "memory"
        hides_orphans = has_worker or self.duplicate in self.acknowledged
        has_volatile_queue = self.runner == "takes-first" or (has_worker and self.store == "memory")
        has_volatile_work = self.order == "answers-first" or has_volatile_queue
        if self.acknowledged and (has_volatile_work or (has_orphaned_claims and hides_orphans)):
            bugs.add("exec/not-lost")
        return bugs

    def kinds_of_acted(self) -> list[str]:
        """A crash can separate a log line from its commit, so a log can judge neither losses nor a worker."""
        return ["command"] if self.acknowledged or self.runner != "inline" else ["command", "log"]

    def request_file(self, acted: str) -> str:
        evidence = LISTINGS[self.store] if acted == "command" else f"charged {self.placeholder}"
        text = f'request = "POST /{self.placeholder}"\nacted.{acted} = "{evidence}"\n'
        sender = f'acknowledged = {list(self.acknowledged)}\nretries_for = "{RETRIES_FOR_S}s"\n'
        return text + (sender if self.acknowledged else "")

    def arguments(self) -> list[str]:
        words = [self.store, self.order, self.runner]
        words += map(str, [self.poll_s, self.ttl_s, self.success, self.duplicate])
        service = ["--", sys.executable, "-S", str(SERVICE), "{listen}", *words]
        return ["--server", REDIS, *service, "{port}"] if self.store == "redis" else service


def random_variant(dice: random.Random) -> Variant:
    success = dice.choice([200, 201, 202, 302])
    duplicate = dice.choice([success, 200, 409])
    both = tuple(sorted({success, duplicate}))
    acknowledged = dice.choice([(), (success,), both, both])
    runner = dice.choice(["inline", "finishes-last", "finishes-last", "takes-first"])
    orders = ["atomic", "claims-first", "charges-first", "answers-first", "queues-once"]
    # Only a sender's retries test a TTL by default.
    is_ttl_short = bool(acknowledged) and dice.random() < 0.25
    return Variant(
        # Every variant with its ids in memory is faulty.
        store=dice.choices(["memory", "sqlite", "redis"], [1, 2, 2])[0],
        order=dice.choices(orders, [3, 1, 1, 1, 0 if runner == "inline" else 1])[0],
        runner=runner,
        poll_s=dice.choice([0.01, 0.1, 0.5, 1, 5, 20]),
        ttl_s=dice.choice([300, HOUR_S, 23 * HOUR_S]) if is_ttl_short else 96 * HOUR_S,
        success=success,
        duplicate=duplicate,
        acknowledged=acknowledged,
        placeholder=dice.choice(["{id}", "{uuid}"]),
    )


def disagreement(process: subprocess.CompletedProcess[str], out: Path, verdict: str, violated: set[str]) -> str | None:
    """Names an output that contradicts the verdict of `summary.json`."""
    summary = json.loads((out / "summary.json").read_text())
    junit = ElementTree.parse(out / "junit.xml").getroot()
    printed = {word for word in EXIT_CODES for line in process.stdout.splitlines() if line.startswith(word)}
    agrees = {
        "the exit code": process.returncode == EXIT_CODES[verdict],
        "the scenario": all(scenario["verdict"] == verdict for scenario in summary["scenarios"]),
        "the terminal": printed == {verdict} and all(invariant in process.stdout for invariant in violated),
        "JUnit": bool(junit.findall(".//failure")) == (verdict == "FAILED")
        and bool(junit.findall(".//error")) == (EXIT_CODES[verdict] == 3),
        "the HTML report": f"<b>{verdict}</b>" in (out / "report.html").read_text().partition("</header>")[0],
    }
    return next((output for output, is_consistent in agrees.items() if not is_consistent), None)


def check(binary: Path, variant: Variant, acted: str, passing_seeds: int) -> tuple[str, str]:
    """Returns whether the verdict is right, and what it was."""
    bugs = variant.bugs()
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "hook.toml").write_text(variant.request_file(acted))
        options = ["--jobs", "1", "--no-shrink", "--out", "out", "--http", "hook.toml"]
        options += [] if bugs else ["--seeds", str(passing_seeds)]
        command = [str(binary), "exec", *options, *variant.arguments()]
        process = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        out = Path(folder, "out")
        if not (out / "summary.json").exists():
            return "wrong", process.stderr.strip()
        summary = json.loads((out / "summary.json").read_text())
        verdict = summary["verdict"]
        violated = {failure["what"] for failure in summary["failures"]}
        found = " ".join([verdict, *sorted(violated)])
        if not violated <= bugs:
            found += "".join(f" ({failure['saw']})" for failure in summary["failures"])
        if output := disagreement(process, out, verdict, violated):
            return "inconsistent", f"{found}, but {output} disagrees"
    if bugs and verdict == "PASSED":
        return "missed", found
    return ("right" if violated <= bugs else "wrong"), found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--services", type=int, default=100)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--first", type=int, default=0, help="skip the services before this one")
    parser.add_argument("--passing-seeds", type=int, default=2)
    arguments = parser.parse_args()
    dice = random.Random(arguments.seed)
    variants = [random_variant(dice) for _ in range(arguments.services)]
    results: Counter[str] = Counter()
    for number, variant in list(enumerate(variants))[arguments.first :]:
        for acted in variant.kinds_of_acted():
            result, found = check(arguments.binary.resolve(), variant, acted, arguments.passing_seeds)
            results[result] += 1
            parameters = " ".join(str(value) for value in vars(variant).values())
            print(f"{number:3} {result:12} {parameters} {acted}: {found}", flush=True)
    print(", ".join(f"{count} {result}" for result, count in results.most_common()))
    sys.exit(0 if set(results) == {"right"} else 1)


if __name__ == "__main__":
    main()
