"""Finds the mechanical mutants of the engine's source, and rewrites a line for each.

A mutant drops a one-line statement or changes the condition of a one-line `if`. Lines are matched by regular
expressions, without parsing. The rewritten line calls a macro of `switch.rs`, which chooses between the
original and the mutated code at run time.
"""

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

# `if CONDITION {` or `} else if CONDITION {`.
CONDITION = re.compile(r"(?P<keyword>\s*(?:\} else )?if )(?P<condition>.+) \{")
# A method call or a field assignment, such as `self.table.remove(key);` or `entry.count += 1;`.
STATEMENT = re.compile(r"\s*\*?[a-z_]+\.[a-z_.]+(\(.*\)\??| [-+|]?= .*);")
# The first line of a function's signature.
FUNCTION = re.compile(r"\s*(?:pub\S* (?:\S+\) )?)?(?P<const>const )?(?:async )?fn (?P<name>\w+)")

# Each operator, and the one that replaces it.
COMPARISONS = {" <= ": " < ", " < ": " <= ", " >= ": " > ", " > ": " >= "}
CONNECTIVES = {" && ": " || ", " || ": " && "}


@dataclass(frozen=True)
class Mutant:
    """One edit. Its id depends on the file, function and text, so it survives unrelated changes."""

    id: str
    group: str
    path: Path
    line: int
    # A description of the change, which is also part of the id.
    edit: str
    # The rewritten source line.
    replacement: str

    def __str__(self) -> str:
        return f"{self.id} {self.path}:{self.line} {self.edit}"


def mutate_condition(condition: str) -> tuple[str, str]:
    """Returns the mutated condition and the macro of `switch.rs` that selects it."""
    for operators, macro in ((COMPARISONS, "comparison"), (CONNECTIVES, "connective")):
        for old, new in operators.items():
            if old in condition:
                return condition.replace(old, new, 1), macro
    # A condition without any of the operators becomes `false`.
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
    """The source up to its inline test module."""
    return source.split("#[cfg(test)]\nmod tests {")[0]


def mutants_in(source: str, group: str, path: Path) -> Iterator[Mutant]:
    """The mutants of one file, in line order."""
    # Numbers identical edits within one function, so that their ids differ.
    occurrences: Counter[str] = Counter()
    enclosing_function = None
    lines = production_code(source).split("\n")
    for line_number, (previous_line, line) in enumerate(pairwise(lines), start=2):
        enclosing_function = FUNCTION.match(line) or enclosing_function
        # The right-hand side of a wrapped assignment only looks like a statement.
        if previous_line.endswith("=") and STATEMENT.fullmatch(line):
            continue
        mutation = mutate_line(line)
        # A const function cannot read the switch.
        if mutation is None or enclosing_function is None or enclosing_function["const"]:
            continue
        edit, replacement = mutation
        key = f"{path} {enclosing_function['name']} {edit}"
        occurrences[key] += 1
        # Seven hex digits fit the `u32` that the switch compares.
        mutant_id = hashlib.sha256(f"{key} {occurrences[key]}".encode()).hexdigest()[:7]
        replacement = replacement.replace("MUTANT_ID", f"0x{mutant_id}")
        yield Mutant(mutant_id, group, path, line_number, edit, replacement)


def find_mutants(root: Path) -> list[Mutant]:
    mutants: list[Mutant] = []
    for name, group in GROUPS.items():
        files = (file for folder in group.folders for file in (root / "engine/src" / folder).rglob("*.rs"))
        for file in sorted(files):
            path = file.relative_to(root)
            if not SKIPPED_FILES.search(str(path)):
                mutants.extend(mutants_in(file.read_text(), name, path))
    return mutants
