"""Asks `groundhog size` random questions, and checks each answer with a run of ten of its slowest cycles.

Usage: steady_questions.py BINARY [--questions N] [--seed N] [--jobs N]

The cycles are computed here, from the manual, so that one which a protection fails to state shows as an unsafe answer.
Loads are sparse, because those are cheap to simulate for long. `max` is not asked for: it holds only for the simulated time.
"""

import argparse
import json
import random
import subprocess
import sys
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

Settings = dict[str, float | str]

CYCLES = 10

# A check has at least this many messages, so that it can measure a share of 1 %.
MIN_MESSAGES = 3_000

REQUIREMENT_MISSED = 5


@dataclass(frozen=True)
class Question:
    scenario: str
    settings: Settings
    key: str
    low: float
    high: float
    requirement: str
    # The slowest cycle in seconds, given the value of the varied key.
    cycle_s: Callable[[float], float]


def loss_requirement(dice: random.Random, settings: Settings) -> str:
    """Picks the arrivals, and a requirement that a finite limit can meet under them."""
    if dice.random() < 0.3:
        settings["traffic.arrivals"] = "poisson"
        return f"undelivered<={dice.choice([5, 10])}%"
    return dice.choice(["undelivered==0", "undelivered<=2%"])


def bucket_s(rate: float, refill: float, burst: float) -> float:
    """The time in which a token bucket drains or refills. The rates count as at least 1 % apart."""
    return burst / max(abs(rate - refill), refill / 100)


def lease(dice: random.Random) -> Question:
    scenario, key, length = dice.choice(
        [("steady-streams", "config.lease_length", length) for length in (16, 64, 64)]
        + [("steady-guard", "guard.lease_length", length) for length in (20, 70, 300)]
    )
    senders = dice.randint(1, 4)
    rate = dice.choice([0.2, 0.5, 1, 2])
    settings: Settings = {key: length, "traffic.senders": senders, "traffic.rate_per_s": senders * rate}
    requirement = f"{dice.choice(['p90', 'p99', 'p99'])}<={dice.randint(20, 90)}ms"
    return Question(scenario, settings, "machines.flush_us", 1_000, 100_000, requirement, lambda _: length / rate)


def quota(dice: random.Random) -> Question:
    refill, burst = dice.choice([1, 2, 8]), dice.choice([4, 8, 16])
    settings: Settings = {
        "traffic.senders": 1,
        "config.quota_messages_per_s": refill,
        "config.quota_message_burst": burst,
    }
    requirement = loss_requirement(dice, settings)
    return Question(
        "steady-streams",
        settings,
        "traffic.rate_per_s",
        refill * 0.3,
        refill * dice.uniform(2, 3),
        requirement,
        lambda rate: bucket_s(rate, refill, burst),
    )


def sender_table(dice: random.Random) -> Question:
    """The guard removes idle peers, so it may need fewer entries than it has senders."""
    senders, interval_s = dice.randint(4, 12), dice.choice([20, 200, 2_000])
    settings: Settings = {"traffic.senders": senders, "traffic.rate_per_s": senders / interval_s}
    if dice.random() < 0.3:
        key = "config.stream_capacity"
        return Question("steady-streams", settings, key, 1, 30, "undelivered==0", lambda _: interval_s)
    age_s = dice.choice([700, 3_600])
    settings["guard.max_peer_age_ms"] = age_s * 1_000
    return Question("steady-guard", settings, "guard.max_peers", 1, 30, "undelivered==0", lambda _: age_s + 60)


def compaction(dice: random.Random) -> Question:
    rate, commits = dice.choice([0.5, 1, 3]), dice.choice([16, 32, 64])
    settings: Settings = {
        "traffic.senders": dice.randint(1, 3),
        "traffic.rate_per_s": rate,
        "guard.store": "journal",
        "guard.journal_spare_bytes": commits * 1_024,
        "guard.lease_length": 200,
    }
    requirement = f"p99<={dice.randint(20, 90)}ms"
    return Question("steady-guard", settings, "machines.flush_us", 1_000, 100_000, requirement, lambda _: 600 / rate)


def expiry(dice: random.Random) -> Question:
    lifetime_s, entries = dice.choice([20, 120, 600, 1_800]), dice.randint(20, 150)
    rate = entries / lifetime_s
    settings: Settings = {"registry.valid_for_s": lifetime_s, "traffic.senders": dice.randint(1, 3)}
    requirement = loss_requirement(dice, settings)
    low: float
    high: float
    if dice.random() < 0.5:
        settings["registry.max_entries"] = entries
        key, low, high = "traffic.rate_per_s", rate / 3, rate * 2
    else:
        settings["traffic.rate_per_s"] = rate
        key, low, high = "registry.max_entries", entries // 3, entries * 4
    return Question("steady-registry", settings, key, low, high, requirement, lambda _: lifetime_s + 1)


def introductions(dice: random.Random) -> Question:
    refill, burst = 1, dice.choice([4, 8, 32])
    settings: Settings = {
        "receipts.introductions_per_s": refill,
        "receipts.introduction_burst": burst,
        "receipts.attempts": dice.randint(1, 3),
    }
    requirement = loss_requirement(dice, settings)
    return Question(
        "steady-receipts",
        settings,
        "traffic.rate_per_s",
        0.3,
        dice.uniform(2, 3),
        requirement,
        lambda rate: max(40, bucket_s(rate, refill, burst)),
    )


def retries(dice: random.Random) -> Question:
    window_s = dice.choice([10, 40, 120])
    settings: Settings = {
        "traffic.rate_per_s": dice.choice([0.2, 0.5]),
        "links.loss_per_mille": dice.choice([100, 200]),
        "receipts.introduction_window_ms": window_s * 1_000,
    }
    return Question("steady-receipts", settings, "receipts.waits", 1, 200, "refused<=5%", lambda _: 3 * window_s + 8)


KINDS = [lease, lease, quota, sender_table, compaction, expiry, expiry, introductions, retries]


def number(value: float | str) -> str:
    return value if isinstance(value, str) else f"{value:.6f}".rstrip("0").rstrip(".")


def options_for(settings: Settings) -> list[str]:
    return [part for key, value in settings.items() for part in ("--set", f"{key}={number(value)}")]


def check_command(question: Question, answer: float) -> list[str]:
    settings = question.settings | {question.key: answer}
    cycle_s = question.cycle_s(answer)
    duration_s = max(CYCLES * cycle_s, MIN_MESSAGES / float(settings["traffic.rate_per_s"]))
    longest_s = 7 * 86_400
    settings["traffic.warmup_ms"] = round(cycle_s * 1_000)
    settings["traffic.duration_ms"] = round(min(duration_s, longest_s) * 1_000)
    # The search has not seen this seed.
    return ["run", question.scenario, *options_for(settings), "--require", question.requirement, "--seed", "1000"]


def judge(binary: str, jobs: str, question: Question) -> tuple[str, str]:
    """Returns `safe`, `unsafe` or `unanswered`, and a command that shows it."""
    search = ["size", question.scenario, *options_for(question.settings), "--require", question.requirement]
    search += ["--vary", f"{question.key}={number(question.low)}..{number(question.high)}", "--precision", "5"]
    output = subprocess.run([binary, *search, "--json", "--jobs", jobs], stdout=subprocess.PIPE, check=False)
    result = json.loads(output.stdout)["searches"][0]
    if result["status"] == "all-pass":
        answers = [question.low, question.high]
    elif result["status"] == "bracketed":
        answers = [result["last_good"]]
    else:
        return "unanswered", f"{' '.join(search)}: {result['answer']}"
    for answer in answers:
        check = check_command(question, answer)
        code = subprocess.run([binary, *check, "--jobs", "1"], capture_output=True, check=False).returncode
        if code == REQUIREMENT_MISSED:
            return "unsafe", f"{' '.join(search)}, checked by {' '.join(check)}"
        if code != 0:
            sys.exit(f"exit code {code} from {' '.join(check)}")
    return "safe", f"{question.scenario} {question.key}={number(answers[-1])} {question.requirement}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary")
    parser.add_argument("--questions", type=int, default=100)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--jobs", default="1")
    options = parser.parse_args()
    dice = random.Random(options.seed)
    verdicts: Counter[str] = Counter()
    for index in range(options.questions):
        verdict, detail = judge(options.binary, options.jobs, dice.choice(KINDS)(dice))
        verdicts[verdict] += 1
        print(f"{index + 1} {verdict}: {detail}", flush=True)
    print(f"{verdicts['unsafe']} unsafe (goal: 0) and {verdicts['unanswered']} unanswered (goal: at most one in ten)")


if __name__ == "__main__":
    main()
