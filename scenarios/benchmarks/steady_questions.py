"""Asks `groundhog size` random questions, and checks each answer with another seed in a run of four times its long run.

Usage: steady_questions.py BINARY [--questions N] [--seed N] [--jobs N] [--scripts]

The varied keys take turns, and come from `groundhog list keys`. A key counts as a limit, capacity or load if it decides
whether a short run passes, so a new one needs no edit here. `max` is not asked for: it holds only for the simulated time.
Every fifth question is a built-in one about mail or floods, with random settings.

With --scripts, every question has a scripted incident instead, and varies a limit or the size of the incident. Its answer
must also hold over 1, 3, 10 and 30 times the measured time, in which the incident is less diluted.
"""

import argparse
import itertools
import json
import random
import shlex
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass

Settings = dict[str, float | str]

# The section that holds the limits of each scenario's protection.
OWN_SECTIONS = {
    "steady-streams": "config",
    "steady-guard": "guard",
    "steady-registry": "registry",
    "steady-receipts": "receipts",
}
COMMON_SECTIONS = ["traffic", "load", "machines", "links"]

# These set the length of a run, or are a speed or a chance.
OTHER_KEY_ENDINGS = (".start_ms", ".warmup_ms", ".duration_ms", ".period_ms", "_us", "_ns", "_per_mille")

TRIED_VALUES = [4**power for power in range(14)]
MAX_TRY_CPU_S = 1

# The range of a question reaches this many tried values beyond the first that passes.
SAFE_VALUES = 3

LONG_RUNS = 4
REQUIREMENT_MISSED = 5
BUILT_IN_EVERY = 5
HOUR_MS = 3_600_000

SCRIPT_DURATION_MS = 20_000
SCRIPT_MULTIPLES = [1, 3, 10, 30]

# Every cycle of a question with a script is shorter than this number of messages.
SCRIPT_LONG_RUN = 10_000


@dataclass(frozen=True)
class Question:
    scenario: str
    settings: Settings
    key: str
    requirement: str
    # The highest safe answer, if the limits imply one. A run would share any best case of the search's workload.
    highest_safe: float = float("inf")

    def has_script(self) -> bool:
        return "script.0.do" in self.settings

    def command(self, subcommand: str, settings: Settings) -> list[str]:
        options = [part for key, value in (self.settings | settings).items() for part in ("--set", f"{key}={value}")]
        return [subcommand, self.scenario, *options, "--require", self.requirement]


def random_load(dice: random.Random, scenario: str) -> Settings:
    """A sparse load, under limits that are small enough for a load key to reach them."""
    senders = dice.choice([1, 3, 8, 40])
    rate = round(dice.uniform(0.5, 6), dice.choice([0, 1, 3]))
    settings: Settings = {"traffic.senders": senders, "traffic.rate_per_s": max(rate, 1)}
    if scenario == "steady-guard":
        settings["guard.store"] = dice.choice(["files", "journal"])
        settings["guard.max_peers"] = senders * 5
    elif scenario == "steady-registry":
        lifetime_s = dice.choice([4, 20, 120])
        settings["registry.valid_for_s"] = lifetime_s
        settings["registry.max_entries"] = 20 * lifetime_s
        settings["registry.tries"] = dice.choice([1, 3])
    elif scenario == "steady-receipts":
        settings["receipts.ordinary_per_mille"] = dice.choice([0, 500, 1_000])
    settings["traffic.arrivals"] = "constant"
    if scenario in ("steady-guard", "steady-streams"):
        settings["machines.flush_us"] = dice.choice([300, 5_000, 20_000])
    return settings


def random_question(dice: random.Random, scenario: str, key: str) -> Question:
    settings = random_load(dice, scenario)
    requirement = dice.choice(["undelivered==0", "undelivered==0", "undelivered<=2%", "p90<=100ms", "p99<=150ms"])
    disturbance = "load" if key.startswith("load.") else dice.choice(["", "", "", "", "poisson", "crashes", "load"])
    if disturbance == "poisson":
        # Under Poisson arrivals, no finite limit is safe for ever.
        settings["traffic.arrivals"] = "poisson"
        requirement = f"undelivered<={dice.choice([5, 10])}%"
    elif disturbance == "crashes":
        settings |= {"traffic.duration_ms": 60_000, "crashes.at_time": 2, "crashes.down_us": 500_000}
        requirement = "undelivered<=10%"
    elif disturbance == "load":
        settings |= {"traffic.duration_ms": 60_000, "load.bursts": 3, "load.messages": 10, "load.every_us": 50_000}
        requirement = f"undelivered<={dice.choice([2, 5])}%"
    if key in ("traffic.sender_rate_per_s", "traffic.in_flight"):
        settings["traffic.rate_per_s"] = 0
    settings.pop(key, None)
    return Question(scenario, settings, key, requirement)


def built_in_question(dice: random.Random) -> tuple[Question, tuple[int, int]]:
    no_stall = "custody-stalls.longest==0"
    lifetime_ms = dice.randint(2, 120) * HOUR_MS
    mail: Settings = {"mail.origins": dice.randint(1, 4), "mail.mails": dice.randint(6, 14)}
    losses: Settings = {"mail.lost_per_day": dice.randint(3, 20)}
    if dice.random() < 0.5:
        losses |= mail | {"mail.absences": 1, "mail.away_ms": HOUR_MS, "mail.take_after_us": "20s"}
    custody: Settings = {"config.custody_entries": dice.randint(16, 128)}
    flood: Settings = {"adversaries.party_slots": dice.randint(1, 8), "adversaries.flood_keys": dice.randint(60, 200)}
    senders: Settings = {"traffic.senders": dice.randint(70, 120)}
    absence = Question("mail-absence", mail | {"mail.lifetime_ms": lifetime_ms}, "mail.away_ms", "losses==0", lifetime_ms)
    return dice.choice(
        [
            (absence, (HOUR_MS, 168 * HOUR_MS)),
            (Question("mail-absence", mail, "mail.carrier_bytes", "losses==0"), (1_000, 10_000_000)),
            (Question("custody-backlog", mail, "config.custody_entries", no_stall), (2, 256)),
            (Question("custody-loss-rate", losses, "config.custody_entries", no_stall), (8, 256)),
            (Question("custody-loss-rate", custody, "mail.lost_per_day", no_stall), (1, 32)),
            (Question("honest-floor", flood | senders, "config.slot_pool", "refused==0"), (1, 3_328)),
        ]
    )


def scripted_question(dice: random.Random, scenario: str) -> tuple[Question, tuple[int, int]]:
    settings = random_load(dice, scenario)
    settings |= {"traffic.senders": dice.choice([1, 3, 8]), "traffic.warmup_ms": 1_000, "traffic.duration_ms": SCRIPT_DURATION_MS}
    settings.pop("guard.max_peers", None)
    # Each incident has its fields, the field that sets its size, and a range for that.
    outage_us = (10_000, 10_000_000)
    incidents: list[tuple[Settings, str, tuple[int, int]]] = [
        ({"do": dice.choice(["process-crash", "power-failure"]), "node": "receiver", "down_us": "1s"}, "down_us", outage_us),
        ({"do": "partition", "from": "receiver", "lasts_us": "1s"}, "lasts_us", outage_us),
        ({"do": "send", "node": "sender-0", "to": "receiver", "count": 25, "every_us": "10ms"}, "count", (1, 400)),
    ]
    if "machines.flush_us" in settings:
        incidents.append(({"do": "stuck-disk", "node": "receiver", "lasts_us": "1s"}, "lasts_us", outage_us))
    entry, size, bounds = dice.choice(incidents)
    entry["at_us"] = f"{dice.randint(3_000, 11_000)}ms"
    settings |= {f"script.0.{field}": value for field, value in entry.items()}
    key = f"script.0.{size}"
    if dice.random() < 0.6:
        key, bounds = {
            "steady-streams": ("config.store_budget_bytes", (1_024, 1_000_000)),
            "steady-guard": ("machines.disk_capacity_bytes", (16_384, 4_000_000)),
            "steady-registry": ("registry.max_entries", (2, 4_000)),
            "steady-receipts": ("traffic.rate_per_s", (1, 20)),
        }[scenario]
    settings.pop(key, None)
    requirements = ["undelivered<=15%", "p90<=2s", "undelivered<=10"]
    if entry["do"] in ("send", "stuck-disk"):
        requirements += ["undelivered==0", "undelivered<=5%"]
    return Question(scenario, settings, key, dice.choice(requirements)), bounds


def find_bounds(binary: str, question: Question) -> tuple[int, int] | None:
    """Returns a range in which the key decides whether a short run passes, if there is one."""
    passing: list[int] = []
    last_failing = None
    for value in TRIED_VALUES:
        command = ["prlimit", f"--cpu={MAX_TRY_CPU_S}", binary, *question.command("run", {question.key: value})]
        code = subprocess.run([*command, "--no-shrink"], capture_output=True, check=False).returncode
        if code == 0:
            passing.append(value)
            if last_failing and len(passing) > SAFE_VALUES:
                break
        elif code == REQUIREMENT_MISSED and not passing:
            last_failing = value
        elif code == REQUIREMENT_MISSED and not last_failing:
            return passing[-SAFE_VALUES:][0], value
        elif passing or code < 0:
            break
    return (last_failing, passing[-1]) if last_failing and passing else None


def questions(binary: str, dice: random.Random) -> Iterator[tuple[Question, tuple[int, int]]]:
    listing = subprocess.run([binary, "list", "keys", "--json"], stdout=subprocess.PIPE, check=True).stdout
    keys = [key["name"] for key in json.loads(listing)["keys"] if not key["name"].endswith(OTHER_KEY_ENDINGS)]
    candidates = [
        (scenario, key)
        for scenario, own_section in OWN_SECTIONS.items()
        for key in keys
        if key.partition(".")[0] in [own_section, *COMMON_SECTIONS]
    ]
    dice.shuffle(candidates)
    asked = 0
    for scenario, key in itertools.cycle(candidates):
        question = random_question(dice, scenario, key)
        if bounds := find_bounds(binary, question):
            yield question, bounds
            asked += 1
            if asked % (BUILT_IN_EVERY - 1) == 0:
                yield built_in_question(dice)


def check_command(question: Question, answer: float, long_run_command: str) -> list[str]:
    """Takes only the lengths from the long run, and keeps the rate of faults and bursts by itself."""
    used = dict(word.split("=", 1) for word in shlex.split(long_run_command) if "=" in word)
    warmup_ms = int(used.get("traffic.warmup_ms", 0))
    duration_ms = LONG_RUNS * (warmup_ms + int(used["traffic.duration_ms"])) - warmup_ms
    settings: Settings = {question.key: answer, "traffic.warmup_ms": warmup_ms, "traffic.duration_ms": duration_ms}
    for count_key in ("crashes.at_time", "load.bursts"):
        if float((question.settings | settings).get(count_key, 0)) > 1:
            settings[f"{count_key.partition('.')[0]}.period_ms"] = question.settings["traffic.duration_ms"]
    # The search has not seen this seed.
    return [*question.command("run", settings), "--seed", "1000", "--no-shrink"]


def script_check_commands(question: Question, answer: float) -> Iterator[list[str]]:
    for multiple in SCRIPT_MULTIPLES:
        settings: Settings = {question.key: answer, "traffic.duration_ms": multiple * SCRIPT_DURATION_MS}
        yield [*question.command("run", settings), "--from", "1000", "--seeds", str(LONG_RUNS), "--no-shrink"]


def built_in_check_command(question: Question, trial_command: str) -> list[str]:
    """Repeats the longest trial of an answer with other seeds."""
    words = shlex.split(trial_command)
    options = [part for option, value in itertools.pairwise(words) if option == "--set" for part in (option, value)]
    seeds = ["--from", "1000", "--seeds", str(LONG_RUNS)]
    return ["run", question.scenario, *options, "--require", question.requirement, *seeds, "--no-shrink"]


def judge(binary: str, jobs: str, question: Question, bounds: tuple[int, int]) -> tuple[str, str]:
    """Returns `safe`, `unsafe` or `unanswered`, and a command that shows it."""
    search = [*question.command("size", {}), "--vary", f"{question.key}={bounds[0]}..{bounds[1]}", "--precision", "5"]
    if question.has_script():
        search += ["--long-run", str(SCRIPT_LONG_RUN)]
    output = subprocess.run([binary, *search, "--json", "--jobs", jobs], capture_output=True, text=True, check=False)
    if not output.stdout:
        return "unanswered", f"{shlex.join(search)}: {output.stderr}"
    result = json.loads(output.stdout)["searches"][0]
    if result["status"] not in ("all-pass", "bracketed"):
        return "unanswered", f"{shlex.join(search)}: {result['answer']}"
    long_runs = {run["value"]: run["repeat"] for run in result["long_runs"]}
    for answer in bounds if result["status"] == "all-pass" else [result["last_good"]]:
        if answer > question.highest_safe:
            return "unsafe", f"{shlex.join(search)}: {answer} exceeds {question.highest_safe}"
        if question.scenario in OWN_SECTIONS:
            checks = [check_command(question, answer, long_runs[answer])]
        else:
            trials = {trial["value"]: trial["repeat"] for trial in result["trials"]}
            checks = [built_in_check_command(question, (trials | long_runs)[answer])]
        if question.has_script():
            checks.extend(script_check_commands(question, answer))
        for check in checks:
            code = subprocess.run([binary, *check], capture_output=True, check=False).returncode
            if code != 0:
                return "unsafe", f"{shlex.join(search)}, checked with exit code {code} by {shlex.join(check)}"
    return "safe", f"{shlex.join(search)}: {result['answer']}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary")
    parser.add_argument("--questions", type=int, default=100)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--jobs", default="1")
    parser.add_argument("--scripts", action="store_true")
    options = parser.parse_args()
    verdicts: Counter[str] = Counter()
    keys = set()
    dice = random.Random(options.seed)
    scripted = (scripted_question(dice, scenario) for scenario in itertools.cycle(OWN_SECTIONS))
    asked = itertools.islice(scripted if options.scripts else questions(options.binary, dice), options.questions)
    for number, (question, bounds) in enumerate(asked, start=1):
        verdict, detail = judge(options.binary, options.jobs, question, bounds)
        verdicts[verdict] += 1
        keys.add(question.key)
        print(f"{number} {verdict}: {detail}", flush=True)
    print(f"{len(keys)} keys: {', '.join(sorted(keys))}")
    print(f"{verdicts['unsafe']} unsafe (goal: 0) and {verdicts['unanswered']} unanswered (goal: at most one in twenty)")
    sys.exit(verdicts["unsafe"] > 0)


if __name__ == "__main__":
    main()
