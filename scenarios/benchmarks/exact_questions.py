"""Cheap sizing questions whose exact answers are known, to test the confidence that `size` states."""

import math
from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True)
class Question:
    name: str
    command: str
    exact: float
    higher_is_safer: bool = False

    def is_safe(self, answer: float) -> bool:
        return answer >= self.exact if self.higher_is_safer else answer <= self.exact


def settings(text: str) -> str:
    return " ".join(f"--set {setting}" for setting in text.split())


def load_at(share: float, refused: Callable[[float], float]) -> float:
    """The offered load, between 0 and 10, at which `share` of the messages are refused."""
    low, high = 0.0, 10.0
    for _ in range(50):
        middle = (low + high) / 2
        if refused(middle) <= share:
            low = middle
        else:
            high = middle
    return low


def token_bucket() -> Question:
    """A bucket of two tokens refuses Poisson arrivals as an M/D/1/2 queue does. It gains one token a second."""
    scenario = settings(
        "traffic.senders=1 traffic.arrivals=poisson traffic.warmup_ms=4s traffic.duration_ms=40s time.settle_ms=1s"
        " config.quota_messages_per_s=1 config.quota_message_burst=2"
    )
    search = "--vary traffic.rate_per_s=0.4..1.6 --require refused<=20% --precision 5"
    exact = load_at(0.2, lambda load: 1 - 1 / (math.exp(-load) + load))
    return Question("token bucket", f"steady-streams {scenario} {search}", exact)


def erlang_b() -> Question:
    """Each send holds one of three waits for a round trip of one second."""
    scenario = settings(
        "traffic.arrivals=poisson traffic.warmup_ms=3s traffic.duration_ms=20s time.settle_ms=2s"
        " links.latency_us=500ms links.jitter_us=0 receipts.waits=3"
    )
    search = "--vary traffic.rate_per_s=1..4 --require refused<=20% --precision 5"
    exact = load_at(0.2, lambda load: load**3 / 6 / (1 + load + load**2 / 2 + load**3 / 6))
    return Question("Erlang B", f"steady-receipts {scenario} {search}", exact)


def rare_bursts() -> Question:
    """A run has 10 steady messages and, on average, one burst of 20, which loses all that find no wait.

    With W waits, (20 - W) / 30 of the messages are refused. So 14 waits just miss the requirement, with 20 %.
    """
    scenario = settings(
        "traffic.rate_per_s=1 traffic.warmup_ms=0 traffic.duration_ms=10s time.settle_ms=1s links.latency_us=1ms"
        " load.bursts=1 load.period_ms=10s load.arrivals=poisson load.messages=20 load.every_us=1"
        " receipts.introductions_per_s=1000 receipts.introduction_burst=1000 traffic.arrivals=constant"
    )
    search = "--vary receipts.waits=8..24 --require refused<=19.9%"
    return Question("rare bursts", f"steady-receipts {scenario} {search}", 15, higher_is_safer=True)


def all_questions() -> list[Question]:
    return [token_bucket(), erlang_b(), rare_bursts()]
