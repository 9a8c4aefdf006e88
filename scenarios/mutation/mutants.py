"""Finds the mutants of the engine's source and rewrites a line for each."""

import hashlib
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path


@dataclass(frozen=True)
class Group:
    """Folders of the engine that are scored together, and the protections whose scenarios run them."""

    folders: tuple[str, ...]
    protections: tuple[str, ...]


GROUPS = {
    "shared": Group(("commit", "identity", "store"), ("guard", "streams")),
    "guard": Group(("guard",), ("guard",)),
    "registry": Group(("registry",), ("registry",)),
    "receipts": Group(("receipts",), ("receipts",)),
    "streams": Group(("streams",), ("streams",)),
}

# Tests, injected bugs, configuration and diagnostics are not part of a protection's decisions.
SKIPPED_FILES = re.compile(
    r"test|bugs|events|error|counters|inspect|evidence|digest|config|limits|unserialised|memo|store/look"
)
SKIPPED_LINES = re.compile(r"bug|BUG|assert|observe|\.step\(|report|count|tell|\blet\b")

CONDITION = re.compile(r"(?P<keyword>\s*(?:\} else )?if )(?P<condition>.+) \{")
STATEMENT = re.compile(r"\s*\*?[a-z_]+\.[a-z_.]+(\(.*\)\??| [-+|]?= .*);")
FUNCTION = re.compile(r"\s*(?:pub\S* (?:\S+\) )?)?(?P<const>const )?(?:async )?fn (?P<name>\w+)")

COMPARISONS = {" <= ": " < ", " < ": " <= ", " >= ": " > ", " > ": " >= "}
CONNECTIVES = {" && ": " || ", " || ": " && "}


@dataclass(frozen=True)
class Mutant:
    """One edit. Its id depends on the file, function and text, so it survives unrelated changes."""

    id: str
    group: str
    path: Path
    line: int
    edit: str
    replacement: str

    def __str__(self) -> str:
        return f"{self.id} {self.path}:{self.line} {self.edit}"


def mutate_condition(condition: str) -> tuple[str, str]:
    """Returns the mutated condition and the macro of `switch.rs` that selects it."""
    for operators, macro in ((COMPARISONS, "comparison"), (CONNECTIVES, "connective")):
        for old, new in operators.items():
            if old in condition:
                return condition.replace(old, new, 1), macro
    return "false", "comparison"


def mutate_line(line: str) -> tuple[str, str] | None:
    """Returns a description of the edit and the new line, with `MUTANT_ID` in place of the id."""
    if SKIPPED_LINES.search(line):
        return None
    if match := CONDITION.fullmatch(line):
        condition = match["condition"]
        mutated, macro = mutate_condition(condition)
        call = f"mutate_{macro}!(MUTANT_ID, {condition}, {mutated})"
        return f"`{condition}` -> `{mutated}`", f"{match['keyword']}{call} {{"
    if STATEMENT.fullmatch(line):
        return f"drop `{line.strip()}`", f"if keeps_statement!(MUTANT_ID) {{ {line} }}"
    return None


def production_code(source: str) -> str:
    return source.split("#[cfg(test)]\nmod tests {")[0]


def mutants_in(source: str, group: str, path: Path) -> Iterator[Mutant]:
    occurrences: Counter[str] = Counter()
    function = None
    for number, (previous, line) in enumerate(pairwise(production_code(source).split("\n")), 2):
        function = FUNCTION.match(line) or function
        if previous.endswith("=") and STATEMENT.fullmatch(line):
            continue
        mutation = mutate_line(line)
        # A const function cannot read the switch.
        if mutation is None or function is None or function["const"]:
            continue
        edit, replacement = mutation
        key = f"{path} {function['name']} {edit}"
        occurrences[key] += 1
        mutant_id = hashlib.sha256(f"{key} {occurrences[key]}".encode()).hexdigest()[:7]
        replacement = replacement.replace("MUTANT_ID", f"0x{mutant_id}")
        yield Mutant(mutant_id, group, path, number, edit, replacement)


def find_mutants(root: Path) -> list[Mutant]:
    mutants: list[Mutant] = []
    for name, group in GROUPS.items():
        files = (file for folder in group.folders for file in (root / "engine/src" / folder).rglob("*.rs"))
        for file in sorted(files):
            path = file.relative_to(root)
            if not SKIPPED_FILES.search(str(path)):
                mutants.extend(mutants_in(file.read_text(), name, path))
    return mutants
