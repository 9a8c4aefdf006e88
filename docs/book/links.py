"""An mdBook preprocessor that makes README.md the front page, and redirects links to files that are not in the book.

The pages link to each other and to source files by their paths in the repository. In the book, a link to a source file
starts with $BOOK_SOURCE_URL instead, which defaults to the file URL of the checkout.
"""

import json
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
SOURCE_URL = os.environ.get("BOOK_SOURCE_URL") or ROOT.as_uri()

# The path of `](PATH)` or `](PATH#ANCHOR)`. URLs do not match, because they have a colon.
LINK_PATH = re.compile(r"(?<=\]\()[^):#]+(?=[)#])")


def place_in_book(file: Path) -> Path | None:
    """Where mdBook must take a file of the repository to be, or None if the book lacks it."""
    if file == ROOT / "README.md":
        return DOCS / "index.md"
    if file.is_relative_to(DOCS) and file != DOCS / "SUMMARY.md" and not file.is_dir():
        return file
    return None


def chapters(items: list[Any]) -> Iterator[dict[str, Any]]:
    for item in items:
        if isinstance(item, dict) and "Chapter" in item:
            yield item["Chapter"]
            yield from chapters(item["Chapter"]["sub_items"])


def rewrite(chapter: dict[str, Any]) -> None:
    source = (DOCS / chapter["path"]).resolve()
    page = place_in_book(source)
    assert page is not None, f"{source} is outside docs/"

    def redirect(link: re.Match[str]) -> str:
        file = (source.parent / link[0]).resolve()
        target = place_in_book(file)
        if target is None:
            return f"{SOURCE_URL}/{file.relative_to(ROOT)}"
        return os.path.relpath(target, page.parent)

    chapter["content"] = LINK_PATH.sub(redirect, chapter["content"])
    chapter["path"] = str(page.relative_to(DOCS))


def main() -> None:
    # mdBook first asks whether a renderer is supported, and exit code 0 means yes.
    if sys.argv[1:2] == ["supports"]:
        return
    _context, book = json.load(sys.stdin)
    for chapter in chapters(book["items"]):
        rewrite(chapter)
    json.dump(book, sys.stdout)


if __name__ == "__main__":
    main()
