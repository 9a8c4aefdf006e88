"""An in-memory table of ids. Usage: forgets.py MODE...

fresh: refuses timestamps that are more than 30 s off.
expires: drops ids after 30 s, but only when it adds one.
rounds: like `expires`, but counts from the timestamp cut to seconds, and the limits are 32 s, which is not round.
evicts: keeps the latest 20 ids.
crowded: drops ids after 3 s while it has more than 20.
unlucky: drops the 173rd id of a sender when the next arrives.
renews: treats a refused id as the latest.
clears: drops all ids once it has more than 20.
sheds: refuses new packets once it has 20 ids.
senders: keeps the ids of the latest eight senders.
collides: takes the 10th, 20th, 30th, 40th and 50th packet of a sender for replays.
cutoff: refuses what was stamped before its start.
hangs: never answers a duplicate.
"""

import json
import signal
import sys

MODES: list[str] = sys.argv[1:]
LIMIT_MS: int = 32_000 if "rounds" in MODES else 30_000
CAPACITY: int = 20
added_ms: dict[str, int] = {}
started_ms: int = json.loads(input())["at_ms"]


def refusal(key: str, stamp_ms: int, now_ms: int) -> str | None:
    if "fresh" in MODES and abs(now_ms - stamp_ms) > LIMIT_MS:
        return "stale"
    if "cutoff" in MODES and stamp_ms < started_ms:
        return "early"
    if key in added_ms:
        if "hangs" in MODES:
            signal.pause()
        if "renews" in MODES:
            added_ms[key] = added_ms.pop(key)
        return "replay"
    if "collides" in MODES and key.endswith(("-10", "-20", "-30", "-40", "-50")):
        return "replay"
    if "sheds" in MODES and len(added_ms) == CAPACITY:
        return "full"
    added_ms[key] = stamp_ms // 1000 * 1000 if "rounds" in MODES else now_ms
    if "clears" in MODES and len(added_ms) > CAPACITY:
        added_ms.clear()
    if "unlucky" in MODES and key.endswith("-174"):
        added_ms.pop(key[:-1] + "3", None)
    if "crowded" in MODES:
        for old, at_ms in list(added_ms.items()):
            if now_ms - at_ms > 3_000 and len(added_ms) > CAPACITY:
                del added_ms[old]
    senders = list(dict.fromkeys(old.split("-")[0] for old in added_ms))
    if "senders" in MODES and len(senders) > 8:
        for old in [old for old in added_ms if old.startswith(senders[0] + "-")]:
            del added_ms[old]
    for old, at_ms in list(added_ms.items()):
        is_expired = ("expires" in MODES or "rounds" in MODES) and now_ms - at_ms > LIMIT_MS
        if is_expired or ("evicts" in MODES and len(added_ms) > CAPACITY):
            del added_ms[old]
    return None


print(json.dumps({"ready": True, "expected_refusals": ["early"]}), flush=True)
for packet in map(json.loads, sys.stdin):
    reason = refusal(packet["id"], packet["stamp_ms"], packet["at_ms"])
    print(json.dumps({"verdict": "refuse", "reason": reason} if reason else {"verdict": "accept"}), flush=True)
