"""Reads the realistic regressions of `regressions.toml`, and inserts each into the engine's source.

An entry names a piece of `original` code and its faulty `replacement`. Both are wrapped in a macro of
`switch.rs`, which chooses between them at run time. docs/development/mutation.md describes the fields.
"""

import hashlib
import re
import tomllib
from dataclasses import dataclass
from pathlib import Path

from errors import MeasurementError
from mutants import GROUPS, production_code

AREAS = (*GROUPS, "slowdown")
REQUIRED_FIELDS: dict[str, type] = dict.fromkeys(
    ("name", "area", "file", "original", "replacement", "rule"), str
)
FIELDS = REQUIRED_FIELDS | {"preceded_by": str, "pure": bool}

CONST_FUNCTION = re.compile(r"\bconst (?=fn )")
FUNCTION = re.compile(r"\bfn \w+")


@dataclass(frozen=True)
class Regression:
    """One edit, located in the current source. Its id depends only on its name."""

    id: str
    name: str
    area: str
    path: Path
    # The first and the last line of the original, counted from 1.
    line: int
    last_line: int
    # Whether the original consists of whole lines. Otherwise it is a part of one line.
    is_whole_lines: bool
    original: str
    replacement: str
    # Text before the original that makes it unique in its file. It may be empty.
    preceded_by: str
    # Whether both forms are free of side effects, so that they can be evaluated together and compared.
    is_pure: bool

    def __str__(self) -> str:
        return f"{self.id} {self.area} {self.name} {self.path}:{self.line}"

    def apply(self, lines: list[str]) -> None:
        """Wraps the original in a switch macro, in place.

        The line numbers stay the same, and so do any mechanical mutants that the lines already hold.
        """
        # `mutate_comparison` compares both forms to see if a run reaches the edit. The other macro evaluates
        # only one.
        macro = "mutate_comparison" if self.is_pure else "mutate_connective"
        one_line_replacement = self.replacement.replace("\n", " ")
        opening = f"{macro}!(0x{self.id}, {{ "
        closing = f" }}, {{ {one_line_replacement} }})"
        if self.is_whole_lines:
            is_statement = self.original.endswith((";", "}"))
            lines[self.line - 1] = opening + lines[self.line - 1]
            lines[self.last_line - 1] += closing + (";" if is_statement else "")
        else:
            # A mechanical mutant of a condition repeats its text, so every match on the line is wrapped.
            lines[self.line - 1], count = original_pattern(self.preceded_by, self.original).subn(
                lambda match: match["before"] + opening + match["original"] + closing,
                lines[self.line - 1],
            )
            if count == 0:
                raise MeasurementError(f"regression {self.name}: `preceded_by` must be on the same line")
        # A const function cannot read the switch, so the enclosing function loses its `const`.
        signature_index = max(index for index in range(self.line) if FUNCTION.search(lines[index]))
        lines[signature_index] = CONST_FUNCTION.sub("", lines[signature_index])


def original_pattern(preceded_by: str, original: str) -> re.Pattern[str]:
    """Matches `original` after `preceded_by`, with any white space, so that an edit survives reformatting."""

    def any_spacing(text: str) -> str:
        return r"\s+".join(re.escape(word) for word in text.split())

    before = any_spacing(preceded_by) + r"\s*" if preceded_by else ""
    return re.compile(f"(?P<before>{before})(?P<original>{any_spacing(original)})")


def check_fields(entry: dict[str, object]) -> None:
    if missing := REQUIRED_FIELDS.keys() - entry.keys():
        raise ValueError(f"`{min(missing)}` is missing")
    for field, value in entry.items():
        if field not in FIELDS:
            raise ValueError(f"`{field}` is not a field")
        if not isinstance(value, FIELDS[field]):
            raise TypeError(f"`{field}` must be a {FIELDS[field].__name__}")
    if entry["area"] not in AREAS:
        raise ValueError(f"`area` must be one of {', '.join(AREAS)}")
    # The replacement is joined into one line, where a comment would swallow the code after it.
    if "//" in str(entry["replacement"]):
        raise ValueError("`replacement` must not have a comment")


def locate(root: Path, entry: dict[str, object]) -> Regression:
    """Validates an entry, and finds the one place in the source to which it applies."""
    check_fields(entry)
    name = str(entry["name"])
    path = Path(str(entry["file"]))
    original = str(entry["original"]).strip()
    preceded_by = str(entry.get("preceded_by", ""))
    source = production_code((root / path).read_text())
    matches = list(original_pattern(preceded_by, original).finditer(source))
    if len(matches) != 1:
        raise ValueError(f"`original` must occur once in {path}, but occurs {len(matches)} times")
    start, end = matches[0].span("original")
    line = source.count("\n", 0, start) + 1
    last_line = source.count("\n", 0, end) + 1
    spanned_lines = source.split("\n")[line - 1 : last_line]
    is_whole_lines = "\n".join(spanned_lines).strip() == source[start:end]
    if last_line > line and not is_whole_lines:
        raise ValueError("`original` must be a part of one line, or whole lines")
    return Regression(
        id=hashlib.sha256(name.encode()).hexdigest()[:7],
        name=name,
        area=str(entry["area"]),
        path=path,
        line=line,
        last_line=last_line,
        is_whole_lines=is_whole_lines,
        original=original,
        replacement=str(entry["replacement"]),
        preceded_by=preceded_by,
        is_pure=bool(entry.get("pure")),
    )


def read_regressions(root: Path, file: Path) -> list[Regression]:
    """Fails if any regression no longer applies to the source."""
    try:
        entries = tomllib.loads(file.read_text(encoding="utf-8-sig")).get("regression")
    except ValueError as error:
        raise MeasurementError(f"{file}: {error}") from error
    if not entries or not isinstance(entries, list) or not all(isinstance(entry, dict) for entry in entries):
        raise MeasurementError(f"{file}: expected [[regression]] tables")
    regressions: dict[str, Regression] = {}
    for number, entry in enumerate(entries, 1):
        try:
            regression = locate(root, entry)
        except (OSError, TypeError, ValueError) as error:
            raise MeasurementError(f"{file}: regression {entry.get('name', number)}: {error}") from error
        if regression.name in regressions:
            raise MeasurementError(f"{file}: two regressions are named {regression.name}")
        regressions[regression.name] = regression
    return list(regressions.values())
