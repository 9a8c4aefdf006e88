"""Lists the engine's lines that an LCOV file shows as never executed, and prints the share of the others."""

import re
import sys
from collections.abc import Iterator
from itertools import groupby
from pathlib import Path

# The real host, and the host for tests. A simulation replaces both.
OTHER_HOSTS = re.compile(r"/host/(native|memory)/")
FORMATTING_FUNCTION = re.compile(r"(?P<indent> *)(pub )?fn \w+\(.*fmt::")


def read_counts(lcov: Path) -> dict[Path, dict[int, int]]:
    """The number of executions of each line that has code, by source file."""
    files: dict[Path, dict[int, int]] = {}
    counts: dict[int, int] = {}
    for record in lcov.read_text().splitlines():
        kind, _, value = record.partition(":")
        if kind == "SF":
            counts = files.setdefault(Path(value), {})
        elif kind == "DA":
            line, count = value.split(",")[:2]
            counts[int(line)] = int(count)
    return files


def formatting_lines(source: Path) -> Iterator[int]:
    """The numbers of the lines in functions that write to a formatter. This relies on rustfmt's indentation."""
    closing_line = None
    for number, line in enumerate(source.read_text().splitlines(), 1):
        if function := FORMATTING_FUNCTION.match(line):
            closing_line = function["indent"] + "}"
        if closing_line is not None:
            yield number
        if line == closing_line:
            closing_line = None


def unreached_ranges(counts: dict[int, int]) -> Iterator[str]:
    for is_reached, group in groupby(sorted(counts), key=lambda line: counts[line] > 0):
        lines = list(group)
        if not is_reached:
            yield str(lines[0]) if len(lines) == 1 else f"{lines[0]}-{lines[-1]}"


def main(lcov: Path) -> None:
    total = 0
    reached = 0
    for source, counts in sorted(read_counts(lcov).items()):
        if OTHER_HOSTS.search(source.as_posix()):
            continue
        for line in formatting_lines(source):
            counts.pop(line, None)
        total += len(counts)
        reached += sum(count > 0 for count in counts.values())
        if ranges := ", ".join(unreached_ranges(counts)):
            print(f"{source}: {ranges}")
    print(f"{reached:,} of {total:,} lines were reached: {100 * reached / total:.1f} %")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
