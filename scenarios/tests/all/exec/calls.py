"""Stores all packet ids again for each new one, with the system calls that the argument selects."""

import contextlib
import ctypes
import json
import mmap
import os
import sys
from collections.abc import Callable
from pathlib import Path

PAGE = 4_096
SIZE = 16 * PAGE
IDS = Path("ids")
libc = ctypes.CDLL(None)
directory = os.open(".", os.O_RDONLY)
table = os.open(IDS, os.O_RDWR | os.O_CREAT)
os.ftruncate(table, SIZE)
os.fsync(table)
os.fsync(directory)
seen = IDS.read_bytes().replace(b"\0", b" ").split()
written_bytes = len(IDS.read_bytes().rstrip(b"\0"))


def append(entry: bytes) -> None:
    global written_bytes
    written_bytes += os.pwrite(table, entry, written_bytes)


def snapshot(flags: int = os.O_CREAT | os.O_TRUNC, path: str = "new") -> int:
    file = os.open(path, os.O_RDWR | flags)
    os.write(file, b" ".join(seen) + b" ")
    return file


def publish(source: str) -> None:
    """Replaces the table with a second name of `source`."""
    Path("link").unlink(missing_ok=True)
    os.link(source, "link", src_dir_fd=directory, follow_symlinks=True)
    os.rename("link", IDS)


def syncfs(entry: bytes) -> None:
    append(entry)
    parent = os.open("..", os.O_RDONLY)
    assert libc.syncfs(parent) == 0
    os.close(parent)


def sync_file_range(entry: bytes) -> None:
    append(entry)
    assert libc.sync_file_range(table, ctypes.c_long(0), ctypes.c_long(0), 7) == 0


def msync(entry: bytes, offset: int) -> None:
    append(entry)
    with mmap.mmap(table, PAGE) as mapping:
        mapping.resize(SIZE)
        mapping.flush(offset, SIZE // 2)


def o_path(_: bytes) -> None:
    file = snapshot()
    os.fsync(file)
    os.close(file)
    os.rename("new", IDS)
    handle = os.open(".", os.O_PATH)
    with contextlib.suppress(OSError):
        os.fsync(handle)
    os.close(handle)


def link(flush_directory: bool) -> None:
    Path("new").unlink(missing_ok=True)
    file = snapshot()
    os.fsync(file)
    os.close(file)
    publish("new")
    if flush_directory:
        os.fsync(directory)


def unnamed(_: bytes) -> None:
    file = snapshot(os.O_TMPFILE, ".")
    os.fsync(file)
    publish(f"/proc/self/fd/{file}")
    os.close(file)
    os.fsync(directory)


def copy(flush: bool) -> None:
    source = snapshot()
    os.lseek(table, 0, os.SEEK_SET)
    start = os.sendfile(table, source, 0, 2)
    os.copy_file_range(source, table, SIZE, start)
    os.close(source)
    if flush:
        os.fsync(table)


MODES: dict[str, Callable[[bytes], None]] = {
    "syncfs": syncfs,
    "sync-file-range": sync_file_range,
    "msync": lambda entry: msync(entry, 0),
    "msync-elsewhere": lambda entry: msync(entry, SIZE // 2),
    "o-path": o_path,
    "link": lambda _: link(flush_directory=True),
    "link-unflushed": lambda _: link(flush_directory=False),
    "unnamed": unnamed,
    "copy": lambda _: copy(flush=True),
    "copy-unflushed": lambda _: copy(flush=False),
}

for line in sys.stdin:
    request = json.loads(line)
    packet = f"{request.get('id')};".encode()
    if request["do"] == "open":
        answer = b'{"ready":true}\n'
    elif packet in seen:
        answer = b'{"verdict":"refuse"}\n'
    else:
        seen.append(packet)
        MODES[sys.argv[1]](b" " + packet + b" ")
        answer = b'{"verdict":"accept"}\n'
    # This is pwritev2, which Bun uses for its standard output.
    os.pwritev(sys.stdout.fileno(), [answer], -1, os.RWF_APPEND)
