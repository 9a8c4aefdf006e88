"""Measures which necessary losses and which reasons for being out of service are only due to slow hardware.

Usage: excuses.py BINARY [--seeds N] [--first N]

Each swarm seed of the quick built-in scenarios that has such an excuse runs again with disks and processors that take
no time. An excuse that then disappears blames the node's own speed, and may be too wide.
"""

import argparse
import json
import subprocess
import tempfile
import tomllib
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

CATALOGUE = Path(__file__).resolve().parent.parent / "catalogue"
# A scenario with a smaller share of a nightly run's seeds is too slow.
MIN_SEEDS_PER_THOUSAND = 200
# The parts of a plan that hold the speeds of its machines.
MACHINES = ("profile", "groundhog_disk_model", "groundhog_processor", "groundhog_machines")


def without_time(value: Any) -> Any:
    """A copy in which every duration in nanoseconds is 0."""
    if isinstance(value, dict):
        return {key: 0 if key.endswith("_ns") else without_time(item) for key, item in value.items()}
    if isinstance(value, list):
        return [without_time(item) for item in value]
    return value


def excuses_of(binary: Path, plan: dict[str, Any], what: str) -> Counter[str]:
    """Runs a plan, and counts its lost messages and its nodes that are out of service, by their excuse."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "plan.json").write_text(json.dumps(plan))
        command = [str(binary), "run", "plan.json", "--json", "--no-shrink"]
        result = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, check=False)
    summary = json.loads(result.stdout)
    if result.returncode == 1:
        print(f"{what} fails: {summary['failures'][-1]['what']}")
    figures = summary["figures"]
    counts: Counter[str] = Counter(figures.get("necessary-losses", {}).get("counts", {}))
    unserved = figures.get("unserved", {}).get("table", {"columns": [], "rows": {}})
    for row in unserved["rows"].values():
        counts.update(dict(zip(unserved["columns"], row, strict=True)))
    return +counts


def measure(binary: Path, scenario: str, seed: int) -> tuple[Counter[str], Counter[str]]:
    """The excuses of one seed as planned, and without time."""
    command = [str(binary), "plan", scenario, "--seed", str(seed), "--swarm"]
    plan = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)
    planned = excuses_of(binary, plan, f"{scenario} {seed}")
    if not planned:
        return planned, planned
    instant = plan | {part: without_time(plan[part]) for part in MACHINES if part in plan}
    return planned, excuses_of(binary, instant, f"{scenario} {seed} without time")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--seeds", type=int, default=20, help="seeds of each scenario")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    options = parser.parse_args()
    binary = options.binary.resolve()
    files = sorted(CATALOGUE.glob("*.toml"))
    shares = {file.stem: tomllib.loads(file.read_text()).get("seeds_per_thousand", 1000) for file in files}
    quick = [scenario for scenario, share in shares.items() if share >= MIN_SEEDS_PER_THOUSAND]
    runs = [(scenario, options.first + index) for scenario in quick for index in range(options.seeds)]
    with ThreadPoolExecutor(2) as pool:
        results = list(pool.map(lambda run: measure(binary, *run), runs))
    for (scenario, seed), (planned, instant) in zip(runs, results, strict=True):
        for excuse in planned.keys() - instant.keys():
            print(f"{scenario} {seed}: {excuse} disappears, from {planned[excuse]}")
    print("| Excuse | Runs | As planned | Without time |\n|---|---|---|---|")
    for excuse in sorted({excuse for planned, _ in results for excuse in planned}):
        pairs = [(planned[excuse], instant[excuse]) for planned, instant in results if planned[excuse]]
        totals = [sum(column) for column in zip(*pairs, strict=True)]
        print(f"| `{excuse}` | {len(pairs)} | {totals[0]} | {totals[1]} |")


if __name__ == "__main__":
    main()
